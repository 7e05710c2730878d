/* SPDX-License-Identifier: Apache-2.0 */
/* download.js - download links for results. */
import { urlOf } from "./api.js";
import { h, icon } from "./dom.js";
import { bytes, shortId } from "./format.js";

const EXTENSIONS = {
    "image/jpeg": "jpg",
    "image/svg+xml": "svg",
    "text/plain": "txt",
    "application/octet-stream": "bin",
};
export const extension = (type) => EXTENSIONS[type] ?? type.split(/[/+.-]/).pop();
export const mediaType = (type) => type.split(";")[0].trim().toLowerCase();

export const download = (job, type, label) =>
    h(
        "a",
        {
            class: "button",
            href: urlOf(`/jobs/${job.id}/result${label ? `?accept=${encodeURIComponent(type)}` : ""}`),
            download: `${job.kind}-${shortId(job.id).slice(1)}.${extension(type)}`,
        },
        icon("down"),
        label ?? `Download, ${bytes(job.result.size)}`,
    );

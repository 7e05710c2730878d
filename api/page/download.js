/* SPDX-License-Identifier: Apache-2.0 */
/* download.js - links to results, with a name for the file. */
import { urlOf } from "./api.js";
import { h, icon } from "./dom.js";
import { bytes, short } from "./format.js";

const EXTENSIONS = {
    "image/jpeg": "jpg",
    "image/svg+xml": "svg",
    "text/plain": "txt",
    "application/octet-stream": "bin",
};
export const extension = (type) => EXTENSIONS[type] ?? type.split(/[/+.-]/).pop();
export const plain = (type) => type.split(";")[0].trim().toLowerCase();

export const download = (job, type, word) =>
    h(
        "a",
        {
            class: "button",
            href: urlOf(`/jobs/${job.id}/result${word ? `?accept=${encodeURIComponent(type)}` : ""}`),
            download: `${job.kind}-${short(job.id).slice(1)}.${extension(type)}`,
        },
        icon("down"),
        word ?? `Download, ${bytes(job.result.size)}`,
    );

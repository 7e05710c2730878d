/* SPDX-License-Identifier: Apache-2.0 */
/* result.js - shows a job's result as numbers, an image, text, a download link, or its object in a bucket. */
import { call, json, urlOf } from "./api.js";
import { download, extension, mediaType } from "./download.js";
import { code, h, panel, record } from "./dom.js";
import { bytes } from "./format.js";
import { matrix } from "./matrix.js";

const TEXT_BYTES = 65536; /* how much of a text is shown */

const isPicture = (type) => /^image\/(png|jpeg|webp|gif|avif|svg\+xml)$/.test(type);
const isText = (type) => /^text\/|[/+](json|xml|yaml|javascript)$/.test(type);

function picture(job) {
    const note = h("p");
    const img = h("img", { src: urlOf(`/jobs/${job.id}/result`), alt: `The picture that this job made` });
    img.addEventListener("load", () => {
        note.textContent = `${img.naturalWidth} × ${img.naturalHeight} pixels, ${extension(mediaType(job.result.content_type))}`;
    });
    let tries = 3; /* the cause may be a 429, which an img element does not report */
    img.addEventListener("error", () => {
        if (tries-- > 0) setTimeout(() => img.setAttribute("src", img.src), 1500);
        note.textContent = "The browser cannot show this file.";
    });
    return panel(
        "Result",
        note,
        h(
            "div",
            { class: "body" },
            h("div", { class: "checker" }, img),
            h("div", { class: "buttons" }, download(job, mediaType(job.result.content_type))),
        ),
    );
}

function text(job) {
    const size = job.result.size,
        isCut = size > TEXT_BYTES,
        box = h("pre", { class: "text", tabindex: 0, role: "region", "aria-label": "The text" });
    const headers = { Range: `bytes=0-${TEXT_BYTES - 1}` };
    call("GET", `/jobs/${job.id}/result`, size ? { headers } : {})
        .then((answer) => answer.text())
        .then(
            (words) => {
                box.textContent = words;
            },
            (problem) => {
                box.textContent = problem.message;
            },
        );
    return panel(
        "Result",
        h("p", null, isCut ? `the first ${bytes(TEXT_BYTES)} of ${bytes(size)}` : job.result.content_type),
        h(
            "div",
            { class: "body" },
            box,
            h("div", { class: "buttons" }, download(job, mediaType(job.result.content_type))),
        ),
    );
}

function hash(job) {
    const box = h("div");
    json("GET", `/jobs/${job.id}/result`).then(
        ({ value }) => box.replaceChildren(code(value)),
        (problem) => {
            box.textContent = problem.message;
        },
    );
    return panel("Result", h("p", null, "SHA-512, 64 bytes in hex"), h("div", { class: "body" }, box));
}

const file = (job) =>
    panel(
        "Result",
        h("p", null, job.result.content_type),
        h("div", { class: "body" }, download(job, mediaType(job.result.content_type))),
    );

const writtenObject = ({ object, size, etag, version }) =>
    panel(
        "Result",
        h("p", null, "in a bucket; the fleet keeps no copy"),
        h(
            "div",
            { class: "body" },
            record([
                ["Object", h("span", { class: "mono" }, object)],
                ["Size", bytes(size)],
                ["ETag", h("span", { class: "mono" }, etag)],
                ["Version", version && h("span", { class: "mono" }, version)],
            ]),
        ),
    );

/** The panel of a job that has completed. */
export function result(job) {
    if (job.written) return writtenObject(job.written);
    const type = mediaType(job.result?.content_type ?? "");
    if (job.result?.removed)
        return panel(
            "Result",
            null,
            h(
                "div",
                { class: "body" },
                h("p", { class: "soft" }, "The result was removed at the request of a client."),
            ),
        );
    if (!job.result) return null;
    if (type === "application/x-npy") return matrix(job);
    if (job.kind === "hash") return hash(job);
    return isPicture(type) ? picture(job) : isText(type) ? text(job) : file(job);
}

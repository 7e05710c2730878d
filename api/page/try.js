/* SPDX-License-Identifier: Apache-2.0 */
/* try.js - forms that submit a first job, each with the equivalent shell command. */
import { curl } from "./actions.js";
import { get, json } from "./api.js";
import { poll } from "./live.js";
import { code, h, head, state } from "./dom.js";
import { result } from "./result.js";
import { hasEnded, now, seconds, shortId, duration } from "./format.js";

/* The jobs submitted here. The list lasts until the page is closed. */
const sent = h("ol", { class: "sent" });

/* ---- the forms ----------------------------------------------------------------------------- */

function field(label, note, value, onChange) {
    const input = h("input", { class: "field", value, autocomplete: "off", spellcheck: "false", oninput: onChange });
    return { input, el: h("label", null, h("span", null, label, " ", note && h("small", null, note)), input) };
}

/** A file, chosen or dropped. */
function file(what, types, onChange) {
    const input = h("input", {
        type: "file",
        class: "sr-only",
        accept: types,
        "aria-label": what,
        onchange: () => set(input.files[0]),
    });
    const name = h("span", null, `Drop ${what} here, or `),
        box = h("label", { class: "drop" }, name, h("span", { class: "link" }, "choose one"), input);
    const set = (chosen) => {
        box.file = chosen ?? box.file;
        name.textContent = box.file ? `${box.file.name} · ` : name.textContent;
        onChange();
    };
    box.addEventListener("dragover", (e) => {
        e.preventDefault();
        box.classList.add("over");
    });
    box.addEventListener("dragleave", () => box.classList.remove("over"));
    box.addEventListener("drop", (e) => {
        e.preventDefault();
        box.classList.remove("over");
        set(e.dataTransfer.files[0]);
    });
    return box;
}

const quoted = (text) => `'${text.replaceAll("'", "'\\''")}'`;

/* Each returns its elements, command() for the shell, and request(): the arguments of json(), or an error message. */
const FORMS = {
    Multiply: (onChange) => {
        const a = field("A", "rows of numbers", "[[1,2],[3,4]]", onChange),
            b = field("B", "", "[[5,6],[7,8]]", onChange);
        const body = () => `{"A":${a.input.value},"B":${b.input.value}}`;
        return {
            els: [h("div", { class: "row two-up" }, a.el, b.el)],
            command: () => curl(`-d ${quoted(body())}`, "/matrix_multiplication"),
            request: () => [
                "POST",
                "/matrix_multiplication",
                { body: body(), headers: { "Content-Type": "application/json" } },
            ],
        };
    },
    "Hash a file": (onChange) => {
        const chosen = file("a file", "", onChange),
            times = field("Iterations", "of SHA-512", "100000", onChange),
            path = () => `/enqueue?iterations=${encodeURIComponent(times.input.value)}`;
        return {
            els: [chosen, times.el],
            command: () => curl(`-T ${quoted(chosen.file?.name ?? "FILE")}`, path()),
            request: () => (chosen.file ? ["PUT", path(), { body: chosen.file }] : "Choose a file first."),
        };
    },
    "Turn a picture": (onChange) => {
        const chosen = file("a picture", "image/jpeg,image/png,image/webp,image/tiff,image/gif", onChange),
            ops = field("Operations", "in this order, with commas between", "rotate:90,fit:800", onChange);
        const path = () =>
            `/jobs/image?ops=${encodeURIComponent(ops.input.value).replace(/%(3A|2C)/g, decodeURIComponent)}`;
        return {
            els: [chosen, ops.el],
            command: () => curl(`-X POST -T ${quoted(chosen.file?.name ?? "PICTURE")}`, path()),
            request: () => (chosen.file ? ["POST", path(), { body: chosen.file }] : "Choose a picture first."),
        };
    },
};

/* ---- submitted jobs ---------------------------------------------------------------------------- */

/** Returns a list item that polls its job until the job ends. */
function follow(id) {
    const badge = h("span"),
        time = h("span", { class: "soft num" }),
        more = h("div"),
        started = now();
    const el = h(
        "li",
        null,
        h("div", { class: "line" }, badge, h("a", { class: "mono", href: `#/jobs/${id}` }, shortId(id)), time),
        more,
    );
    const check = async () => {
        const job = await get(`/jobs/${id}`, 0).catch((problem) => {
            if (problem.status !== 404) throw problem; /* an outage does not mean that the job failed */
            return { state: "failed", error: { detail: problem.message } };
        });
        badge.replaceChildren(state(job.state));
        time.textContent = duration(seconds(job.created ?? started, job.finished ?? now()));
        if (!hasEnded(job.state)) return false;
        const made = job.state === "completed" && result(job);
        more.replaceChildren(made || h("p", { class: "is-failed" }, job.error?.detail ?? ""));
        return true;
    };
    poll(check, 300, true); /* the list outlives the view */
    return el;
}

export function tryIt(main) {
    const tabs = h("div", { class: "tabs", role: "tablist", "aria-label": "Jobs" }),
        body = h("div", { class: "form", role: "tabpanel" }),
        line = h("div"),
        error = h("p", { class: "form-error", role: "alert" });
    const none = h("p", { class: "soft" }, "What you send from here appears here, with its result.");
    let form;
    const onChange = () => {
        error.textContent = "";
        if (form) line.replaceChildren(code(form.command()));
    };
    const open = (name) => {
        tabs.replaceChildren(
            ...Object.keys(FORMS).map((each) =>
                h(
                    "button",
                    { role: "tab", type: "button", "aria-selected": String(each === name), onclick: () => open(each) },
                    each,
                ),
            ),
        );
        form = FORMS[name](onChange);
        body.replaceChildren(...form.els);
        onChange();
    };
    const send = async (e) => {
        const request = form.request();
        e.preventDefault();
        if (typeof request === "string") {
            error.textContent = request;
            return;
        }
        try {
            const { id } = await json(...request);
            none.remove();
            sent.prepend(follow(id));
        } catch (problem) {
            error.textContent = problem.message;
        }
    };
    open(Object.keys(FORMS)[0]);
    main.append(
        head("Try it", "Send a job from here. The line below the form does the same from a shell."),
        h(
            "div",
            { class: "two try" },
            h(
                "section",
                { class: "panel" },
                h(
                    "form",
                    { class: "body top", onsubmit: send },
                    tabs,
                    body,
                    error,
                    h("div", { class: "buttons" }, h("button", { class: "button main" }, "Send the job")),
                    h("div", { class: "line-below" }, line),
                ),
            ),
            h(
                "section",
                { class: "panel" },
                h("header", null, h("h2", null, "Sent from here")),
                h("div", { class: "body", "aria-live": "polite" }, !sent.children.length && none, sent),
            ),
        ),
    );
}

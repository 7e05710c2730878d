/* SPDX-License-Identifier: Apache-2.0 */
/* try.js - a first job from the page, with the line that does the same from a shell. */
import { curl } from "./actions.js";
import { get, json } from "./api.js";
import { live } from "./live.js";
import { code, h, head, state } from "./dom.js";
import { result } from "./result.js";
import { isOver, now, seconds, short, span } from "./format.js";

/* What has been sent from here: it stays while the page is open. */
const sent = h("ol", { class: "sent" });

/* ---- the forms ----------------------------------------------------------------------------- */

function field(label, note, value, say) {
    const input = h("input", { class: "field", value, autocomplete: "off", spellcheck: "false", oninput: say });
    return { input, el: h("label", null, h("span", null, label, " ", note && h("small", null, note)), input) };
}

/** A file, chosen or dropped. */
function file(what, types, say) {
    const input = h("input", {
        type: "file",
        class: "unseen",
        accept: types,
        "aria-label": what,
        onchange: () => set(input.files[0]),
    });
    const name = h("span", null, `Drop ${what} here, or `),
        box = h("label", { class: "drop" }, name, h("span", { class: "link" }, "choose one"), input);
    const set = (chosen) => {
        box.file = chosen ?? box.file;
        name.textContent = box.file ? `${box.file.name} · ` : name.textContent;
        say();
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

/* Each makes its form; line: the same for a shell; order: what is sent, or a sentence that says what is missing. */
const FORMS = {
    Multiply: (say) => {
        const a = field("A", "rows of numbers", "[[1,2],[3,4]]", say),
            b = field("B", "", "[[5,6],[7,8]]", say);
        const body = () => `{"A":${a.input.value},"B":${b.input.value}}`;
        return {
            els: [h("div", { class: "row two-up" }, a.el, b.el)],
            line: () => curl(`-d ${quoted(body())}`, "/matrix_multiplication"),
            order: () => [
                "POST",
                "/matrix_multiplication",
                { body: body(), headers: { "Content-Type": "application/json" } },
            ],
        };
    },
    "Hash a file": (say) => {
        const chosen = file("a file", "", say),
            times = field("Iterations", "of SHA-512", "100000", say),
            path = () => `/enqueue?iterations=${encodeURIComponent(times.input.value)}`;
        return {
            els: [chosen, times.el],
            line: () => curl(`-T ${quoted(chosen.file?.name ?? "FILE")}`, path()),
            order: () => (chosen.file ? ["PUT", path(), { body: chosen.file }] : "Choose a file first."),
        };
    },
    "Turn a picture": (say) => {
        const chosen = file("a picture", "image/jpeg,image/png,image/webp,image/tiff,image/gif", say),
            ops = field("Operations", "in this order, with commas between", "rotate:90,fit:800", say);
        const path = () =>
            `/jobs/image?ops=${encodeURIComponent(ops.input.value).replace(/%(3A|2C)/g, decodeURIComponent)}`;
        return {
            els: [chosen, ops.el],
            line: () => curl(`-X POST -T ${quoted(chosen.file?.name ?? "PICTURE")}`, path()),
            order: () => (chosen.file ? ["POST", path(), { body: chosen.file }] : "Choose a picture first."),
        };
    },
};

/* ---- what became of it ------------------------------------------------------------------------ */

/** A line of the list, which follows its job until it ends. */
function follow(id) {
    const mark = h("span"),
        time = h("span", { class: "soft num" }),
        more = h("div"),
        begun = now();
    const el = h(
        "li",
        null,
        h("div", { class: "line" }, mark, h("a", { class: "mono", href: `#/jobs/${id}` }, short(id)), time),
        more,
    );
    const look = async () => {
        const job = await get(`/jobs/${id}`, 0).catch((problem) => {
            if (problem.status !== 404) throw problem; /* no answer is no failure of the job */
            return { state: "failed", error: { detail: problem.message } };
        });
        mark.replaceChildren(state(job.state));
        time.textContent = span(seconds(job.created ?? begun, job.finished ?? now()));
        if (!isOver(job.state)) return false;
        const made = job.state === "completed" && result(job);
        more.replaceChildren(made || h("p", { class: "is-failed" }, job.error?.detail ?? ""));
        return true;
    };
    live(look, 300, true); /* the list outlives the view */
    return el;
}

export function tryIt(main) {
    const tabs = h("div", { class: "tabs", role: "tablist", "aria-label": "Jobs" }),
        body = h("div", { class: "form", role: "tabpanel" }),
        line = h("div"),
        wrong = h("p", { class: "wrong", role: "alert" });
    const none = h("p", { class: "soft" }, "What you send from here appears here, with its result.");
    let form;
    const say = () => {
        wrong.textContent = "";
        if (form) line.replaceChildren(code(form.line()));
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
        form = FORMS[name](say);
        body.replaceChildren(...form.els);
        say();
    };
    const send = async (e) => {
        const order = form.order();
        e.preventDefault();
        if (typeof order === "string") {
            wrong.textContent = order;
            return;
        }
        try {
            const { id } = await json(...order);
            none.remove();
            sent.prepend(follow(id));
        } catch (problem) {
            wrong.textContent = problem.message;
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
                    wrong,
                    h("div", { class: "gets" }, h("button", { class: "button main" }, "Send the job")),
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

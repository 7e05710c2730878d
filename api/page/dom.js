/* SPDX-License-Identifier: Apache-2.0 */
/* dom.js - the elements and components that all views use.
 *
 * Text is always set as text, never as markup, because names, errors and outputs are untrusted. */
import { STATES, sum } from "./format.js";

/** Creates an element: h("td", {class: "right", onclick: f}, "text", node, [more]). Skips null, undefined and false. */
export function h(name, props, ...children) {
    const el = document.createElement(name);
    for (const [key, value] of Object.entries(props ?? {}))
        if (value !== undefined && value !== null && value !== false) set(el, key, value);
    el.append(...children.flat(4).filter((c) => c !== undefined && c !== null && c !== false));
    return el;
}

function set(el, key, value) {
    if (key.startsWith("on")) el.addEventListener(key.slice(2), value);
    else if (key.startsWith("--")) el.style.setProperty(key, value);
    else if (key === "value") el.value = value;
    else el.setAttribute(key, value === true ? "" : value);
}

/** rows: a tbody. columns: [name, width in pixels or 0 for the rest, is right-aligned]. */
export const table = (columns, rows) =>
    h(
        "table",
        { "--fixed": `${sum(columns.map(([, width]) => width))}px` },
        h(
            "colgroup",
            null,
            columns.map(([, width]) => h("col", { width: width || undefined })),
        ),
        h(
            "thead",
            null,
            h(
                "tr",
                null,
                columns.map(([name, , isRight]) => h("th", { class: isRight && "right" }, name)),
            ),
        ),
        rows,
    );

/* ---- icons ------------------------------------------------------------------------- */

const RING = "M8 12.5a4.5 4.5 0 1 0 0-9 4.5 4.5 0 0 0 0 9z",
    TICK = "M3 8.5l3.2 3.2L13 4.8",
    CROSS = "M4 4l8 8M12 4l-8 8";
const ICONS = {
    overview: "M2 13.5h12M2.5 10l3-3.5 3 2L13.5 3",
    running: "M2 4h7M5 8h9M2 12h5M9.5 12H12",
    jobs: "M2.5 4h11M2.5 8h11M2.5 12h7",
    groups: "M2.5 2.5h4v4h-4zM9.5 2.5h4v4h-4zM2.5 9.5h4v4h-4zM9.5 9.5h4v4h-4z",
    schedules: `M8 14a6 6 0 1 0 0-12 6 6 0 0 0 0 12zM8 4.5V8l2.5 1.5`,
    workers: "M4.5 4.5h7v7h-7zM6.5 2v2.5M9.5 2v2.5M6.5 11.5V14M9.5 11.5V14M2 6.5h2.5M2 9.5h2.5M11.5 6.5H14M11.5 9.5H14",
    accounts: "M3.5 2.5h9v11h-9zM6 5.5h4M6 8h4M6 10.5h2",
    dead: "M2.5 4.5h11v8h-11zM2.5 5l5.5 4 5.5-4",
    try: "M8 3v10M3 8h10",
    search: "M7 11.5a4.5 4.5 0 1 0 0-9 4.5 4.5 0 0 0 0 9zM10.5 10.5L14 14",
    copy: "M5.5 5.5h8v8h-8zM3 10.5h-.5v-8h8V3",
    check: TICK,
    cross: CROSS,
    warn: "M8 2.5l6 11H2zM8 6.5v3.2M8 11.4v.4",
    down: "M8 2.5v8M4.5 7.5L8 11l3.5-3.5M3 13.5h10",
    pause: "M5.5 3.5v9M10.5 3.5v9",
    resume: "M5 3.5l7.5 4.5L5 12.5z",
    moon: "M13 9.6A5.6 5.6 0 0 1 6.4 3 5.6 5.6 0 1 0 13 9.6z",
    pending: RING,
    "in-progress": RING,
    retrying: "M12.4 8.6A4.5 4.5 0 1 1 11.2 4.8M11.6 2.4v2.8H8.8",
    completed: TICK,
    failed: CROSS,
    cancelled: `${RING}M5 11l6-6`,
};

function makeSvg(side, size, width, ...paths) {
    const make = (name, attributes) => {
        const el = document.createElementNS("http://www.w3.org/2000/svg", name);
        for (const [key, value] of Object.entries(attributes)) el.setAttribute(key, value);
        return el;
    };
    const svg = make("svg", {
        viewBox: `0 0 ${side} ${side}`,
        width: size,
        height: size,
        fill: "none",
        stroke: "currentColor",
        "stroke-width": width,
        "stroke-linecap": "round",
        "stroke-linejoin": "round",
        "aria-hidden": "true",
    });
    svg.append(...paths.map((path) => make("path", path)));
    return svg;
}

export function icon(name, size = 16) {
    const half = name === "in-progress" ? [{ d: "M8 3.5a4.5 4.5 0 0 1 0 9z", fill: "currentColor" }] : [];
    return makeSvg(16, size, 1.5, { d: ICONS[name] }, ...half);
}

/** A water wheel above a millrace. */
export function logo(size = 22) {
    const blade = (_, i) => {
        const at = (r, turn) => [
            12 + r * Math.cos((i * Math.PI) / 4 + turn),
            9.6 + r * Math.sin((i * Math.PI) / 4 + turn),
        ];
        return `M${at(2.8, 0)
            .map((v) => v.toFixed(2))
            .join(" ")}L${at(7.8, 0.28)
            .map((v) => v.toFixed(2))
            .join(" ")}`;
    };
    return makeSvg(24, size, 1.6, {
        d:
            "M12 1.8a7.8 7.8 0 1 1 0 15.6 7.8 7.8 0 0 1 0-15.6zM12 6.8a2.8 2.8 0 1 1 0 5.6 2.8 2.8 0 0 1 0-5.6z" +
            Array.from({ length: 8 }, blade).join("") +
            "M2 21.4c1.7-1.4 3.3-1.4 5 0s3.3 1.4 5 0 3.3-1.4 5 0 3.3 1.4 5 0",
    });
}

/* ---- components ---------------------------------------------------------------------- */

/** A state has an icon and a label, so it does not depend on colour. */
export const state = (name, word = STATES[name]) =>
    h("span", { class: `state is-${name}` }, icon(name, 14), h("span", null, word));

export const colour = (kind) => `var(--kind-${kind}, var(--edge))`;
export const kind = (name) => h("span", { class: "kind" }, h("i", { "--c": colour(name) }), name);

/** Shortens a long text in the middle, because names tend to differ at their ends. */
export const ellipsize = (text, tail = 8) =>
    h(
        "span",
        { class: "middle", title: text },
        h("span", null, text.slice(0, -tail)),
        h("span", null, text.slice(-tail)),
    );

/** A code block with a copy button. */
export const code = (text) =>
    h(
        "div",
        { class: "code" },
        h("pre", { tabindex: 0 }, text),
        h(
            "button",
            {
                class: "button bare small",
                type: "button",
                title: "Copy",
                "aria-label": "Copy",
                onclick: (e) => copy(text, e.currentTarget),
            },
            icon("copy"),
        ),
    );

function copy(text, button) {
    const done = () => {
        button.replaceChildren(icon("check"));
        announce("Copied");
        setTimeout(() => button.replaceChildren(icon("copy")), 1500);
    };
    (navigator.clipboard?.writeText(text) ?? Promise.reject()).then(done, () =>
        toast("The browser does not let this page copy. Select the text instead.", true),
    );
}

export const head = (title, text, ...actions) =>
    h(
        "div",
        { class: "head" },
        h("div", null, h("h1", null, title), text && h("p", null, text)),
        actions.length > 0 && h("div", { class: "actions" }, actions),
    );

export const panel = (title, note, ...children) =>
    h("section", { class: "panel" }, h("header", null, h("h2", null, title), note), children);

export const empty = (title, text, ...more) =>
    h("section", { class: "panel empty" }, h("h2", null, title), text && h("p", null, text), more);

export const notice = (tone, iconName, strong, rest, ...actions) =>
    h(
        "div",
        { class: `notice ${tone}` },
        icon(iconName),
        h("p", null, h("b", null, strong), " ", h("span", null, rest)),
        actions,
    );

/** A definition list of [[name, value], ..]. Rows without a value are left out. */
export const record = (rows, more = "") =>
    h(
        "dl",
        { class: `record ${more}` },
        rows
            .filter(([, value]) => value !== undefined && value !== null && value !== false && value !== "")
            .map(([name, value]) => [h("dt", null, name), h("dd", null, value)]),
    );

/** A row of buttons, of which one is selected. */
export function choice(names, chosen, change, label) {
    const el = h("div", { class: "choice", role: "group", "aria-label": label });
    el.append(
        ...names.map((name) =>
            h(
                "button",
                {
                    type: "button",
                    "aria-pressed": String(name === chosen),
                    onclick: (e) => {
                        for (const button of el.children)
                            button.setAttribute("aria-pressed", String(button === e.currentTarget));
                        change(name);
                    },
                },
                name,
            ),
        ),
    );
    return el;
}

/* A click is lost if its button is replaced between press and release, so updates of that box wait for the release. */
let pressed = null;
const postponed = new Map();

function release() {
    pressed = null;
    setTimeout(() => [...postponed].forEach(([box, nodes]) => setChildren(box, ...nodes)));
}
addEventListener("pointerdown", (e) => {
    pressed = e.button ? null : e.target;
});
for (const name of ["pointerup", "pointercancel", "blur"]) addEventListener(name, release);

/** Replaces a box's children, and keeps the focus on the same link, field or button. A control whose text changes needs
 * data-name for that. */
export function setChildren(box, ...nodes) {
    if (box.contains(pressed)) {
        postponed.set(box, nodes);
        return;
    }
    postponed.delete(box);
    const name = (el) => el.dataset.name ?? el.getAttribute("href") ?? el.getAttribute("aria-label") ?? el.textContent,
        focused = document.activeElement;
    const key = focused !== box && box.contains(focused) ? name(focused) : null;
    box.replaceChildren(...nodes.flat(2).filter(Boolean));
    if (key !== null)
        [...box.querySelectorAll("a, button, input")].find((el) => name(el) === key)?.focus({ preventScroll: true });
}

/** Leaves unchanged text alone, so that screen readers do not repeat it and a selection survives. */
export function setText(el, text) {
    if (el.textContent !== text) el.textContent = text;
}

/* ---- toasts, dialogs and tooltips ------------------------------------------------------ */

export const toasts = h("div", { class: "toasts", role: "status", "aria-live": "polite" });

export function toast(text, isBad = false) {
    const el = h(
        "div",
        { class: isBad ? "toast bad" : "toast" },
        icon(isBad ? "cross" : "check"),
        h("p", null, text),
        h(
            "button",
            { class: "button bare small", "aria-label": "Close", onclick: () => el.remove() },
            icon("cross", 12),
        ),
    );
    toasts.append(el);
    setTimeout(() => el.remove(), isBad ? 15000 : 7000);
}

/** For screen readers. */
function announce(text) {
    const el = h("p", { class: "sr-only" }, text);
    toasts.append(el);
    setTimeout(() => el.remove(), 1500);
}

/** Shows a confirmation dialog, with the focus on the cancel button. Resolves to whether the user confirmed. */
export function confirm({ title, text, command, cancelLabel, okLabel, isDanger }) {
    const safe = h("button", { class: "button" }, cancelLabel);
    const dialog = h(
        "dialog",
        { "aria-labelledby": "ask" },
        h(
            "form",
            { method: "dialog" },
            h("h2", { id: "ask" }, title),
            h("p", null, text),
            command && code(command),
            h(
                "div",
                { class: "actions" },
                safe,
                h("button", { class: `button main${isDanger ? " danger" : ""}`, value: "yes" }, okLabel),
            ),
        ),
    );
    document.body.append(dialog);
    dialog.showModal();
    safe.focus();
    return new Promise((resolve) => {
        dialog.addEventListener("close", () => {
            dialog.remove();
            resolve(dialog.returnValue === "yes");
        });
    });
}

export const tip = h("div", { class: "tip", hidden: true });

export function showTip(event, ...children) {
    tip.replaceChildren(...children);
    tip.hidden = false;
    const box = tip.getBoundingClientRect(),
        x = Math.min(event.clientX + 14, innerWidth - box.width - 8);
    const below = event.clientY + 18,
        y = below + box.height > innerHeight ? event.clientY - box.height - 10 : below;
    tip.style.transform = `translate(${x}px, ${y}px)`;
}

export const hideTip = () => {
    tip.hidden = true;
};

/* SPDX-License-Identifier: Apache-2.0 */
/* cells.js - the states of many jobs as a bar or a grid of cells, for groups and for the tiles of a product. */
import { get } from "./api.js";
import { autoDraw, prepareCanvas, themeValue } from "./canvas.js";
import { pollOnActivity } from "./live.js";
import { h, icon, panel, setChildren, state, showTip, hideTip } from "./dom.js";
import { STATES, plural, number } from "./format.js";

/* The letters of GET /groups/ID/states. */
const LETTERS = {
    p: "pending",
    i: "in-progress",
    r: "retrying",
    c: "completed",
    f: "failed",
    x: "cancelled",
    "-": "expired",
};
const COLOURS = {
    pending: "line-strong",
    "in-progress": "run",
    retrying: "retry",
    completed: "done",
    failed: "fail",
    cancelled: "line-strong",
    expired: "line",
};
const labelOf = (name) => STATES[name] ?? "Record expired";

const counted = (jobs) =>
    Object.keys(STATES)
        .filter((name) => jobs[name])
        .map((name) => [name, jobs[name]]);

/** A bar of the job counts, ended jobs first. */
export const progressBar = (jobs) =>
    h(
        "div",
        {
            class: "bar",
            role: "img",
            "aria-label":
                counted(jobs)
                    .map(([name, n]) => `${n} ${labelOf(name).toLowerCase()}`)
                    .join(", ") || "no jobs yet",
        },
        ["completed", "cancelled", "failed", "retrying", "in-progress"]
            .filter((name) => jobs[name])
            .map((name) =>
                h("i", { "--part": `${(jobs[name] / jobs.accepted) * 100}%`, "--c": `var(--${COLOURS[name]})` }),
            ),
    );

/* ---- cells ------------------------------------------------------------------------------------------ */

/** Draws one job. Shape as well as colour shows its state. */
function cell(c, name, x, y, wide, tall) {
    c.fillStyle = c.strokeStyle = themeValue(COLOURS[name]);
    c.lineWidth = 1;
    if (name === "pending" || name === "cancelled" || name === "expired") {
        c.strokeRect(x + 0.5, y + 0.5, wide - 1, tall - 1);
        return;
    }
    c.globalAlpha = name === "completed" ? 0.42 : 1;
    c.fillRect(x, y, wide, name === "in-progress" ? tall / 2 : tall);
    c.globalAlpha = 1;
    if (name === "in-progress") c.strokeRect(x + 0.5, y + 0.5, wide - 1, tall - 1);
    if (name !== "failed" || wide < 9) return;
    const m = wide * 0.28,
        at = [x + wide / 2, y + tall / 2];
    c.strokeStyle = themeValue("surface");
    c.lineWidth = 1.5;
    c.beginPath();
    for (const s of [1, -1]) {
        c.moveTo(at[0] - m, at[1] - m * s);
        c.lineTo(at[0] + m, at[1] + m * s);
    }
    c.stroke();
}

/** A canvas with a cell for each letter. columns: fixed for a product; 0: as many as fit. */
export class Cells {
    constructor(open, columns = 0) {
        this.letters = "";
        this.chosen = null;
        this.at = -1;
        this.fixed = columns;
        this.open = open;
        this.hint = h(
            "p",
            { class: "soft", "aria-live": "polite" },
            `Each cell is a job${columns ? "" : ", in the order in which they were sent"}. Select one to open it.`,
        );
        this.canvas = h("canvas", { class: "grid", tabindex: 0, role: "img", "aria-label": "Jobs, not loaded yet" });
        this.redraw = autoDraw(this.canvas, () => this.draw());
        this.canvas.addEventListener("pointermove", (e) => this.point(e));
        this.canvas.addEventListener("pointerleave", hideTip);
        this.canvas.addEventListener("click", (e) => {
            if (this.indexAt(e) >= 0) open(this.indexAt(e));
        });
        this.canvas.addEventListener("keydown", (e) => this.onKey(e));
    }

    set(letters) {
        this.letters = letters;
        this.canvas.setAttribute(
            "aria-label",
            `${plural(letters.length, "job")} as cells. Arrow keys move, Enter opens one.`,
        );
        this.redraw();
    }

    layout() {
        const width = this.canvas.clientWidth,
            count = this.letters.length;
        const size = count > 20000 ? 4 : count > 6000 ? 7 : count > 900 ? 14 : count > 300 ? 18 : 24;
        const columns = this.fixed || Math.max(1, Math.floor((width + 2) / size)),
            step = Math.min((width + 2) / columns, this.fixed ? 44 : Infinity);
        return { columns, step, tall: this.fixed ? step : size, gap: size > 4 ? 2 : 1 };
    }

    draw() {
        const { columns, step, tall, gap } = this.layout(),
            [c] = prepareCanvas(this.canvas, Math.max(1, Math.ceil(this.letters.length / columns) * tall));
        for (let i = 0; i < this.letters.length; i++) {
            const name = LETTERS[this.letters[i]],
                x = Math.round((i % columns) * step),
                y = Math.round(Math.floor(i / columns) * tall),
                wide = Math.round(((i % columns) + 1) * step) - x - gap;
            if (this.chosen && this.chosen !== name) {
                c.fillStyle = themeValue("sunken");
                c.fillRect(x, y, wide, tall - gap);
            } else {
                cell(c, name, x, y, wide, tall - gap);
            }
            if (i === this.at) {
                c.strokeStyle = themeValue("text");
                c.lineWidth = 2;
                c.strokeRect(x, y, wide, tall - gap);
            }
        }
    }

    indexAt(e) {
        const { columns, step, tall } = this.layout(),
            column = Math.floor(e.offsetX / step),
            i = Math.floor(e.offsetY / tall) * columns + column;
        return column < columns && i < this.letters.length ? i : -1;
    }

    name(i) {
        return `Number ${number(i + 1)}: ${labelOf(LETTERS[this.letters[i]]).toLowerCase()}`;
    }

    point(e) {
        const i = this.indexAt(e);
        if (i < 0) hideTip();
        else
            showTip(
                e,
                h("div", null, `Number ${number(i + 1)}`),
                state(LETTERS[this.letters[i]], labelOf(LETTERS[this.letters[i]])),
            );
    }

    onKey(e) {
        const { columns } = this.layout(),
            by = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -columns, ArrowDown: columns }[e.key];
        if (e.key === "Enter" && this.at >= 0) this.open(this.at);
        if (!by) return;
        e.preventDefault();
        this.at = Math.max(0, Math.min(this.letters.length - 1, this.at + by));
        this.hint.textContent = this.name(this.at);
        this.draw();
    }
}

/** A button with the count of each state. Selecting one dims the other cells. */
export const legendOf = (cells, jobs) =>
    counted(jobs).map(([name, n]) =>
        h(
            "button",
            {
                type: "button",
                "aria-pressed": String(cells.chosen === name),
                "data-name": name,
                onclick: (e) => {
                    cells.chosen = cells.chosen === name ? null : name;
                    for (const button of e.currentTarget.parentNode.children)
                        button.setAttribute(
                            "aria-pressed",
                            String(button === e.currentTarget && cells.chosen !== null),
                        );
                    cells.redraw();
                },
            },
            h("span", { class: `state is-${name}` }, icon(name, 14)),
            h("b", null, number(n)),
            " ",
            labelOf(name).toLowerCase(),
        ),
    );

const countOf = (letters) => {
    const jobs = { accepted: letters.length };
    for (const letter of letters) jobs[LETTERS[letter]] = (jobs[LETTERS[letter]] ?? 0) + 1;
    return jobs;
};

/** Returns a function that opens the job of a cell. path: of the group or product. */
export const opener = (path) => async (i) => {
    const { ids } = await get(`${path}/states?ids=${i}:${i + 1}`);
    location.hash = `#/jobs/${ids[0]}`;
};

/** The panel of a large product's tiles, arranged as in the product. */
export function tiles(job) {
    const box = h("div"),
        legend = h("div", { class: "cell-legend" }),
        note = h("p");
    let cells;
    pollOnActivity(async () => {
        const { grid, states } = await get(`/jobs/${job.id}/states`);
        if (!states) return;
        if (!cells) {
            cells = new Cells(opener(`/jobs/${job.id}`), grid[1]);
            note.textContent = `${number(grid[0])} × ${number(grid[1])}, as they lie in the product`;
            box.replaceChildren(legend, h("div", { class: "grid-wrap" }, cells.canvas), cells.hint);
        }
        cells.set(states);
        setChildren(legend, legendOf(cells, countOf(states)));
    });
    return panel("Tiles", note, h("div", { class: "body" }, box));
}

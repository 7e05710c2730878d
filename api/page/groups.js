/* SPDX-License-Identifier: Apache-2.0 */
/* groups.js - the list of groups, one group as a grid of cells, and the same grid for the tiles of a product. */
import { confirmAndCall } from "./actions.js";
import { get } from "./api.js";
import { autoDraw, prepareCanvas, themeValue } from "./canvas.js";
import { pollOnActivity } from "./live.js";
import { code, empty, h, head, icon, panel, setChildren, state, table, setText, showTip, hideTip } from "./dom.js";
import { mayChange } from "./roles.js";
import { STATES, ago, plural, number, shortId } from "./format.js";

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
const progressBar = (jobs) =>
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
class Cells {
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
const legendOf = (cells, jobs) =>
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
const opener = (path) => async (i) => {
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

/* ---- one group ------------------------------------------------------------------------------------------ */

const countLive = (jobs) => jobs.pending + jobs["in-progress"] + jobs.retrying;

function sentence({ state: name, jobs }) {
    const left = countLive(jobs),
        ended = jobs.accepted - left;
    if (!jobs.accepted) return "No job has joined it yet.";
    if (!left)
        return `All ${plural(jobs.accepted, "job")} have ended${name === "open" ? "; the group is still open" : ""}.`;
    return `${number(ended)} of ${plural(jobs.accepted, "job")} ${ended === 1 ? "has" : "have"} ended${name === "open" ? ", and the group is still open" : ""}.`;
}

/** A link to the failed jobs for each error code. */
const errorLinks = ({ id, errors }) =>
    errors.map((error) =>
        h(
            "a",
            { href: `#/jobs?group=${id}&state=failed&code=${encodeURIComponent(error.code)}` },
            h("span", { class: "count" }, number(error.count)),
            " ",
            error.code,
        ),
    );

function showNotFound(main, problem) {
    if (problem.status !== 404) throw problem;
    main.replaceChildren(
        head("There is no such group"),
        empty(
            "No group under this id",
            "A group that has ended is kept for a day, unless the fleet's settings say otherwise.",
            h("a", { class: "button", href: "#/groups" }, "All groups"),
        ),
    );
}

function group(main, id) {
    const title = h("h1", { class: "wrap" }),
        summary = h("p"),
        actions = h("div", { class: "actions" }),
        legend = h("div", { class: "cell-legend" }),
        cells = new Cells(opener(`/groups/${id}`)),
        codes = h("div", { class: "codes" }),
        left = h("p", { class: "soft" });
    const ask = (question) => async () => {
        await confirmAndCall(question);
        reload();
    };
    const close = ask({
        method: "POST",
        path: `/groups/${id}/close`,
        title: "Close this group?",
        text: "No more jobs can join it. It ends when all its jobs have ended.",
        cancelLabel: "Leave it open",
        okLabel: "Close it",
        done: "The group is closed.",
    });
    const cancel = ask({
        method: "DELETE",
        path: `/groups/${id}`,
        title: "Cancel the remaining jobs?",
        text: "Running jobs are stopped, waiting jobs never start, and no more can join.",
        cancelLabel: "Keep them",
        okLabel: "Cancel them",
        isDanger: true,
        done: "The jobs of this group are cancelled.",
    });
    const reload = pollOnActivity(async () => {
        const found = await get(`/groups/${id}`).catch((problem) => showNotFound(main, problem));
        if (!found) return true;
        const { states, left_out: hidden } = await get(`/groups/${id}/states`);
        setText(title, found.name || `Group ${shortId(id)}`);
        setText(summary, sentence(found));
        setChildren(
            actions,
            found.jobs.failed > 0 &&
                h(
                    "a",
                    { class: "button", href: `#/jobs?group=${id}&state=failed` },
                    `See ${number(found.jobs.failed)} failed`,
                ),
            h("a", { class: "button", href: `#/jobs?group=${id}` }, "List"),
            mayChange() && found.state === "open" && h("button", { class: "button", onclick: close }, "Close…"),
            mayChange() &&
                countLive(found.jobs) > 0 &&
                h("button", { class: "button danger", onclick: cancel }, "Cancel…"),
        );
        setChildren(codes, errorLinks(found));
        setChildren(legend, legendOf(cells, found.jobs));
        cells.set(states);
        setText(left, hidden ? `${plural(hidden, "job")} more are not drawn.` : "");
    });
    main.append(
        h("nav", { class: "crumbs", "aria-label": "Where" }, h("a", { href: "#/groups" }, "Groups")),
        h("div", { class: "head" }, h("div", null, title, summary), actions),
        codes,
        h(
            "section",
            { class: "panel" },
            h("div", { class: "body top" }, legend, h("div", { class: "grid-wrap" }, cells.canvas), cells.hint, left),
        ),
    );
}

/* ---- all groups ---------------------------------------------------------------------------------------------- */

const row = (found) =>
    h(
        "tr",
        {
            onclick: () => {
                location.hash = `#/groups/${found.id}`;
            },
        },
        h("td", { class: "clip keep w" }, h("a", { href: `#/groups/${found.id}` }, found.name || shortId(found.id))),
        h("td", { class: "soft keep t" }, found.state),
        h("td", { class: "keep full" }, progressBar(found.jobs)),
        h("td", { class: "right" }, number(found.jobs.accepted)),
        h(
            "td",
            { class: "right" },
            found.jobs.failed
                ? h("b", { class: "is-failed" }, number(found.jobs.failed))
                : h("span", { class: "soft" }, "0"),
        ),
        h("td", { class: "right soft" }, ago(found.created)),
    );

const COLUMNS = [
    ["Name", 0],
    ["State", 90],
    ["Ended", 300],
    ["Jobs", 84, true],
    ["Failed", 84, true],
    ["Created", 124, true],
];

function groupList(main, query) {
    const after = query.get("after"),
        rows = h("tbody"),
        box = h("div"),
        pager = h("div", { class: "pager" });
    const listing = h("section", { class: "panel list" }, table(COLUMNS, rows), pager);
    main.append(head("Groups", "Many jobs that are followed, and cancelled, as one."), box);
    pollOnActivity(async () => {
        const { groups: found, next } = await get(
            `/groups?limit=50${after ? `&after=${encodeURIComponent(after)}` : ""}`,
        );
        setChildren(rows, found.map(row));
        setChildren(
            pager,
            h("span", { class: "push" }),
            after && h("a", { class: "button small", href: "#/groups" }, "Newest"),
            next && h("a", { class: "button small", href: `#/groups?after=${encodeURIComponent(next)}` }, "Older"),
        );
        pager.hidden = !after && !next;
        if (!found.length)
            box.replaceChildren(
                empty(
                    "No groups yet",
                    "A group is many jobs that belong together, such as all files of a folder.",
                    h("div", { class: "first center" }, code("millrace map --ops rotate:30 pictures/ turned/")),
                ),
            );
        else if (!listing.isConnected) box.replaceChildren(listing);
    });
}

export const groups = (main, { id, query }) => (id ? group(main, id) : groupList(main, query));

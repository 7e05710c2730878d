/* SPDX-License-Identifier: Apache-2.0 */
/* running.js - what each slot does: a lane for each, a bar for each job.
 *
 * The gateway says what runs now, and the records of ended jobs say in which slot they ran. The page remembers what it
 * has seen, and asks once how a job ended. */
import { get } from "./api.js";
import { drawn, fit, paint, paintKind, write } from "./canvas.js";
import { missing } from "./health.js";
import { on, onMove } from "./live.js";
import { h, icon, kind, middle, panel, renew, state, tell, tipAt, tipOff } from "./dom.js";
import { isOver, many, named, now, number, seconds, short, span, sum } from "./format.js";
import { noWorker } from "./workers.js";

const PAST_S = 180; /* on a wide screen */
const ROW = 15; /* pixels of a lane, with the gap below it */
const MOST_LANES = 24; /* workers: beyond it, all that take the same are one band */
const BANDS =
    "Workers that take the same kinds share a band: it shows what their slots run, since you opened this page.";
const ASKED_MOST = 12; /* ended jobs whose end is asked for in one round */

/* Hashes may share a slot. */
const bySlot = (worker) => Map.groupBy(worker.jobs ?? [], (job) => job.slot);

const still = matchMedia("(prefers-reduced-motion: reduce)");

/* ---- what has been seen ------------------------------------------------------------------- */

/** Runs by the name of their slot, WORKER-SLOT: {id, kind, start, end, state}; end is 0 while it runs. */
class Memory {
    constructor() {
        this.lanes = new Map();
        this.unsure = [];
    }

    lane(name) {
        if (!this.lanes.has(name)) this.lanes.set(name, []);
        return this.lanes.get(name);
    }

    /** Reads the records of jobs that have ended: also those that were too short to be seen. */
    async recall(limit) {
        const pages = await Promise.all(
            ["completed", "failed"].map((name) => get(`/jobs?state=${name}&limit=${limit}`)),
        );
        for (const job of pages.flatMap((page) => page.jobs))
            if (job.worker && seconds(job.finished) < PAST_S) this.add(job);
    }

    add(job) {
        const lane = this.lane(job.worker),
            start = Date.parse(job.started),
            end = Date.parse(job.finished),
            run = { id: job.id, kind: job.kind, start, end, state: job.state };
        const known = lane.findIndex((other) => other.id === job.id && Math.abs(other.start - start) < 1000);
        lane.splice(known < 0 ? lane.length : known, known < 0 ? 0 : 1, run);
    }

    see(workers) {
        for (const worker of workers) {
            const running = bySlot(worker);
            for (let slot = 0; slot < worker.slots; slot++)
                this.turn(this.lane(`${worker.id}-${slot}`), running.get(slot) ?? []);
        }
    }

    /** Of several jobs in a slot, the lane follows one to its end. */
    turn(lane, jobs) {
        const last = lane.find((run) => !run.end),
            job = jobs.find(({ id }) => id === last?.id) ?? jobs[0],
            start = job && Date.parse(job.since);
        if (last && (last.id !== job?.id || last.start !== start)) {
            last.end = start || now();
            this.unsure.push(last);
        }
        if (job && !lane.some((run) => !run.end))
            lane.push({ id: job.id, kind: job.kind, start, end: 0, state: "in-progress" });
        const old = now() - PAST_S * 1000;
        if (lane.some((run) => run.end && run.end < old))
            lane.splice(0, lane.length, ...lane.filter((run) => !run.end || run.end > old));
    }

    /** How they ended: those that ran longest first, for they are seen best. */
    async settle() {
        const asked = this.unsure.sort((a, b) => b.end - b.start - (a.end - a.start)).slice(0, ASKED_MOST);
        this.unsure = [];
        for (const run of asked) {
            const job = await get(`/jobs/${run.id}`).catch(() => null);
            run.state = !job || isOver(job.state) ? (job?.state ?? "completed") : "retrying";
            if (job?.finished) run.end = Date.parse(job.finished);
        }
    }
}

/* ---- lanes ------------------------------------------------------------------------------------ */

const scale = (width) => {
    const past = width < 480 ? 60 : width < 900 ? 120 : PAST_S;
    return { past, per: width / past / 1000, x: (time) => width - ((now() - time) * width) / past / 1000 };
};

function drawRun(c, run, y, { x }, width, dim) {
    const from = Math.max(0, x(run.start)),
        to = run.end ? x(run.end) : width,
        wide = Math.max(1, to - from - (run.end ? 0.8 : 0)),
        isDim = dim && dim !== run.kind;
    if (to < 0) return;
    c.globalAlpha = isDim ? 0.1 : run.end ? 0.5 : 0.8;
    c.fillStyle = paintKind(run.kind);
    c.fillRect(from, y, wide, ROW - 2);
    c.globalAlpha = 1;
    if (run.state === "failed" || run.state === "retrying") {
        c.fillStyle = paint(run.state === "failed" ? "fail" : "retry");
        c.fillRect(Math.max(from, to - 4), y, Math.min(4, wide), ROW - 2);
    }
    if (!isDim && wide > c.measureText(run.kind).width + 10) write(c, run.kind, from + 5, y + 10.5, "text");
}

/** One worker: its canvas, and what stands beside it. */
class Lanes {
    constructor(worker, memory, view) {
        this.memory = memory;
        this.view = view;
        this.of = h("p", { class: "of" });
        this.canvas = h("canvas", { role: "img" });
        this.el = h(
            "div",
            { class: "worker" },
            h("div", null, h("p", { class: "name" }, middle(worker.name)), this.of),
            h("div", null, this.canvas),
        );
        this.canvas.addEventListener("pointermove", (e) => this.point(e));
        this.canvas.addEventListener("pointerleave", tipOff);
        this.canvas.addEventListener("click", (e) => {
            const run = this.under(e);
            if (run) location.hash = `#/jobs/${run.id}`;
        });
        this.set(worker);
    }

    set(worker) {
        this.worker = worker;
        const busy = `${worker.busy} of ${worker.slots} busy`;
        this.of.classList.toggle("is-leaving", Boolean(worker.draining));
        tell(
            this.of,
            worker.draining ? `stopping, ${worker.busy ? `${worker.busy} to finish` : "nothing to finish"}` : busy,
        );
        this.canvas.setAttribute("aria-label", `Jobs on ${worker.name} in the last minutes, ${busy}`);
    }

    lane(slot) {
        return this.memory.lane(`${this.worker.id}-${slot}`);
    }

    draw() {
        const [c, width] = fit(this.canvas, this.worker.slots * ROW - 2),
            at = scale(width);
        for (let slot = 0; slot < this.worker.slots; slot++) {
            c.fillStyle = paint("sunken");
            c.fillRect(0, slot * ROW, width, ROW - 2);
            for (const run of this.lane(slot)) drawRun(c, run, slot * ROW, at, width, this.view.dim);
        }
    }

    under(e) {
        const { x } = scale(this.canvas.clientWidth);
        return this.lane(Math.floor(e.offsetY / ROW)).find(
            (run) => x(run.start) <= e.offsetX + 1 && (!run.end || x(run.end) >= e.offsetX - 1),
        );
    }

    point(e) {
        const run = this.under(e);
        if (!run) return tipOff();
        tipAt(
            e,
            h("div", { class: "row" }, kind(run.kind), h("b", null, span(seconds(run.start, run.end || now())))),
            h("div", { class: "soft mono" }, short(run.id)),
            state(run.state),
        );
    }
}

/** Many workers that take the same: how many slots each kind has had since the page looks; what is idle stays empty. */
class Band {
    constructor(kinds, view) {
        this.kinds = kinds;
        this.view = view;
        this.seen = [];
        this.of = h("p", { class: "of" });
        this.canvas = h("canvas", { role: "img" });
        this.el = h(
            "div",
            { class: "worker" },
            h("div", null, h("p", { class: "name" }, kinds.join(", ")), this.of),
            h("div", null, this.canvas),
        );
    }

    set(workers) {
        const counts = {},
            slots = sum(workers.map((w) => w.slots)),
            busy = sum(workers.map((w) => w.busy));
        for (const worker of workers)
            for (const [job] of bySlot(worker).values()) counts[job.kind] = (counts[job.kind] ?? 0) + 1;
        this.seen = [...this.seen.filter(({ time }) => now() - time < PAST_S * 1000), { time: now(), counts, slots }];
        tell(this.of, `${many(workers.length, "worker")}, ${number(busy)} of ${number(slots)} slots busy`);
        this.canvas.setAttribute("aria-label", this.of.textContent);
    }

    draw() {
        const [c, width, tall] = fit(this.canvas, 52),
            { x } = scale(width);
        c.fillStyle = paint("sunken");
        c.fillRect(0, 0, width, tall);
        this.seen.forEach(({ time, counts, slots }, i) => {
            const from = Math.max(0, x(time)),
                to = i + 1 < this.seen.length ? x(this.seen[i + 1].time) : width;
            let y = tall;
            for (const name of this.kinds) {
                const high = ((counts[name] ?? 0) / slots) * tall;
                y -= high;
                c.globalAlpha = this.view.dim && this.view.dim !== name ? 0.1 : 0.62;
                c.fillStyle = paintKind(name);
                c.fillRect(from, y, to - from, high);
            }
        });
    }
}

function drawAxis(canvas) {
    const [c, width, tall] = fit(canvas, 28),
        { past, x } = scale(width),
        step = 30;
    for (let ago = past - step; ago > 0; ago -= step)
        write(c, `${span(ago)} ago`, x(now() - ago * 1000), tall - 9, "text-3", "center");
    write(c, "now", width, tall - 9, "text", "right");
}

/* ---- the view -------------------------------------------------------------------------------------- */

class Running {
    constructor(main) {
        this.memory = new Memory();
        this.dim = null;
        this.rows = new Map();
        this.title = h("h1");
        this.more = h("p");
        this.legend = h("div", { class: "legend" });
        this.axis = h("canvas", { "aria-hidden": "true" });
        this.note = h("span");
        this.lanes = h("div");
        this.longest = h("tbody");
        this.box = h("div");
        this.notices = h("div", { class: "notices" });
        this.full = [
            this.legend,
            h(
                "section",
                { class: "panel" },
                h("div", { class: "axis" }, this.note, h("div", { class: "lane" }, this.axis)),
                this.lanes,
            ),
            panel(
                "Running longest",
                null,
                h(
                    "div",
                    { class: "body" },
                    h(
                        "table",
                        null,
                        h(
                            "thead",
                            null,
                            h(
                                "tr",
                                null,
                                h("th", null, "Job"),
                                h("th", null, "Kind"),
                                h("th", { class: "narrow-off" }, "Worker"),
                                h("th", { class: "right" }, "For"),
                            ),
                        ),
                        this.longest,
                    ),
                ),
            ),
        ];
        main.append(
            h(
                "div",
                { class: "head" },
                h("div", null, this.title, this.more),
                h("div", { class: "acts" }, h("a", { class: "button", href: "#/workers" }, "Workers")),
            ),
            this.notices,
            this.box,
        );
        drawn(this.axis, () => this.draw());
        on("workers", ({ workers }) => this.set(named(workers)));
        on("status", ({ health }) => renew(this.notices, missing(health)));
        onMove(() => this.recall(), 4500);
        this.glide();
    }

    /* Bands show no single jobs, so nothing is asked about those. */
    async recall() {
        if (!this.isMany) await this.memory.recall(this.isRecalled ? 50 : 300);
        this.isRecalled = true;
    }

    set(workers) {
        this.isMany = workers.length > MOST_LANES;
        const slots = sum(workers.map((w) => w.slots)),
            busy = sum(workers.map((w) => w.busy));
        tell(this.title, workers.length ? `${number(busy)} of ${many(slots, "slot")} busy` : "No worker is running");
        tell(this.more, this.isMany ? BANDS : workers.length ? "A lane for each slot, a bar for each job." : "");
        if (!workers.length) {
            this.box.replaceChildren(noWorker());
            return;
        }
        if (!this.legend.isConnected) this.box.replaceChildren(...this.full);
        this.setRows(workers);
        this.setLegend(workers);
        this.setLongest(workers);
        tell(this.note, many(workers.length, "worker"));
        this.draw();
        this.memory.settle();
    }

    /* Workers come and go: their rows are kept, so that a pointer over one stays where it is. */
    setRows(workers) {
        const { isMany } = this,
            wanted = new Map();
        const alone = workers.filter((w) => !isMany || w.draining).slice(0, MOST_LANES);
        this.memory.see(alone);
        if (isMany)
            for (const [name, like] of Map.groupBy(workers, (w) => [...w.kinds].sort().join(" ")))
                wanted.set(name, [like, () => new Band(like[0].kinds, this)]);
        for (const worker of alone) wanted.set(worker.id, [worker, () => new Lanes(worker, this.memory, this)]);
        const rows = new Map([...wanted].map(([name, [, make]]) => [name, this.rows.get(name) ?? make()]));
        for (const [name, [what]] of wanted) rows.get(name).set(what);
        if ([...rows.keys()].join() !== [...this.rows.keys()].join())
            this.lanes.replaceChildren(...[...rows.values()].map((r) => r.el));
        this.rows = rows;
    }

    setLegend(workers) {
        const kinds = [...new Set(workers.flatMap((w) => w.kinds))].sort();
        renew(
            this.legend,
            kinds.map((name) =>
                h(
                    "button",
                    {
                        class: "link",
                        "aria-pressed": String(this.dim === name),
                        "aria-label": `Only ${name}`,
                        onclick: () => {
                            this.dim = this.dim === name ? null : name;
                            this.setLegend(workers);
                            this.draw();
                        },
                    },
                    kind(name),
                ),
            ),
            h("span", { class: "state is-failed" }, icon("failed", 12), "failed"),
            h("span", { class: "state is-retrying" }, icon("retrying", 12), "will be retried"),
        );
    }

    setLongest(workers) {
        const jobs = workers
            .flatMap((w) => (w.jobs ?? []).map((job) => ({ ...job, host: w.name })))
            .sort((a, b) => a.since.localeCompare(b.since))
            .slice(0, 8);
        renew(
            this.longest,
            jobs.length
                ? jobs.map((job) =>
                      h(
                          "tr",
                          null,
                          h("td", null, h("a", { class: "mono", href: `#/jobs/${job.id}` }, short(job.id))),
                          h("td", null, kind(job.kind)),
                          h("td", { class: "narrow-off soft" }, job.host),
                          h("td", { class: "right" }, span(seconds(job.since))),
                      ),
                  )
                : h("tr", null, h("td", { colspan: 4, class: "soft" }, "Nothing runs.")),
        );
    }

    draw() {
        if (!this.axis.clientWidth) return;
        drawAxis(this.axis);
        for (const row of this.rows.values()) row.draw();
    }

    /* While they are seen, lanes move; once a second for those who prefer less motion. */
    glide(last = 0) {
        requestAnimationFrame((time) => {
            const isDue = time - last > 50 && !still.matches && this.axis.isConnected;
            if (isDue) this.draw();
            if (this.box.isConnected) this.glide(isDue ? time : last);
        });
    }
}

export const running = (main) => {
    new Running(main);
};

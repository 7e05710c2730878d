/* SPDX-License-Identifier: Apache-2.0 */
/* running.js - the timeline of running jobs: a lane for each slot, a bar for each job.
 *
 * The event `workers` has the current jobs, and the records of ended jobs name their slots. The page remembers the runs
 * that it has seen, and asks once how each ended. */
import { get } from "./api.js";
import { autoDraw, prepareCanvas, themeValue, kindColour, drawText } from "./canvas.js";
import { noWorkerNotices } from "./health.js";
import { on, pollOnActivity } from "./live.js";
import { h, icon, kind, ellipsize, panel, setChildren, state, table, setText, showTip, hideTip } from "./dom.js";
import { groupLink, jobLink, loadGroupNames, senderLink } from "./names.js";
import { hasEnded, plural, withNames, now, number, seconds, shortId, duration, sum } from "./format.js";
import { noWorker } from "./workers.js";

const PAST_S = 180; /* on a wide screen */
const ROW = 15; /* pixels of a lane, with the gap below it */
const WORKERS_MAX = 24; /* with more workers, those with the same kinds share one band */
const BANDS_NOTE =
    "Workers that take the same kinds share a band: it shows what their slots run, since you opened this page.";
const LOOKUPS_MAX = 12; /* ended jobs that are looked up per update */

/* Hashes may share a slot. */
const bySlot = (worker) => Map.groupBy(worker.jobs ?? [], (job) => job.slot);

const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

/* ---- the log of runs ----------------------------------------------------------------------- */

/** Runs by the name of their slot, WORKER-SLOT: {id, kind, start, end, state}; end is 0 while it runs. */
class RunLog {
    constructor() {
        this.lanes = new Map();
        this.unresolved = [];
    }

    lane(name) {
        if (!this.lanes.has(name)) this.lanes.set(name, []);
        return this.lanes.get(name);
    }

    /** Reads the records of ended jobs, which include runs that were too short to appear in an event. */
    async loadEnded(limit) {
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

    update(workers) {
        for (const worker of workers) {
            const running = bySlot(worker);
            for (let slot = 0; slot < worker.slots; slot++)
                this.updateLane(this.lane(`${worker.id}-${slot}`), running.get(slot) ?? []);
        }
    }

    /** If several jobs share the slot, the lane follows one of them to its end. */
    updateLane(lane, jobs) {
        const last = lane.find((run) => !run.end),
            job = jobs.find(({ id }) => id === last?.id) ?? jobs[0],
            start = job && Date.parse(job.since);
        if (last && (last.id !== job?.id || last.start !== start)) {
            last.end = start || now();
            this.unresolved.push(last);
        }
        if (job && !lane.some((run) => !run.end))
            lane.push({ id: job.id, kind: job.kind, start, end: 0, state: "in-progress" });
        const old = now() - PAST_S * 1000;
        if (lane.some((run) => run.end && run.end < old))
            lane.splice(0, lane.length, ...lane.filter((run) => !run.end || run.end > old));
    }

    /** Looks up how runs ended, the longest first because their bars are the most visible. */
    async resolveEnds() {
        const asked = this.unresolved.sort((a, b) => b.end - b.start - (a.end - a.start)).slice(0, LOOKUPS_MAX);
        this.unresolved = [];
        for (const run of asked) {
            const job = await get(`/jobs/${run.id}`).catch(() => null);
            run.state = !job || hasEnded(job.state) ? (job?.state ?? "completed") : "retrying";
            if (job?.finished) run.end = Date.parse(job.finished);
        }
    }
}

/* ---- lanes ------------------------------------------------------------------------------------ */

const scale = (width) => {
    const past = width < 480 ? 60 : width < 900 ? 120 : PAST_S;
    return { past, per: width / past / 1000, x: (time) => width - ((now() - time) * width) / past / 1000 };
};

function drawRun(c, run, y, { x }, width, focusKind) {
    const from = Math.max(0, x(run.start)),
        to = run.end ? x(run.end) : width,
        wide = Math.max(1, to - from - (run.end ? 0.8 : 0)),
        isDim = focusKind && focusKind !== run.kind;
    if (to < 0) return;
    c.globalAlpha = isDim ? 0.1 : run.end ? 0.5 : 0.8;
    c.fillStyle = kindColour(run.kind);
    c.fillRect(from, y, wide, ROW - 2);
    c.globalAlpha = 1;
    if (run.state === "failed" || run.state === "retrying") {
        c.fillStyle = themeValue(run.state === "failed" ? "fail" : "retry");
        c.fillRect(Math.max(from, to - 4), y, Math.min(4, wide), ROW - 2);
    }
    if (!isDim && wide > c.measureText(run.kind).width + 10) drawText(c, run.kind, from + 5, y + 10.5, "text");
}

/** One worker: its name, status and lanes. */
class WorkerRow {
    constructor(worker, log, view) {
        this.log = log;
        this.view = view;
        this.status = h("p", { class: "of" });
        this.canvas = h("canvas", { role: "img" });
        this.el = h(
            "div",
            { class: "worker" },
            h("div", null, h("p", { class: "name" }, ellipsize(worker.name)), this.status),
            h("div", null, this.canvas),
        );
        this.canvas.addEventListener("pointermove", (e) => this.point(e));
        this.canvas.addEventListener("pointerleave", hideTip);
        this.canvas.addEventListener("click", (e) => {
            const run = this.runAt(e);
            if (run) location.hash = `#/jobs/${run.id}`;
        });
        this.set(worker);
    }

    set(worker) {
        this.worker = worker;
        const isSick = Object.values(worker.disks ?? {}).some((disk) => disk.error),
            reserved = worker.reserved ? `, ${worker.reserved} only reserved` : "",
            busy = `${worker.busy} of ${worker.slots} busy${isSick ? ", disk fault" : reserved}`;
        this.status.classList.toggle("is-leaving", Boolean(worker.draining) || isSick);
        setText(
            this.status,
            worker.draining
                ? `${worker.drained ? "draining" : "stopping"}, ${worker.busy || "nothing"} to finish`
                : busy,
        );
        this.canvas.setAttribute("aria-label", `Jobs on ${worker.name} in the last minutes, ${busy}`);
    }

    lane(slot) {
        return this.log.lane(`${this.worker.id}-${slot}`);
    }

    draw() {
        const [c, width] = prepareCanvas(this.canvas, this.worker.slots * ROW - 2),
            at = scale(width);
        for (let slot = 0; slot < this.worker.slots; slot++) {
            c.fillStyle = themeValue("sunken");
            c.fillRect(0, slot * ROW, width, ROW - 2);
            for (const run of this.lane(slot)) drawRun(c, run, slot * ROW, at, width, this.view.focusKind);
        }
    }

    runAt(e) {
        const { x } = scale(this.canvas.clientWidth);
        return this.lane(Math.floor(e.offsetY / ROW)).find(
            (run) => x(run.start) <= e.offsetX + 1 && (!run.end || x(run.end) >= e.offsetX - 1),
        );
    }

    point(e) {
        const run = this.runAt(e);
        if (!run) return hideTip();
        showTip(
            e,
            h("div", { class: "row" }, kind(run.kind), h("b", null, duration(seconds(run.start, run.end || now())))),
            h("div", { class: "soft mono" }, shortId(run.id)),
            state(run.state),
        );
    }
}

/** Workers with the same kinds: the share of their slots that each kind has used since the view was opened. */
class Band {
    constructor(kinds, view) {
        this.kinds = kinds;
        this.view = view;
        this.seen = [];
        this.status = h("p", { class: "of" });
        this.canvas = h("canvas", { role: "img" });
        this.el = h(
            "div",
            { class: "worker" },
            h("div", null, h("p", { class: "name" }, kinds.join(", ")), this.status),
            h("div", null, this.canvas),
        );
    }

    set(workers) {
        const counts = {},
            slots = sum(workers.map((w) => w.slots)),
            busy = sum(workers.map((w) => w.busy));
        for (const worker of workers)
            for (const [job] of bySlot(worker).values())
                counts[job.kind] = (counts[job.kind] ?? 0) + 1 + (job.more_slots?.length ?? 0);
        this.seen = [...this.seen.filter(({ time }) => now() - time < PAST_S * 1000), { time: now(), counts, slots }];
        setText(this.status, `${plural(workers.length, "worker")}, ${number(busy)} of ${number(slots)} slots busy`);
        this.canvas.setAttribute("aria-label", this.status.textContent);
    }

    draw() {
        const [c, width, height] = prepareCanvas(this.canvas, 52),
            { x } = scale(width);
        c.fillStyle = themeValue("sunken");
        c.fillRect(0, 0, width, height);
        this.seen.forEach(({ time, counts, slots }, i) => {
            const from = Math.max(0, x(time)),
                to = i + 1 < this.seen.length ? x(this.seen[i + 1].time) : width;
            let y = height;
            for (const name of this.kinds) {
                const high = ((counts[name] ?? 0) / slots) * height;
                y -= high;
                c.globalAlpha = this.view.focusKind && this.view.focusKind !== name ? 0.1 : 0.62;
                c.fillStyle = kindColour(name);
                c.fillRect(from, y, to - from, high);
            }
        });
    }
}

function drawAxis(canvas) {
    const [c, width, height] = prepareCanvas(canvas, 28),
        { past, x } = scale(width),
        step = 30;
    for (let ago = past - step; ago > 0; ago -= step)
        drawText(c, `${duration(ago)} ago`, x(now() - ago * 1000), height - 9, "text-3", "center");
    drawText(c, "now", width, height - 9, "text", "right");
}

/* ---- who uses the fleet ---------------------------------------------------------------------------- */

/** A link to the running jobs of each sender, the one with the most first. */
const senders = (workers) =>
    [
        ...Map.groupBy(
            workers.flatMap((worker) => worker.jobs ?? []),
            (job) => job.sender,
        ),
    ]
        .filter(([name]) => name)
        .sort((a, b) => b[1].length - a[1].length)
        .map(([name, jobs]) =>
            h(
                "a",
                { href: `#/jobs?state=in-progress&sender=${encodeURIComponent(name)}` },
                h("b", null, name),
                ` ${plural(jobs.length, "job")}`,
            ),
        );

const LONGEST_COLUMNS = [
    ["Job", 0],
    ["Group", 150],
    ["Sender", 90],
    ["Worker", 160],
    ["Id", 90],
    ["For", 110, true],
];

/** The table of the jobs that have run longest. The event lacks their command lines, so each record is read once. */
class Longest {
    constructor() {
        this.jobs = [];
        this.records = new Map();
        this.rows = h("tbody");
        this.el = panel(
            "Running longest",
            null,
            h("div", { class: "list inert-rows" }, table(LONGEST_COLUMNS, this.rows)),
        );
        pollOnActivity(() => this.load());
    }

    set(workers) {
        this.jobs = workers
            .flatMap((w) => (w.jobs ?? []).map((job) => ({ ...job, host: w.name })))
            .sort((a, b) => a.since.localeCompare(b.since))
            .slice(0, 8);
        this.draw();
    }

    async load() {
        const records = new Map();
        for (const { id } of this.jobs.filter((job) => seconds(job.since) >= 1))
            records.set(id, this.records.get(id) ?? (await get(`/jobs?job=${id}`)).jobs[0] ?? {});
        await loadGroupNames([...records.values()]);
        this.records = records;
        this.draw();
    }

    draw() {
        const row = (job) =>
            h(
                "tr",
                null,
                h("td", { class: "keep w" }, jobLink(job)),
                h("td", { class: "clip keep s" }, groupLink(job)),
                h("td", { class: "clip keep k" }, senderLink(job)),
                h("td", { class: "clip soft" }, job.host),
                h("td", { class: "mono id", title: job.id }, shortId(job.id)),
                h("td", { class: "right keep t" }, duration(seconds(job.since))),
            );
        setChildren(
            this.rows,
            this.jobs.length
                ? this.jobs.map((job) => row({ ...this.records.get(job.id), ...job }))
                : h("tr", null, h("td", { colspan: LONGEST_COLUMNS.length, class: "keep soft" }, "Nothing runs.")),
        );
    }
}

/* ---- the view -------------------------------------------------------------------------------------- */

class Running {
    constructor(main) {
        this.log = new RunLog();
        this.focusKind = null;
        this.rows = new Map();
        this.title = h("h1");
        this.summary = h("p");
        this.legend = h("div", { class: "legend" });
        this.axis = h("canvas", { "aria-hidden": "true" });
        this.note = h("span");
        this.lanes = h("div");
        this.longest = new Longest();
        this.senders = h("div", { class: "senders" });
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
            this.longest.el,
        ];
        main.append(
            h(
                "div",
                { class: "head" },
                h("div", null, this.title, this.summary),
                h("div", { class: "actions" }, h("a", { class: "button", href: "#/workers" }, "Workers")),
            ),
            this.notices,
            this.senders,
            this.box,
        );
        autoDraw(this.axis, () => this.draw());
        on("workers", ({ workers }) => this.set(withNames(workers)));
        on("status", ({ health, pools }) => setChildren(this.notices, noWorkerNotices(health, pools)));
        pollOnActivity(() => this.loadEnded(), 4500);
        this.animate();
    }

    /* Bands show no single jobs, so they need no records. */
    async loadEnded() {
        if (!this.usesBands) await this.log.loadEnded(this.hasLoaded ? 50 : 300);
        this.hasLoaded = true;
    }

    set(workers) {
        this.usesBands = workers.length > WORKERS_MAX;
        const slots = sum(workers.map((w) => w.slots)),
            busy = sum(workers.map((w) => w.busy));
        setText(
            this.title,
            workers.length ? `${number(busy)} of ${plural(slots, "slot")} busy` : "No worker is running",
        );
        setText(
            this.summary,
            this.usesBands ? BANDS_NOTE : workers.length ? "A lane for each slot, a bar for each job." : "",
        );
        setChildren(this.senders, senders(workers));
        if (!workers.length) {
            this.box.replaceChildren(noWorker());
            return;
        }
        if (!this.legend.isConnected) this.box.replaceChildren(...this.full);
        this.setRows(workers);
        this.setLegend(workers);
        this.longest.set(workers);
        setText(this.note, plural(workers.length, "worker"));
        this.draw();
        this.log.resolveEnds();
    }

    /* Existing rows are reused, so that a row under the pointer is not replaced. */
    setRows(workers) {
        const { usesBands } = this,
            wanted = new Map();
        const alone = workers.filter((w) => !usesBands || w.draining).slice(0, WORKERS_MAX);
        this.log.update(alone);
        if (usesBands)
            for (const [name, like] of Map.groupBy(workers, (w) => [...w.kinds].sort().join(" ")))
                wanted.set(name, [like, () => new Band(like[0].kinds, this)]);
        for (const worker of alone) wanted.set(worker.id, [worker, () => new WorkerRow(worker, this.log, this)]);
        const rows = new Map([...wanted].map(([name, [, make]]) => [name, this.rows.get(name) ?? make()]));
        for (const [name, [what]] of wanted) rows.get(name).set(what);
        if ([...rows.keys()].join() !== [...this.rows.keys()].join())
            this.lanes.replaceChildren(...[...rows.values()].map((r) => r.el));
        this.rows = rows;
    }

    setLegend(workers) {
        const kinds = [...new Set(workers.flatMap((w) => w.kinds))].sort();
        setChildren(
            this.legend,
            kinds.map((name) =>
                h(
                    "button",
                    {
                        class: "link",
                        "aria-pressed": String(this.focusKind === name),
                        "aria-label": `Only ${name}`,
                        onclick: () => {
                            this.focusKind = this.focusKind === name ? null : name;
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

    draw() {
        if (!this.axis.clientWidth) return;
        drawAxis(this.axis);
        for (const row of this.rows.values()) row.draw();
    }

    /* Scrolls the lanes smoothly. With reduced motion they move only on each event, once a second. */
    animate(last = 0) {
        requestAnimationFrame((time) => {
            const isDue = time - last > 50 && !reducedMotion.matches && this.axis.isConnected;
            if (isDue) this.draw();
            if (this.box.isConnected) this.animate(isDue ? time : last);
        });
    }
}

export const running = (main) => {
    new Running(main);
};

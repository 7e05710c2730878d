/* SPDX-License-Identifier: Apache-2.0 */
/* overview.js - the start view: the fleet's health, backlog, workers and rates. */
import { curl, pause, resume } from "./actions.js";
import { get } from "./api.js";
import { autoDraw } from "./canvas.js";
import { deadCount, failingHosts, failureCounts, failureNotices, healthNotices, hostNotices } from "./health.js";
import { poll, pollOnActivity, on } from "./live.js";
import { choice, code, colour, h, icon, kind, notice, panel, setChildren, setText } from "./dom.js";
import { drawSparkline, drawHistory, prepareHistory, rate } from "./charts.js";
import { poolTable } from "./pools.js";
import { mayOperate, maySeeAll } from "./roles.js";
import { fetchHistograms, quantile } from "./histograms.js";
import { bytes, capitalize, timeOfDay, plural, number, duration } from "./format.js";

/* ---- the headline -------------------------------------------------------------------------- */

function sentence(stats, ready) {
    const waiting = stats.jobs.pending,
        isRunning = stats.jobs["in-progress"] > 0,
        busy = Math.max(stats.workers.busy, isRunning ? 1 : 0); /* workers report only once a second */
    if (!ready.ready || ready.refusal) return "No new job is accepted.";
    if (ready.accepts_by === "outbox") return "RabbitMQ is away. Jobs are accepted and wait.";
    if (!stats.workers.count)
        return waiting ? `${plural(waiting, "job")} waiting, and no worker is running.` : "No worker is running.";
    if (!waiting && !busy) return "Nothing is waiting, nothing is running.";
    return `${waiting ? plural(waiting, "job") : "No jobs"} waiting, ${plural(busy, "worker")} busy.`;
}

function detail(stats, ready) {
    const oldest = Math.max(...Object.values(stats.queues).map((q) => q.oldest_seconds));
    const outbox = `${plural(stats.outbox.count, "job")} (${bytes(stats.outbox.bytes)}) ${stats.outbox.count === 1 ? "is" : "are"} kept in Redis`;
    if (!ready.ready) return `${capitalize(ready.detail)}.`;
    if (ready.refusal) return "Running jobs go on, and results can be read.";
    if (ready.accepts_by === "outbox") return `${outbox} and will be sent when RabbitMQ is back. Running jobs go on.`;
    return `${oldest >= 1 ? `The oldest has waited ${duration(oldest)}. ` : ""}RabbitMQ and Redis are healthy.`;
}

/** For a key that lists only its own jobs: returns a paragraph that says how many of the fleet's are its own. */
function ownShare() {
    const line = h("p");
    const load = async () => {
        const { states, complete } = await get("/jobs/counts?state=pending"),
            own = states.pending ? `${complete ? "" : "at least "}${plural(states.pending, "job")}` : "no job";
        setText(line, `These numbers count the jobs of all senders. You have ${own} waiting.`);
    };
    pollOnActivity(load, 4500, 50); /* counting may scan every job */
    return line;
}

/* ---- history ------------------------------------------------------------------------------------ */

const HOURS = { "15 min": 0.25, "1 h": 1, "6 h": 6, "24 h": 24 };
const FIRST_PERIOD = "1 h";
const isKnown = (value) => value !== null && value !== undefined;
const formatCount = (value) => (isKnown(value) ? number(Math.round(value)) : "–");

/** The chart of backlog and workers, next to the numbers for now or for the time under the cursor. */
class HistoryChart {
    /** onPeriod: called with the name of the period that the user has chosen. */
    constructor(onPeriod) {
        this.hours = HOURS[FIRST_PERIOD];
        this.canvas = h("canvas", { tabindex: 0, role: "img", "aria-label": "Backlog and workers, not loaded yet" });
        this.readout = h("p", { class: "sr-only", "aria-live": "polite" });
        this.numbers = h("div", { class: "now" });
        this.redraw = autoDraw(this.canvas, () => this.draw());
        const hours = choice(
            Object.keys(HOURS),
            FIRST_PERIOD,
            (name) => {
                this.hours = HOURS[name];
                this.at = undefined;
                this.load();
                onPeriod(name);
            },
            "Time",
        );
        this.el = h(
            "section",
            { class: "panel", "aria-label": "Backlog and workers" },
            h("header", null, h("h2", null, "Backlog and workers"), h("span", { class: "push" }, hours)),
            h("div", { class: "scaling" }, h("figure", null, this.canvas, this.readout), this.numbers),
        );
        this.canvas.addEventListener("pointermove", (e) => this.move(this.find(e.offsetX)));
        this.canvas.addEventListener("pointerleave", () => this.move(undefined));
        this.canvas.addEventListener("keydown", (e) => this.onKey(e));
    }

    async load() {
        const { hours } = this,
            found = prepareHistory(await get(`/history?hours=${Math.ceil(hours)}`, 5000), hours);
        if (hours === this.hours) this.data = found;
        this.redraw();
    }

    set(stats) {
        this.stats = stats;
        this.update();
    }

    move(at) {
        this.at = at === undefined || at >= this.data.time.length - 2 ? undefined : at;
        this.draw();
    }

    onKey(e) {
        const last = this.data.time.length - 1,
            by = { ArrowLeft: -6, ArrowRight: 6, Home: -last, End: last }[e.key];
        if (!by) return;
        e.preventDefault();
        this.move(Math.max(0, (this.at ?? last) + by));
        this.readout.textContent = this.canvas.getAttribute("aria-label");
    }

    draw() {
        if (!this.data) return;
        this.find = drawHistory(this.canvas, this.data, this.at);
        this.update();
    }

    /* Returns the numbers at the cursor, or the current ones. */
    moment() {
        const { data, at, stats } = this;
        if (at !== undefined)
            return {
                when: `at ${timeOfDay(data.time[at], false)}`,
                kinds: data.kinds.map(([name, values]) => [name, values[at]]),
                waiting: data.waiting[at],
                busy: data.busy[at],
                slots: data.slots[at],
                workers: data.workers[at],
            };
        return {
            when: "now",
            kinds: Object.entries(stats.queues).map(([name, q]) => [name, q.pending]),
            waiting: stats.jobs.pending,
            busy: stats.workers.busy_slots,
            slots: stats.workers.slots,
            workers: stats.workers.count,
        };
    }

    update() {
        if (!this.stats) return;
        const m = this.moment(),
            link = maySeeAll() && this.at === undefined ? "a" : "span"; /* else the list would have other jobs */
        this.canvas.setAttribute(
            "aria-label",
            `${capitalize(m.when)}: ${formatCount(m.waiting)} jobs waiting, ${formatCount(m.busy)} of ${formatCount(m.slots)} slots busy, ${formatCount(m.workers)} workers. Arrow keys move through time.`,
        );
        setChildren(
            this.numbers,
            h(
                "div",
                null,
                h("h3", null, `Waiting ${m.when}`),
                h(link, { class: "big", href: "#/jobs?state=pending" }, formatCount(m.waiting)),
                h(
                    "ul",
                    null,
                    [...m.kinds]
                        .reverse()
                        .map(([name, n]) =>
                            h(
                                "li",
                                null,
                                h(
                                    link,
                                    { href: `#/jobs?state=pending&kind=${name}` },
                                    kind(name),
                                    h("b", null, formatCount(n)),
                                ),
                            ),
                        ),
                ),
            ),
            h(
                "div",
                null,
                h("h3", null, `Busy slots ${m.when}`),
                h(
                    link,
                    { class: "big", href: "#/running" },
                    formatCount(m.busy),
                    h("small", null, ` of ${formatCount(m.slots)}`),
                ),
                h(
                    "ul",
                    null,
                    h("li", null, h(link, { href: "#/workers" }, "Workers", h("b", null, formatCount(m.workers)))),
                ),
            ),
        );
    }
}

/* ---- rates ---------------------------------------------------------------------------------------- */

const RATES = [
    ["accepted", "accent", ""],
    ["completed", "done", "?state=completed"],
    ["failed", "fail", "?state=failed"],
];

/* The rates stand side by side, so they have one unit. By the second, rare failures would round to 0. */
function perMinute(perSecond) {
    const value = perSecond * 60;
    return [value && value < 9.95 ? value.toFixed(1) : number(Math.round(value)), h("small", null, " a minute")];
}

function rates(chart) {
    const rows = RATES.map(([name, stroke, query]) => {
        const canvas = h("canvas", { "aria-hidden": "true" }),
            big = h("a", { class: "big", href: `#/jobs${query}` }, "–");
        const draw = autoDraw(canvas, () => chart.data && drawSparkline(canvas, chart.data[name], stroke));
        return {
            el: h("div", null, h("h3", null, capitalize(name)), big, canvas),
            update: () => {
                const found = rate(chart.data, name);
                setChildren(big, found === null ? "–" : perMinute(found));
                draw();
            },
        };
    });
    return {
        el: h(
            "section",
            { class: "panel rates", "aria-label": "Rates" },
            rows.map(({ el }) => el),
        ),
        update: () => rows.forEach((each) => each.update()),
    };
}

/* ---- kinds ------------------------------------------------------------------------------------------ */

/* A histogram gives only the upper bound of a quantile's bucket. */
const bound = (buckets, part) => {
    const found = quantile(buckets, part);
    if (found === undefined) return h("span", { class: "soft" }, "–");
    return found === Infinity ? `over ${duration(buckets.at(-2)[0])}` : duration(found);
};

/** A dot at 50 % and a line to 95 %, on one scale for all kinds: from 1 ms to a day, logarithmic. */
function quantileBar(buckets, stroke) {
    const at = (part) =>
        `${Math.max(0, Math.min(1, Math.log(quantile(buckets, part) * 1000) / Math.log(8.64e7))) * 100}%`;
    return (
        quantile(buckets, 1) !== undefined &&
        h("div", { class: "spread", "--from": at(0.5), "--to": at(0.95), "--c": stroke })
    );
}

const COLUMNS = [
    ["Kind", ""],
    ["Waiting", "right"],
    ["Running", "right"],
    ["Oldest", "right narrow-off"],
    ["Median wait", "right"],
    ["95th pct.", "right narrow-off"],
    ["", "drawn"],
    ["Median run", "right"],
    ["95th pct.", "right narrow-off"],
    ["", "drawn"],
    ["", "right"],
];

const pauseButton = (name, since) =>
    mayOperate() &&
    h(
        "button",
        {
            class: "button bare small",
            "aria-label": `${since ? "Resume" : "Pause"} ${name}`,
            onclick: () => (since ? resume(name) : pause(name)),
        },
        icon(since ? "resume" : "pause", 14),
        h("span", { class: "word" }, since ? "Resume" : "Pause"),
    );

/** A notice for each paused kind. */
const pauses = (queues) =>
    Object.entries(queues)
        .filter(([, queue]) => queue.paused)
        .map(([name, queue]) =>
            notice(
                "warn",
                "pause",
                `${capitalize(name)} is paused`,
                `since ${timeOfDay(queue.paused)}. ${plural(queue.pending, "job")} of it wait${queue.pending === 1 ? "s" : ""}.`,
                pauseButton(name, queue.paused),
            ),
        );

function row([name, queue], histograms) {
    const { wait, run } = histograms[name] ?? {},
        cells = [
            h("a", { href: `#/jobs?kind=${name}` }, kind(name)),
            number(queue.pending),
            number(queue.unacknowledged),
            queue.oldest_seconds >= 0.001 ? duration(queue.oldest_seconds) : h("span", { class: "soft" }, "none"),
            bound(wait, 0.5),
            bound(wait, 0.95),
            quantileBar(wait, "var(--wait)"),
            bound(run, 0.5),
            bound(run, 0.95),
            quantileBar(run, colour(name)),
            pauseButton(name, queue.paused),
        ];
    return h(
        "tr",
        null,
        cells.map((cell, i) => h("td", { class: COLUMNS[i][1] }, cell)),
    );
}

/** Returns the table of kinds, and setters for its queue numbers and its period. */
function kinds() {
    const rows = h("tbody"),
        names = COLUMNS.map(([name, className]) => h("th", { class: className }, name));
    let histograms = {},
        queues = {},
        period = FIRST_PERIOD;
    const draw = () =>
        setChildren(
            rows,
            Object.entries(queues).map((queue) => row(queue, histograms)),
        );
    const note = h("p");
    const reload = poll(async () => {
        const asked = period;
        histograms = await fetchHistograms(HOURS[asked]);
        setText(note, `Wait and run times of the last ${asked}, rounded up`);
        draw();
    }, 30000);
    const table = h("table", null, h("thead", null, h("tr", null, names)), rows);
    const el = h(
        "section",
        { class: "panel full kinds" },
        h("header", null, h("h2", null, "Kinds of jobs"), note),
        h("div", { class: "body" }, table),
    );
    return {
        el,
        setPeriod: (name) => {
            period = name;
            reload();
        },
        set: (found) => {
            queues = found;
            draw();
        },
    };
}

/* ---- the view ------------------------------------------------------------------------------------------ */

const firstJobPanel = () =>
    panel(
        "No job yet",
        null,
        h(
            "div",
            { class: "body first" },
            h("p", null, "Send the first one from a shell, or from this page."),
            code(curl('-d \'{"A":[[1,2],[3,4]],"B":[[5,6],[7,8]]}\'', "/matrix_multiplication")),
            h("div", { class: "buttons" }, h("a", { class: "button main", href: "#/try" }, "Try it")),
        ),
    );

/** Notices about failures and dead messages. */
function failureBox() {
    const box = h("div", { class: "notices" });
    poll(async () => {
        const [counts, dead, hosts] = await Promise.all([failureCounts(), deadCount(), failingHosts()]);
        setChildren(box, failureNotices(counts, dead), hostNotices(hosts));
    }, 30000);
    return box;
}

export function overview(main) {
    const title = h("h1"),
        summary = h("p"),
        notices = h("div", { class: "notices" }),
        start = h("div", { class: "notices", hidden: true }, firstJobPanel());
    const table = kinds(),
        showPools = poolTable(table.el),
        chart = new HistoryChart(table.setPeriod),
        speeds = rates(chart);
    main.append(
        h("div", { class: "head" }, h("div", null, title, summary, !maySeeAll() && ownShare())),
        notices,
        failureBox(),
        start,
        h("div", { class: "wide" }, chart.el, speeds.el, table.el),
    );
    on("status", (stats) => {
        const ready = stats.health;
        setText(title, sentence(stats, ready));
        setText(summary, detail(stats, ready));
        setChildren(notices, ...pauses(stats.queues), ...healthNotices(ready, stats.pools));
        start.hidden = stats.jobs.accepted > 0;
        table.set(stats.queues);
        showPools(stats.pools);
        chart.set(stats);
    });
    poll(async () => {
        await chart.load();
        speeds.update();
    }, 10000);
}

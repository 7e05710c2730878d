/* SPDX-License-Identifier: Apache-2.0 */
/* format.js - numbers, times and states as people read them. */

const NO_BREAK = "\u00a0";

/** What each state of a job is called here. */
export const STATES = {
    pending: "Waiting",
    "in-progress": "Running",
    retrying: "Retrying",
    completed: "Completed",
    failed: "Failed",
    cancelled: "Cancelled",
};

export const isOver = (state) => ["completed", "failed", "cancelled"].includes(state);

/** 12 345, with a narrow blank. */
export const number = (n) => String(n).replace(/\B(?=(\d{3})+$)/g, "\u202f");

export const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

/** 1 job, 2 jobs. */
export const many = (n, one, more = `${one}s`) => `${number(n)}${NO_BREAK}${n === 1 ? one : more}`;

export const capital = (word) => word.charAt(0).toUpperCase() + word.slice(1);

/** "a, b and c" */
export const list = (words) => words.join(", ").replace(/, ([^,]*)$/, " and $1");

/** Three digits are enough for a person: 840 ms, 8.4 s, 72 s, 3 min 12 s, 2 h 5 min, 4 d. */
export function span(seconds) {
    const s = Math.max(0, seconds),
        whole = Math.round(s),
        minutes = Math.round(s / 60);
    if (s < 0.9995) return `${Math.round(s * 1000)}${NO_BREAK}ms`;
    if (s < 9.95) return `${s.toFixed(1)}${NO_BREAK}s`;
    if (s < 99.5) return `${whole}${NO_BREAK}s`;
    if (whole < 600) return pair(Math.floor(whole / 60), "min", whole % 60, "s");
    if (minutes < 60) return `${minutes}${NO_BREAK}min`;
    return minutes < 1440
        ? pair(Math.floor(minutes / 60), "h", minutes % 60, "min")
        : `${Math.round(s / 86400)}${NO_BREAK}d`;
}

const pair = (a, unit, b, small) => `${a}${NO_BREAK}${unit}${b ? `${NO_BREAK}${b}${NO_BREAK}${small}` : ""}`;

/** 512 B, 1.5 KiB, 30 MiB */
export function bytes(n) {
    const units = ["B", "KiB", "MiB", "GiB", "TiB"];
    let at = 0;
    for (; n >= 1000 && at < units.length - 1; at++) n /= 1024;
    return `${at && n < 10 ? n.toFixed(1) : Math.round(n)}${NO_BREAK}${units[at]}`;
}

/** The time of day of a date or its text; with the day, where that is not today. A job that did not come through a
 * gateway may lack the time at which it was sent. */
export function clock(time, hasSeconds = true) {
    if (!time) return "–";
    const date = new Date(time),
        isToday = date.toDateString() === new Date().toDateString();
    const day = isToday ? "" : `${date.toLocaleDateString("en-GB", { day: "numeric", month: "short" })}, `;
    return (
        day +
        date.toLocaleTimeString("en-GB", {
            hour: "2-digit",
            minute: "2-digit",
            second: hasSeconds && isToday ? "2-digit" : undefined,
        })
    );
}

/* ---- the time of the fleet: a browser's clock may be wrong ------------------------------ */

let ahead = 0;
export const now = () => Date.now() + ahead;

/** date: the header of an answer, in whole seconds; smaller differences are none. */
export function hear(date) {
    const found = Date.parse(date) + 500 - Date.now();
    ahead = Math.abs(found) > 2000 ? found : 0;
}

export const seconds = (from, to = now()) => (new Date(to).getTime() - new Date(from).getTime()) / 1000;
export const ago = (time) => `${span(seconds(time))} ago`;

/** The host in "mill-01-4711-1766452800000-0": host, process, start and slot. */
export const host = (worker) => worker.replace(/(-\d+){3}$/, "");

/** Gives each worker a name: its host, and its process where others share that. Sorted by it. */
export function named(workers) {
    const onHost = new Map();
    for (const { host: name } of workers) onHost.set(name, (onHost.get(name) ?? 0) + 1);
    return workers
        .map((worker) => ({ ...worker, name: worker.host + (onHost.get(worker.host) > 1 ? ` · ${worker.pid}` : "") }))
        .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** The parameters of a job: [[name, text], ..] */
export const parameters = ({ params = {} }) =>
    Object.entries(params).map(([name, value]) => [name, typeof value === "string" ? value : JSON.stringify(value)]);

/** Whether its sender has it wait for a time that is still to come. */
export const isDelayed = (job) => job.state === "pending" && job.wait_seconds === undefined && seconds(job.queued) < 0;

/** Ids begin with their time, so neighbours differ at the end. */
export const short = (id) => (id.length > 20 ? `…${id.slice(-8)}` : id);

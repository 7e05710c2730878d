/* SPDX-License-Identifier: Apache-2.0 */
/* format.js - formats numbers, times, states and names. */

const NO_BREAK = "\u00a0";

/** The label of each job state. */
export const STATES = {
    pending: "Waiting",
    "in-progress": "Running",
    retrying: "Retrying",
    completed: "Completed",
    failed: "Failed",
    cancelled: "Cancelled",
};

export const hasEnded = (state) => ["completed", "failed", "cancelled"].includes(state);

/** 12 345, with a narrow space. */
export const number = (n) => String(n).replace(/\B(?=(\d{3})+$)/g, "\u202f");

export const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

/** 1 job, 2 jobs. */
export const plural = (n, one, more = `${one}s`) => `${number(n)}${NO_BREAK}${n === 1 ? one : more}`;

export const capitalize = (word) => word.charAt(0).toUpperCase() + word.slice(1);

/** Describes the causes that differ from this one only in numbers. */
export const withOtherNumbers = (cause) => `${cause}, and the same with other numbers`;

/** "a, b and c" */
export const andList = (words) => words.join(", ").replace(/, ([^,]*)$/, " and $1");

/** About three digits: 840 ms, 8.4 s, 72 s, 3 min 12 s, 2 h 5 min, 4 d. */
export function duration(seconds) {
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

/** How long something is kept: 30 d, 36 h, 1 h 30 min. It never rounds up. */
export function period(seconds) {
    const minutes = Math.floor(seconds / 60);
    if (minutes < 60) return minutes ? pair(minutes, "min", seconds % 60, "s") : `${seconds}${NO_BREAK}s`;
    return minutes % 1440 ? pair(Math.floor(minutes / 60), "h", minutes % 60, "min") : `${minutes / 1440}${NO_BREAK}d`;
}

const pair = (a, unit, b, small) => `${a}${NO_BREAK}${unit}${b ? `${NO_BREAK}${b}${NO_BREAK}${small}` : ""}`;

/** 512 B, 1.5 KiB, 30 MiB */
export function bytes(n) {
    const units = ["B", "KiB", "MiB", "GiB", "TiB"];
    let at = 0;
    for (; n >= 1000 && at < units.length - 1; at++) n /= 1024;
    return `${at && n < 10 ? n.toFixed(1) : Math.round(n)}${NO_BREAK}${units[at]}`;
}

/** Formats a time, with the date unless that is today. A job that bypassed the gateway may have no submit time. */
export function timeOfDay(time, hasSeconds = true) {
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

/* ---- the gateway's time: the browser's clock may be wrong -------------------------------- */

let clockOffset = 0;
export const now = () => Date.now() + clockOffset;

/** date: a response's Date header. It has whole seconds, so an offset of up to 2 s is ignored. */
export function syncClock(date) {
    const offset = Date.parse(date) + 500 - Date.now();
    clockOffset = Math.abs(offset) > 2000 ? offset : 0;
}

export const seconds = (from, to = now()) => (new Date(to).getTime() - new Date(from).getTime()) / 1000;
export const ago = (time) => `${duration(seconds(time))} ago`;

/** Returns the host of "mill-01-4711-1766452800000-0" (host, pid, start time, slot). */
export const host = (worker) => worker.replace(/(-\d+){3}$/, "");

/** Names each worker by its host, plus its pid if the host has several, and sorts by that name. */
export function withNames(workers) {
    const onHost = new Map();
    for (const { host: name } of workers) onHost.set(name, (onHost.get(name) ?? 0) + 1);
    return workers
        .map((worker) => ({ ...worker, name: worker.host + (onHost.get(worker.host) > 1 ? ` · ${worker.pid}` : "") }))
        .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
}

/** The parameters of a job: [[name, text], ..] */
export const parameters = ({ params = {} }) =>
    Object.entries(params).map(([name, value]) => [name, typeof value === "string" ? value : JSON.stringify(value)]);

/** Whether the job has a start time in the future. */
export const isDelayed = (job) => job.state === "pending" && job.wait_seconds === undefined && seconds(job.queued) < 0;

/** The end of a job's id tells it from others. */
export const shortId = (id) => (id.length > 20 ? `…${id.slice(-8)}` : id);

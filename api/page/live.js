/* SPDX-License-Identifier: Apache-2.0 */
/* live.js - what keeps a view up to date: events of the gateway, and calls that are repeated. A hidden tab does nothing.
 *
 * isFrame, where a function takes it: the task belongs to the frame and outlives the view. */
import { Problem } from "./api.js";
import { h, notice, renew } from "./dom.js";
import { subscribe } from "./stream.js";
import { clock } from "./format.js";

const CALM_MS = 10000; /* between two calls while no job moves: records also expire, and groups are made */
const THRIFT = 10; /* a gateway that takes long has much to do: a pause is so many times as long as the call */
const RETRY_MS = 3000;
const FRESH_MS = 3000; /* a new view begins with an event that is no older */

const tasks = new Set(),
    listeners = new Set(),
    latest = new Map();

/* ---- events ------------------------------------------------------------------------------ */

/** Calls f with the data of each event of this type: "status" or "workers". */
export function on(type, f, isFrame = false) {
    const known = latest.get(type);
    listeners.add({ type, f, isFrame });
    if (known && Date.now() - known.at < FRESH_MS) queueMicrotask(() => f(known.data));
    queueMicrotask(resubscribe);
}

const resubscribe = () => subscribe([...new Set([...listeners].map(({ type }) => type))].sort(), onEvent);

function onEvent(type, data) {
    if (type === "trouble" && data.status === 401) return document.dispatchEvent(new Event("signed-out"));
    if (type === "trouble") return note("stream", new Problem(data));
    if (type === "status" && !data.jobs)
        return note("stream", new Problem({ detail: `${data.health.detail}, so no new job is accepted.` }));
    if (type === "status") onStatus(data.jobs, latest.get(type)?.data.jobs);
    latest.set(type, { data, at: Date.now() });
    for (const listener of listeners) if (listener.type === type) queueMicrotask(() => listener.f(data));
}

function onStatus(jobs, before) {
    const hasMoved = jobs["in-progress"] > 0 || Object.keys(jobs).some((name) => jobs[name] !== before?.[name]);
    note("stream", null);
    for (const task of tasks) {
        task.isStale ||= hasMoved;
        if (task.followsJobs && task.isStale && !task.isRunning && performance.now() >= task.earliest) run(task);
    }
}

/* ---- calls ------------------------------------------------------------------------------- */

function begin(task) {
    tasks.add(task);
    run(task);
    return () => run(task);
}

/** Runs f now, and then each time `every` ms after it ended, until it returns true. Returns a function that runs it at
 * once, for after an act. */
export const live = (f, every = 2000, isFrame = false) => begin({ f, every, isFrame, thrift: THRIFT });

/** The same for what shows jobs: f runs when an event says that jobs have moved or are running, `every` ms apart at
 * least, and `thrift` times as long as it took. */
export const onMove = (f, every = 1500, thrift = THRIFT) => begin({ f, every, thrift, followsJobs: true });

async function run(task) {
    task.isOwed = task.isRunning;
    if (document.hidden || task.isRunning || !tasks.has(task)) return;
    const begun = performance.now();
    let problem = null;
    clearTimeout(task.timer);
    task.isRunning = true;
    task.isStale = false;
    try {
        if ((await task.f()) === true) tasks.delete(task);
    } catch (error) {
        if (error instanceof Problem) problem = error;
        else reportError(error); /* a fault of this page */
    }
    task.isRunning = false;
    note(task, tasks.has(task) && problem);
    const pause = Math.max(task.every, (performance.now() - begun) * task.thrift),
        usual = Math.max(pause, task.followsJobs ? CALM_MS : 0);
    task.earliest = performance.now() + pause;
    task.timer = setTimeout(run, task.isOwed ? 0 : problem ? RETRY_MS : usual, task);
}

/** A view has gone; isAll: the frame, too. */
export function rest(isAll = false) {
    for (const set of [tasks, listeners])
        for (const each of set)
            if (isAll || !each.isFrame) {
                set.delete(each);
                note(each, null);
            }
    queueMicrotask(resubscribe);
}

document.addEventListener("visibilitychange", () => tasks.forEach(run));

/* ---- what cannot be had ------------------------------------------------------------------ */

export const outage = h("div", { class: "outage", role: "status" });
const problems = new Map();
let since = 0;

/** Whether a task, or the stream, has a problem now. What is shown stays, with the time since which it is old. */
function note(whose, problem) {
    if (problem) problems.set(whose, problem);
    else problems.delete(whose);
    const first = problems.get("stream") ?? problems.values().next().value,
        isRefusal = first?.status >= 400 && first.status < 500;
    since = first ? since || Date.now() : 0;
    const more = isRefusal ? "" : `What you see is from ${clock(since)}. This page keeps trying.`,
        fresh = first && notice("bad", "warn", first.message, more);
    if (outage.textContent !== (fresh?.textContent ?? "")) renew(outage, fresh);
}

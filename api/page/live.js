/* SPDX-License-Identifier: Apache-2.0 */
/* live.js - keeps views up to date, by the gateway's events and by polling. A hidden tab does nothing.
 *
 * The parameter isFrame marks a task or listener that outlives the current view. */
import { Problem } from "./api.js";
import { h, notice, setChildren } from "./dom.js";
import { subscribe } from "./stream.js";
import { timeOfDay } from "./format.js";

const IDLE_MS = 10000; /* poll interval while no job is active: records still expire, and groups are created */
const PAUSE_FACTOR = 10; /* a pause lasts at least this many times as long as the call, to spare a busy gateway */
const RETRY_MS = 3000;
const FRESH_MS = 3000; /* a new listener gets the last event if it is younger than this */

const tasks = new Set(),
    listeners = new Set(),
    latest = new Map();

/* ---- events ------------------------------------------------------------------------------ */

/** Calls f with the data of each event of this type: "status", "workers" or "scaling". */
export function on(type, f, isFrame = false) {
    const known = latest.get(type);
    listeners.add({ type, f, isFrame });
    if (known && Date.now() - known.at < FRESH_MS) queueMicrotask(() => f(known.data));
    queueMicrotask(resubscribe);
}

const resubscribe = () => subscribe([...new Set([...listeners].map(({ type }) => type))].sort(), onEvent);

function onEvent(type, data) {
    if (type === "trouble" && data.status === 401) return document.dispatchEvent(new Event("signed-out"));
    if (type === "trouble") return setProblem("stream", new Problem(data));
    if (type === "status" && !data.jobs)
        return setProblem("stream", new Problem({ detail: `${data.health.detail}, so no new job is accepted.` }));
    if (type === "status") onStatus(data.jobs, latest.get(type)?.data.jobs);
    latest.set(type, { data, at: Date.now() });
    for (const listener of listeners) if (listener.type === type) queueMicrotask(() => listener.f(data));
}

function onStatus(jobs, before) {
    const isActive = jobs["in-progress"] > 0 || Object.keys(jobs).some((name) => jobs[name] !== before?.[name]);
    setProblem("stream", null);
    for (const task of tasks) {
        task.isStale ||= isActive;
        if (task.followsJobs && task.isStale && !task.isRunning && performance.now() >= task.earliest) run(task);
    }
}

/* ---- polling ----------------------------------------------------------------------------- */

function startTask(task) {
    tasks.add(task);
    run(task);
    return () => run(task);
}

/** Runs f now, and again `every` ms after each run, until it returns true. Returns a function that runs f at once. */
export const poll = (f, every = 2000, isFrame = false) => startTask({ f, every, isFrame, pauseFactor: PAUSE_FACTOR });

/** Like poll, for views of jobs: f runs when an event shows activity, at least `every` ms apart, or after IDLE_MS. */
export const pollOnActivity = (f, every = 1500, pauseFactor = PAUSE_FACTOR) =>
    startTask({ f, every, pauseFactor, followsJobs: true });

async function run(task) {
    task.runsAgain = task.isRunning;
    if (document.hidden || task.isRunning || !tasks.has(task)) return;
    const started = performance.now();
    let problem = null;
    clearTimeout(task.timer);
    task.isRunning = true;
    task.isStale = false;
    try {
        if ((await task.f()) === true) tasks.delete(task);
    } catch (error) {
        if (error instanceof Problem) problem = error;
        else reportError(error); /* a bug in this page */
    }
    task.isRunning = false;
    setProblem(task, tasks.has(task) && problem);
    const pause = Math.max(task.every, (performance.now() - started) * task.pauseFactor),
        usual = Math.max(pause, task.followsJobs ? IDLE_MS : 0);
    task.earliest = performance.now() + pause;
    task.timer = setTimeout(run, task.runsAgain ? 0 : problem ? RETRY_MS : usual, task);
}

/** Stops the current view's tasks and listeners; with isAll also the frame's. */
export function stopTasks(isAll = false) {
    for (const set of [tasks, listeners])
        for (const each of set)
            if (isAll || !each.isFrame) {
                set.delete(each);
                setProblem(each, null);
            }
    queueMicrotask(resubscribe);
}

document.addEventListener("visibilitychange", () => tasks.forEach(run));

/* ---- the outage notice -------------------------------------------------------------------- */

export const outage = h("div", { class: "outage", role: "status" });
const problems = new Map();
let since = 0;

/** Sets or clears the problem of a task or the stream. The view keeps its data, and a notice says how old that is. */
function setProblem(source, problem) {
    if (problem) problems.set(source, problem);
    else problems.delete(source);
    const first = problems.get("stream") ?? problems.values().next().value,
        isRefusal = first?.status >= 400 && first.status < 500;
    since = first ? since || Date.now() : 0;
    const more = isRefusal ? "" : `What you see is from ${timeOfDay(since)}. This page keeps trying.`,
        fresh = first && notice("bad", "warn", first.message, more);
    if (outage.textContent !== (fresh?.textContent ?? "")) setChildren(outage, fresh);
}

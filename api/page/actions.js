/* SPDX-License-Identifier: Apache-2.0 */
/* actions.js - what can be done with jobs, messages and groups. Each act asks first, and shows the same as a line for a
 * shell. */
import { call, json, urlOf } from "./api.js";
import { confirm, toast } from "./dom.js";
import { mayChange } from "./roles.js";
import { capital, many } from "./format.js";

/** The key of a shell that has one, where this gateway asks for one. */
const key = { isNeeded: false };
export const needKey = () => {
    key.isNeeded = true;
};

/** A line for a shell that does what this page does. */
export const curl = (words, path) =>
    `curl ${key.isNeeded ? '-H "Authorization: Bearer $MILLRACE_API_KEY" ' : ""}${words}${words && " "}'${urlOf(path)}'`;

/* path and method of the call; what is asked, and what was done */
const VERBS = {
    retry: {
        method: "POST",
        path: (id) => `/jobs/${id}/retry`,
        word: "Retry",
        keep: "Leave it",
        keepAll: "Leave them",
        text: "The job runs again with its original input.",
        textAll: "They run again with their original inputs.",
        done: "waiting again",
    },
    cancel: {
        method: "DELETE",
        path: (id) => `/jobs/${id}`,
        word: "Cancel",
        keep: "Keep it",
        keepAll: "Keep them",
        isDanger: true,
        text: "If it runs, it is stopped, and what it has computed is lost.",
        textAll: "Those that run are stopped, and what they have computed is lost.",
        done: "cancelled",
    },
    forget: {
        method: "DELETE",
        path: (id) => `/jobs/${id}/result`,
        word: "Remove the result of",
        keep: "Keep it",
        keepAll: "Keep them",
        isDanger: true,
        text: "The result is deleted for good. The record of the job stays.",
        textAll: "The results are deleted for good. The records of the jobs stay.",
        done: "without a result",
    },
};

/** What may be done with a job in this state. */
export const verbsOf = (state) =>
    (mayChange() &&
        {
            pending: ["cancel"],
            "in-progress": ["cancel"],
            retrying: ["cancel"],
            failed: ["retry"],
            completed: ["forget"],
        }[state]) ||
    [];
export const wordOf = (verb) => (verb === "forget" ? "Remove result" : VERBS[verb].word);

function line(verb, ids) {
    const { method, path } = VERBS[verb],
        words = `-X ${method}`;
    if (ids.length === 1) return curl(words, path(ids[0]));
    return `for id in ${ids.join(" ")}; do\n    ${curl(words, path("$id")).replace(/'(.*)'$/, '"$1"')}\ndone`;
}

/** Asks, acts on each of these jobs, and tells how it went. Resolves to whether anything was done. */
export async function act(verb, ids) {
    const v = VERBS[verb],
        isOne = ids.length === 1,
        what = isOne ? "this job" : many(ids.length, "job");
    const isWanted = await confirm({
        title: `${v.word} ${what}?`,
        text: isOne ? v.text : v.textAll,
        line: line(verb, ids),
        keep: isOne ? v.keep : v.keepAll,
        act: isOne ? wordOf(verb) : `${wordOf(verb)} (${ids.length})`,
        isDanger: v.isDanger,
    });
    if (!isWanted) return false;
    const refusals = [];
    for (const id of ids) await call(v.method, v.path(id)).catch((problem) => refusals.push(problem.message));
    const done = ids.length - refusals.length;
    if (done) toast(isOne ? `The job is ${v.done}.` : `${many(done, "job")} ${done === 1 ? "is" : "are"} ${v.done}.`);
    if (refusals.length)
        toast(isOne ? refusals[0] : `${many(refusals.length, "job")} refused it. The first: ${refusals[0]}`, true);
    return done > 0;
}

/* The same done with all jobs that fit: method and path of the call, what is asked, and what was done. */
const ALL = {
    retry: { method: "POST", path: "/jobs/retry", word: "Retry", text: VERBS.retry.textAll, done: "waiting again" },
    cancel: {
        method: "DELETE",
        path: "/jobs",
        word: "Cancel",
        text: VERBS.cancel.textAll,
        done: "cancelled",
        isDanger: true,
    },
    forget: {
        method: "POST",
        path: "/jobs/forget",
        word: "Delete",
        text: "Their records and results are deleted for good.",
        done: "deleted",
        isDanger: true,
    },
};

/** What can be done with all jobs in this state, or in any. */
export const verbsOfAll = (state) =>
    mayChange()
        ? ({
              "": ["cancel", "retry", "forget"],
              failed: ["retry", "forget"],
              completed: ["forget"],
              cancelled: ["forget"],
          }[state] ?? ["cancel"])
        : [];
export const wordOfAll = (verb) => ALL[verb].word;

/* What takes longer than an answer may, the gateways go on with. */
async function finish(begun) {
    let found = begun;
    while (found.state === "running") {
        await new Promise((resolve) => setTimeout(resolve, 1000));
        found = await json("GET", `/acts/${found.id}`);
    }
    return found;
}

/** The same conditions, without the jobs that are accepted from now on: whoever says yes has not seen those counted. */
async function untilNow(query) {
    const { jobs } = await json("GET", `/jobs?${query}&limit=1`),
        fixed = new URLSearchParams(query);
    if (!jobs.length) return null;
    if (jobs[0].created && !fixed.has("before"))
        fixed.set("before", new Date(Date.parse(jobs[0].created) + 1).toISOString());
    return fixed.toString().replaceAll("%3A", ":");
}

/** Counts the jobs that fit, asks, and acts on them. query: their conditions. Resolves to whether anything was done. */
export async function actOnAll(verb, query) {
    const { method, path, word, text, done, isDanger } = ALL[verb];
    try {
        const fixed = await untilNow(query),
            all = `${path}?${fixed}`,
            jobs = fixed && (await finish(await json(method, `${all}&dry_run=1`))).jobs;
        if (!jobs) {
            toast("No job fits for that.");
            return false;
        }
        const question = { title: `${word} ${many(jobs, "job")}?`, text, line: curl(`-X ${method}`, all) };
        if (!(await confirm({ ...question, keep: "Leave them", act: `${word} ${jobs}`, isDanger }))) return false;
        const found = await finish(await json(method, all));
        toast(`${many(found.jobs, "job")} ${found.jobs === 1 ? "is" : "are"} ${done}.`);
        if (found.refused) toast(`${many(found.refused, "job")} could not: the input is no longer kept.`, true);
        return true;
    } catch (problem) {
        toast(problem.message, true);
        return false;
    }
}

/** Pauses a kind, which is asked for first, or resumes it. */
export const pause = (kind) =>
    once({
        method: "POST",
        path: `/kinds/${kind}/pause`,
        title: `Pause ${kind}?`,
        text: `No ${kind} job starts until somebody resumes it, also after a restart. Those that run will end, and new ones are accepted.`,
        keep: "Let it run",
        act: `Pause ${kind}`,
        done: `${capital(kind)} is paused.`,
    });

export async function resume(kind) {
    try {
        await call("POST", `/kinds/${kind}/resume`);
        toast(`${capital(kind)} jobs start again.`);
    } catch (problem) {
        toast(problem.message, true);
    }
}

/** One call that is asked for first; done: what is told when it has succeeded.
 * @param {any} question of confirm(), with method, path and done */
export async function once({ method, path, done, ...question }) {
    if (!(await confirm({ ...question, line: curl(`-X ${method}`, path) }))) return false;
    try {
        await call(method, path);
        toast(done);
        return true;
    } catch (problem) {
        toast(problem.message, true);
        return false;
    }
}

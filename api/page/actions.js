/* SPDX-License-Identifier: Apache-2.0 */
/* actions.js - changes that a user can make. Most ask for confirmation and show the equivalent shell command. */
import { call, json, urlOf } from "./api.js";
import { confirm, toast } from "./dom.js";
import { mayChange } from "./roles.js";
import { capitalize, plural } from "./format.js";

/** Whether shell commands need an Authorization header. */
const key = { isNeeded: false };
export const needKey = () => {
    key.isNeeded = true;
};

/** Returns the curl command for a request. */
export const curl = (options, path) =>
    `curl ${key.isNeeded ? '-H "Authorization: Bearer $MILLRACE_API_KEY" ' : ""}${options}${options && " "}'${urlOf(path)}'`;

/* Actions on single jobs: the request, and the texts of the dialog and the toast. */
const VERBS = {
    retry: {
        method: "POST",
        path: (id) => `/jobs/${id}/retry`,
        label: "Retry",
        cancelLabel: "Leave it",
        cancelLabelAll: "Leave them",
        text: "The job runs again with its original input.",
        textAll: "They run again with their original inputs.",
        done: "waiting again",
    },
    cancel: {
        method: "DELETE",
        path: (id) => `/jobs/${id}`,
        label: "Cancel",
        cancelLabel: "Keep it",
        cancelLabelAll: "Keep them",
        isDanger: true,
        text: "If it runs, it is stopped, and what it has computed is lost.",
        textAll: "Running jobs are stopped, and what they have computed is lost.",
        done: "cancelled",
    },
    forget: {
        method: "DELETE",
        path: (id) => `/jobs/${id}/result`,
        label: "Remove the result of",
        cancelLabel: "Keep it",
        cancelLabelAll: "Keep them",
        isDanger: true,
        text: "The result is deleted for good. The record of the job stays.",
        textAll: "The results are deleted for good. The records of the jobs stay.",
        done: "without a result",
    },
};

/** Returns the actions that the user may apply to a job. */
export const verbsOf = (job) =>
    (mayChange() &&
        {
            pending: ["cancel"],
            "in-progress": ["cancel"],
            retrying: ["cancel"],
            failed: !job.replaced_by && ["retry"],
            completed: ["forget"],
        }[job.state]) ||
    [];
export const labelOf = (verb) => (verb === "forget" ? "Remove result" : VERBS[verb].label);

function shellCommand(verb, ids) {
    const { method, path } = VERBS[verb],
        options = `-X ${method}`;
    if (ids.length === 1) return curl(options, path(ids[0]));
    return `for id in ${ids.join(" ")}; do\n    ${curl(options, path("$id")).replace(/'(.*)'$/, '"$1"')}\ndone`;
}

/** Asks for confirmation, applies the action to each job, and shows the outcome. Resolves to whether any succeeded. */
export async function runAction(verb, ids) {
    const v = VERBS[verb],
        isOne = ids.length === 1,
        what = isOne ? "this job" : plural(ids.length, "job");
    const isConfirmed = await confirm({
        title: `${v.label} ${what}?`,
        text: isOne ? v.text : v.textAll,
        command: shellCommand(verb, ids),
        cancelLabel: isOne ? v.cancelLabel : v.cancelLabelAll,
        okLabel: isOne ? labelOf(verb) : `${labelOf(verb)} (${ids.length})`,
        isDanger: v.isDanger,
    });
    if (!isConfirmed) return false;
    const errors = [];
    for (const id of ids) await call(v.method, v.path(id)).catch((problem) => errors.push(problem.message));
    const done = ids.length - errors.length;
    if (done) toast(isOne ? `The job is ${v.done}.` : `${plural(done, "job")} ${done === 1 ? "is" : "are"} ${v.done}.`);
    if (errors.length)
        toast(
            isOne ? errors[0] : `${plural(errors.length, "job")} could not be changed. First error: ${errors[0]}`,
            true,
        );
    return done > 0;
}

/* Bulk operations on all jobs that match a filter. */
const BULK_VERBS = {
    retry: { method: "POST", path: "/jobs/retry", label: "Retry", text: VERBS.retry.textAll, done: "waiting again" },
    cancel: {
        method: "DELETE",
        path: "/jobs",
        label: "Cancel",
        text: VERBS.cancel.textAll,
        done: "cancelled",
        isDanger: true,
    },
    forget: {
        method: "POST",
        path: "/jobs/forget",
        label: "Delete",
        text: "Their records and results are deleted for good.",
        done: "deleted",
        isDanger: true,
    },
};

/** Returns the bulk operations that the user may apply to jobs in this state; "" is any state. */
export const bulkVerbsOf = (state) =>
    mayChange()
        ? ({
              "": ["cancel", "retry", "forget"],
              failed: ["retry", "forget"],
              completed: ["forget"],
              cancelled: ["forget"],
          }[state] ?? ["cancel"])
        : [];
export const bulkLabelOf = (verb) => BULK_VERBS[verb].label;

const SKIPPED = { retry: "the input is no longer kept", forget: "needed by other jobs" };

/* Polls a bulk operation until it has ended. */
async function awaitBulk(operation) {
    let found = operation;
    while (found.state === "running") {
        await new Promise((resolve) => setTimeout(resolve, 1000));
        found = await json("GET", `/acts/${found.id}`);
    }
    return found;
}

/** Limits the filter to jobs that exist now, so that the user confirms a count that cannot grow. null: none match. */
async function untilNow(query) {
    const { jobs } = await json("GET", `/jobs?${query}&limit=1`),
        fixed = new URLSearchParams(query);
    if (!jobs.length) return null;
    if (jobs[0].created && !fixed.has("before"))
        fixed.set("before", new Date(Date.parse(jobs[0].created) + 1).toISOString());
    return fixed.toString().replaceAll("%3A", ":");
}

/** Counts the matching jobs, asks for confirmation, and runs the operation. Resolves to whether it ran. */
export async function runBulkAction(verb, query) {
    const { method, path, label, text, done, isDanger } = BULK_VERBS[verb];
    try {
        const fixed = await untilNow(query),
            all = `${path}?${fixed}`,
            jobs = fixed && (await awaitBulk(await json(method, `${all}&dry_run=1`))).jobs;
        if (!jobs) {
            toast("This applies to none of the matching jobs.");
            return false;
        }
        const question = { title: `${label} ${plural(jobs, "job")}?`, text, command: curl(`-X ${method}`, all) };
        if (!(await confirm({ ...question, cancelLabel: "Leave them", okLabel: `${label} ${jobs}`, isDanger })))
            return false;
        const found = await awaitBulk(await json(method, all));
        toast(`${plural(found.jobs, "job")} ${found.jobs === 1 ? "is" : "are"} ${done}.`);
        if (found.refused) toast(`${plural(found.refused, "job")} skipped: ${SKIPPED[verb]}.`, true);
        return true;
    } catch (problem) {
        toast(problem.message, true);
        return false;
    }
}

export const pause = (kind) =>
    confirmAndCall({
        method: "POST",
        path: `/kinds/${kind}/pause`,
        title: `Pause ${kind}?`,
        text: `No ${kind} job starts until you resume it, even after a restart. Running jobs finish, and new ones are accepted.`,
        cancelLabel: "Let it run",
        okLabel: `Pause ${kind}`,
        done: `${capitalize(kind)} is paused.`,
    });

export const drain = (host) =>
    confirmAndCall({
        method: "POST",
        path: `/hosts/${encodeURIComponent(host.name)}/drain`,
        title: `Drain ${host.name}?`,
        text: [
            "Its workers take no new jobs, and exit when the running ones have ended.",
            host.isPod ? "Kubernetes then restarts them." : "Only someone on that host can start them again.",
        ].join(" "),
        cancelLabel: "Keep it",
        okLabel: "Drain host",
        isDanger: true,
        done: `${host.name} is draining.`,
    });

export async function resume(kind) {
    try {
        await call("POST", `/kinds/${kind}/resume`);
        toast(`${capitalize(kind)} jobs start again.`);
    } catch (problem) {
        toast(problem.message, true);
    }
}

/** Asks for confirmation, then sends one request. done: the toast after a success.
 * @param {any} question as for confirm(), with method, path and done */
export async function confirmAndCall({ method, path, done, ...question }) {
    if (!(await confirm({ ...question, command: curl(`-X ${method}`, path) }))) return false;
    try {
        await call(method, path);
        toast(done);
        return true;
    } catch (problem) {
        toast(problem.message, true);
        return false;
    }
}

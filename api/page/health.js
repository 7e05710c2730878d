/* SPDX-License-Identifier: Apache-2.0 */
/* health.js - notices about problems that need an operator, each with its remedy. */
import { get } from "./api.js";
import { h, notice } from "./dom.js";
import { maySeeAll } from "./roles.js";
import { andList, number, plural, withOtherNumbers } from "./format.js";

/** Returns the number of dead messages, or 0 if RabbitMQ is down. Reading them blocks replays meanwhile, so the result
 * is cached for about a minute. */
export const deadCount = async () =>
    maySeeAll()
        ? get("/dead?limit=1", 50000).then(
              ({ count }) => count,
              () => 0,
          )
        : 0;

const WARNINGS = {
    "store-evicts": ["Redis deletes jobs and results when it is full.", "Set maxmemory-policy noeviction."],
    "store-nearly-full": ["Redis is nearly full.", "Give it more memory, or remove results that nobody needs."],
    "store-full": ["Redis is full.", "Give it more memory, or remove results that nobody needs."],
};

/** A notice about kinds that have waiting jobs but no worker, or null. */
function kindNotice({ no_worker_for: all = [], no_worker_for_pools: pools = [] }) {
    const kinds = all.filter((name) => name !== "run" || !pools.includes("default")); /* that has its own notice */
    const [these, them] = kinds.length === 1 ? ["this kind", "it"] : ["these kinds", "them"];
    if (!kinds.length) return null;
    return notice(
        "bad",
        "warn",
        `No worker takes ${andList(kinds)}.`,
        `Jobs of ${these} wait. Start a worker that takes ${them}: with MILLRACE_KINDS=${kinds.join(",")}, or without that setting.`,
    );
}

/** A declared pool may be about to scale up from zero, so its notice is only a warning. */
const poolNotice = (name, isRemoved) =>
    notice(
        isRemoved ? "bad" : "warn",
        "warn",
        `The pool ${name} has jobs and no worker.`,
        isRemoved
            ? "Add it to MILLRACE_POOLS again and start a worker, or cancel its jobs."
            : `Unless an autoscaler starts one, run millrace join --pool ${name}.`,
        h("a", { class: "button small", href: `#/jobs?state=pending&pool=${name}` }, "See the jobs"),
    );

export const noWorkerNotices = (ready, pools) => [
    kindNotice(ready),
    ...(ready.no_worker_for_pools ?? []).map((name) => poolNotice(name, pools?.[name]?.removed)),
];

export const healthNotices = (ready, pools) => [
    ...noWorkerNotices(ready, pools),
    ...(ready.warnings ?? []).map((name) =>
        name === "store-unsafe"
            ? notice("bad", "warn", "Redis is not safe.", withCode(`${ready.refusal}.`))
            : notice("warn", "warn", ...(WARNINGS[name] ?? [name, ""])),
    ),
];

const UNMENDED = "state=failed&replaced=0";

/** Returns the counts of the failed jobs that nobody has replaced, and of the Python calls that raised. */
export const failureCounts = () => Promise.all([get(`/jobs/counts?${UNMENDED}`), get("/jobs/counts?raised=1")]);

function mainCause({ states, summary }) {
    const [top] = summary;
    if (!top) return "";
    const share = top.count === states.failed ? "" : `${number(top.count)} of them: `;
    return share + (top.similar ? withOtherNumbers(top.cause) : top.cause);
}

/** Notices about failed jobs, Python calls that raised, and dead messages. Takes what failureCounts returns. Each number
 * is that of the list which its link opens. */
export function failureNotices([failed, calls], deadMessages) {
    const link = (href, label) => h("a", { class: "button small", href }, label),
        atLeast = ({ complete }) => (complete ? "" : "At least "),
        { raised } = calls;
    return [
        failed.states.failed > 0 &&
            notice(
                "fail",
                "failed",
                `${atLeast(failed)}${plural(failed.states.failed, "job")} failed.`,
                mainCause(failed),
                link(`#/jobs?${UNMENDED}`, "Look at them"),
            ),
        raised > 0 &&
            notice(
                "fail",
                "failed",
                `${atLeast(calls)}${plural(raised, "Python call")} raised an exception.`,
                "Their jobs count as completed.",
                link("#/jobs?raised=1", "See the jobs"),
            ),
        deadMessages > 0 &&
            notice(
                "fail",
                "dead",
                `${plural(deadMessages, "message")} could not be read as a job.`,
                "",
                link("#/dead", "See why"),
            ),
    ];
}

/** Returns the nodes of a sentence of the gateway, which puts commands in backticks. */
export const withCode = (text) => text.split("`").map((part, i) => (i % 2 ? h("span", { class: "mono" }, part) : part));

const HOSTS_NAMED = 5;

/** Returns the hosts on which failures gather, among the jobs of a group or the newest of all. */
export const failingHosts = async (group = "") => (await get(`/jobs/failing-hosts?group=${group}`)).hosts;

export const hostNotices = (hosts) => [
    ...hosts.slice(0, HOSTS_NAMED).map(({ says, example }) => {
        const cut = says.indexOf(": ") + 1;
        return notice(
            "fail",
            "warn",
            says.slice(0, cut),
            withCode(says.slice(cut + 1)),
            h("a", { class: "button small", href: `#/jobs/${example}` }, "See a job"),
        );
    }),
    hosts.length > HOSTS_NAMED && notice("fail", "warn", `Failures gather on ${hosts.length} hosts in all.`, ""),
];

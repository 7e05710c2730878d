/* SPDX-License-Identifier: Apache-2.0 */
/* health.js - notices about problems that need an operator, each with its remedy. */
import { get } from "./api.js";
import { h, notice } from "./dom.js";
import { maySeeAll } from "./roles.js";
import { andList, plural } from "./format.js";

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
    "store-not-durable": ["Redis may lose jobs when it crashes.", "Switch its append-only file on: appendonly yes."],
    "store-nearly-full": ["Redis is nearly full.", "Give it more memory, or remove results that nobody needs."],
    "store-full": ["Redis is full.", "Give it more memory, or remove results that nobody needs."],
};

/** A notice about kinds that have waiting jobs but no worker, or null. */
export function noWorkerNotice({ no_worker_for: kinds = [] }) {
    const [these, them] = kinds.length === 1 ? ["this kind", "it"] : ["these kinds", "them"];
    if (!kinds.length) return null;
    return notice(
        "bad",
        "warn",
        `No worker takes ${andList(kinds)}.`,
        `Jobs of ${these} wait. Start a worker that takes ${them}: with MILLRACE_KINDS=${kinds.join(",")}, or without that setting.`,
    );
}

export const healthNotices = (ready) => [
    noWorkerNotice(ready),
    ...(ready.warnings ?? []).map((name) => notice("warn", "warn", ...(WARNINGS[name] ?? [name, ""]))),
];

/** Notices about failed jobs and dead messages. failed: [[kind, failures in the last hour], ..]. */
export function failureNotices(failed, deadMessages) {
    const kinds = failed.filter(([, n]) => n).sort((a, b) => b[1] - a[1]);
    const link = (href, label) => h("a", { class: "button small", href }, label);
    return [
        kinds.length > 0 &&
            notice(
                "fail",
                "failed",
                `${andList(kinds.map(([name, n]) => plural(n, `${name} job`)))} failed`,
                "in the last hour.",
                link(`#/jobs?state=failed${kinds.length === 1 ? `&kind=${kinds[0][0]}` : ""}`, "Look at them"),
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

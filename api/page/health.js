/* SPDX-License-Identifier: Apache-2.0 */
/* health.js - what needs somebody, each trouble with its remedy. */
import { get } from "./api.js";
import { h, notice } from "./dom.js";
import { maySeeAll } from "./roles.js";
import { list, many } from "./format.js";

/** How many messages are dead; 0 while RabbitMQ cannot say. Reading them keeps others from replaying one meanwhile, so
 * once a minute is enough. */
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

/** Kinds whose jobs wait in vain; null without any. */
export function missing({ no_worker_for: kinds = [] }) {
    const [these, them] = kinds.length === 1 ? ["this kind", "it"] : ["these kinds", "them"];
    if (!kinds.length) return null;
    return notice(
        "bad",
        "warn",
        `No worker takes ${list(kinds)}.`,
        `Jobs of ${these} wait. Start a worker that takes ${them}: with MILLRACE_KINDS=${kinds.join(",")}, or without that setting.`,
    );
}

export const troubles = (ready) => [
    missing(ready),
    ...(ready.warnings ?? []).map((name) => notice("warn", "warn", ...(WARNINGS[name] ?? [name, ""]))),
];

/** What has gone wrong with jobs. failed: [[kind, how many in the last hour], ..]; unread: dead messages. */
export function failures(failed, unread) {
    const kinds = failed.filter(([, n]) => n).sort((a, b) => b[1] - a[1]);
    const link = (href, word) => h("a", { class: "button small", href }, word);
    return [
        kinds.length > 0 &&
            notice(
                "fail",
                "failed",
                `${list(kinds.map(([name, n]) => many(n, `${name} job`)))} failed`,
                "in the last hour.",
                link(`#/jobs?state=failed${kinds.length === 1 ? `&kind=${kinds[0][0]}` : ""}`, "Look at them"),
            ),
        unread > 0 &&
            notice(
                "fail",
                "dead",
                `${many(unread, "message")} could not be read as a job.`,
                "",
                link("#/dead", "See why"),
            ),
    ];
}

/* SPDX-License-Identifier: Apache-2.0 */
/* job.js - where one job is, how it ended, and what came of it. */
import { act, curl, verbsOf, wordOf } from "./actions.js";
import { call, get } from "./api.js";
import { onMove } from "./live.js";
import { output } from "./output.js";
import { code, empty, h, head, kind, panel, record, renew, state, tell } from "./dom.js";
import { result } from "./result.js";
import {
    ago,
    bytes,
    capital,
    clock,
    host,
    isDelayed,
    isOver,
    many,
    parameters,
    seconds,
    short,
    span,
} from "./format.js";
import { tiles } from "./groups.js";

/** One sentence: where it is, or how it ended. */
function sentence(job, why) {
    if (why) return why.until ? `${why.says} It waits until ${clock(why.until)}.` : why.says;
    const ran = span(job.run_seconds ?? 0),
        waited = span(job.wait_seconds ?? 0),
        where = job.worker ? ` on ${host(job.worker)}` : ""; // of a product in tiles only those have workers
    switch (job.state) {
        case "pending":
            return `It has waited for ${waited}.`;
        case "in-progress":
            return `It has run for ${ran}${where}${job.progress ? ` and is ${Math.round(job.progress * 100)} % done` : ""}.`;
        case "retrying":
            return `Its last attempt did not end well. The next one begins at ${clock(job.next_attempt_at)}.`;
        case "completed":
            return `It ran for ${ran}, after it had waited for ${waited}.`;
        case "failed":
            return `It failed ${ago(job.finished)}.`;
        default:
            return `It was cancelled ${ago(job.finished)}.`;
    }
}

/** Waiting and running, as wide as they were long. */
function timeline(job) {
    const wait = job.wait_seconds ?? 0,
        run = job.run_seconds,
        all = wait + (run ?? 0) || 1;
    const part = (time) => Math.round((time / all) * 1000) + 1;
    const mark = (word, text) => h("div", null, h("span", { class: "soft" }, word), " ", text);
    return [
        h(
            "div",
            { class: "life", "aria-hidden": "true" },
            h("i", { class: "waited", "--share": part(wait) }),
            run !== undefined && h("i", { class: `ran is-${job.state}`, "--share": part(run) }),
        ),
        h(
            "div",
            { class: "marks" },
            mark("sent", clock(job.created)),
            isDelayed(job) ? mark("not before", clock(job.queued)) : mark("waited", span(wait)),
            run !== undefined && mark("ran", span(run)),
            job.resumed_from && mark("went on from", clock(job.resumed_from)),
            isOver(job.state) && mark("ended", clock(job.finished)),
        ),
    ];
}

function progress(job) {
    const percent = Math.round(job.progress * 100);
    if (job.state !== "in-progress" || !job.progress) return null;
    return h(
        "div",
        { class: "progress" },
        h(
            "div",
            { class: "bar", role: "progressbar", "aria-label": "Progress", "aria-valuenow": percent },
            h("i", { "--part": `${percent}%` }),
        ),
        `${percent} %`,
    );
}

/* Names of workers end with process, start and slot. */
function place(worker) {
    const [, pid, slot] = worker.match(/-(\d+)-\d+-(\d+)$/) ?? [];
    return slot === undefined ? worker : `${host(worker)}, process ${pid}, slot ${Number(slot) + 1}`;
}

const verified = (check) =>
    check &&
    (check.rounded ? "the numbers may be rounded" : check.method && `the product passed its check (${check.method})`);

function facts(job) {
    return record([
        ["Id", h("span", { class: "mono" }, job.id)],
        ["Kind", kind(job.kind)],
        ["Label", job.label && h("a", { href: `#/jobs?label=${encodeURIComponent(job.label)}` }, job.label)],
        ["Sent by", job.sender && h("a", { href: `#/jobs?sender=${encodeURIComponent(job.sender)}` }, job.sender)],
        ["Group", job.group && h("a", { href: `#/groups/${job.group}` }, short(job.group))],
        [
            "Tile of",
            job.parent && h("a", { href: `#/jobs/${job.parent}` }, `${short(job.parent)}, number ${job.member}`),
        ],
        ["Sent", job.created && `${clock(job.created)}, ${ago(job.created)}`],
        ["Waited", job.wait_seconds !== undefined && span(job.wait_seconds)],
        ["Ran", job.run_seconds !== undefined && span(job.run_seconds)],
        ["Deadline", job.deadline && `must start by ${clock(job.deadline)}`],
        ["Attempt", job.attempt || "none yet"],
        ["Errors", job.errors > 0 && `${job.errors}; ${job.max_attempts} at most`],
        ["Lost", job.losses > 0 && `${many(job.losses, "time")}; ${job.max_losses} at most`],
        ["Worker", job.worker && place(job.worker)],
        ["Result", job.result && `${bytes(job.result.size)}, ${job.result.content_type}`],
        ["Checked", verified(job.verified)],
    ]);
}

const line = (job) => {
    if (job.state === "failed") return curl("-X POST", `/jobs/${job.id}/retry`);
    return isOver(job.state) ? curl("", `/jobs/${job.id}/result`) : curl("", `/jobs/${job.id}?wait=50`);
};

/* ---- attempts ---------------------------------------------------------------------------- */

const ENDS = {
    completed: ["completed", "Completed"],
    error: ["failed", "The job failed"],
    "time-limit": ["failed", "Ended by its time limit"],
    memory: ["failed", "Ran out of memory"],
    crash: ["failed", "Its process crashed, or was killed"],
    "worker-lost": ["retrying", "Its worker was lost"],
    drain: ["retrying", "Handed back by a worker that stopped"],
    pause: ["retrying", "Will be continued"],
    cancel: ["cancelled", "Cancelled"],
};
const RUNS = [
    ["#"],
    ["How it ended"],
    ["Worker", "narrow-off"],
    ["Ran", "right"],
    ["CPU", "right narrow-off"],
    ["Memory", "right"],
];

function attemptRow(attempt) {
    const [sign, words] = ENDS[attempt.ended_by] ?? ["in-progress", attempt.ended_by ?? "Running"],
        status = attempt.signal ?? (attempt.exit_code === undefined ? "" : `exit code ${attempt.exit_code}`);
    const cells = [
        String(attempt.number),
        [
            state(sign, status ? `${words}, ${status}` : words),
            attempt.said && h("div", { class: "soft" }, "last said ", h("code", null, attempt.said)),
        ],
        host(attempt.worker),
        span(seconds(attempt.started, attempt.finished)),
        attempt.cpu_seconds !== undefined && span(attempt.cpu_seconds),
        attempt.peak_memory !== undefined && bytes(attempt.peak_memory),
    ];
    return h(
        "tr",
        null,
        cells.map((cell, i) => h("td", { class: RUNS[i][1] }, cell)),
    );
}

/** Nothing where the timeline says it all. */
function attempts({ attempts: all = [] }) {
    if (all.length < 2 && !all[0]?.error && all[0]?.cpu_seconds === undefined) return null;
    const names = RUNS.map(([name, look]) => h("th", { class: look }, name));
    return h(
        "table",
        { class: "attempts" },
        h("thead", null, h("tr", null, names)),
        h("tbody", null, all.map(attemptRow)),
    );
}

/** What cannot change while the job stays in its state is drawn once: a result that somebody reads keeps still. */
class Page {
    constructor(main, id) {
        this.main = main;
        this.id = id;
        this.drawn = "";
        this.tiles = null;
        this.title = h("h1");
        this.says = h("p");
        this.mark = h("span");
        this.acts = h("div", { class: "acts" });
        this.progress = h("div");
        this.life = h("div", { class: "body" });
        this.record = h("div", { class: "body" });
        this.left = h("div", { class: "stack" });
        this.again = onMove(() => this.load(), 700);
    }

    async load() {
        const job = await get(`/jobs/${this.id}`).catch((problem) => this.missing(problem));
        if (!job) return;
        const why =
            ["pending", "retrying"].includes(job.state) && (await get(`/jobs/${this.id}/why`, 1500).catch(() => null));
        if (!this.drawn) this.frame(job);
        tell(this.says, sentence(job, why));
        const stage = [job.state, job.finished, job.tiles?.total, job.result?.removed].join();
        if (stage === this.drawn && isOver(job.state)) return;
        renew(this.progress, progress(job));
        renew(this.life, timeline(job), attempts(job));
        renew(this.record, facts(job));
        if (stage === this.drawn) return;
        this.drawn = stage;
        this.draw(job);
    }

    frame(job) {
        this.title.textContent = `${capital(job.kind)} job ${short(job.id)}`;
        this.main.replaceChildren(
            h(
                "nav",
                { class: "crumbs", "aria-label": "Where" },
                h("a", { href: "#/jobs" }, "Jobs"),
                " / ",
                h("a", { href: `#/jobs?kind=${job.kind}` }, job.kind),
            ),
            h(
                "div",
                { class: "head" },
                h("div", null, this.title, h("div", { class: "says" }, this.mark, this.says)),
                this.acts,
            ),
            this.progress,
            h(
                "div",
                { class: "two" },
                this.left,
                h(
                    "aside",
                    { class: "stack" },
                    panel("Record", null, this.record),
                    job.params &&
                        panel("Parameters", null, h("div", { class: "body" }, record(parameters(job), "params"))),
                ),
            ),
        );
    }

    draw(job) {
        const verbs = verbsOf(job.state).filter((verb) => !job.parent && !(verb === "forget" && job.result?.removed));
        renew(this.mark, state(job.state));
        renew(
            this.acts,
            verbs.map((verb) =>
                h(
                    "button",
                    { class: `button${verb === "retry" ? " main" : ""}`, onclick: () => this.act(verb) },
                    `${wordOf(verb)}…`,
                ),
            ),
        );
        const error =
            job.error &&
            panel(
                job.state === "failed" ? "Why it failed" : "Its last error",
                null,
                h(
                    "div",
                    { class: "body" },
                    h("p", { class: "error" }, h("code", null, job.error.code), " ", job.error.detail),
                ),
            );
        renew(
            this.left,
            error,
            job.state === "completed" && result(job),
            job.attempt > 0 && output(job),
            job.tiles && (this.tiles ??= tiles(job)),
            panel("Timeline", null, this.life),
            panel("From a shell", null, h("div", { class: "body" }, code(line(job)))),
        );
    }

    async act(verb) {
        await act(verb, [this.id]);
        this.again();
    }

    /* The id may be that of a group: who searches need not know. */
    async missing(problem) {
        if (problem.status !== 404) throw problem;
        if (
            !this.drawn &&
            (await call("GET", `/groups/${this.id}`).then(
                () => true,
                () => false,
            ))
        ) {
            location.replace(`#/groups/${this.id}`);
            return;
        }
        this.main.replaceChildren(
            head("There is no such job"),
            empty(
                "No record under this id",
                "Records of ended jobs are kept for a day, unless the fleet's settings say otherwise.",
                h("a", { class: "button", href: "#/jobs" }, "All jobs"),
            ),
        );
    }
}

export const job = (main, id) => {
    new Page(main, id);
};

/* SPDX-License-Identifier: Apache-2.0 */
/* job.js - the view of one job: its state, attempts, output and result. */
import { runAction, curl, verbsOf, labelOf } from "./actions.js";
import { call, get } from "./api.js";
import { pollOnActivity } from "./live.js";
import { commandLine, groupLink, loadGroupNames, scheduleLink, senderLink } from "./names.js";
import { output, readable } from "./output.js";
import { code, empty, h, head, kind, notice, panel, record, setChildren, state, setText } from "./dom.js";
import { poolLink } from "./pools.js";
import { result } from "./result.js";
import {
    ago,
    bytes,
    timeOfDay,
    host,
    isDelayed,
    hasEnded,
    plural,
    number,
    parameters,
    seconds,
    shortId,
    duration,
} from "./format.js";
import { tiles } from "./cells.js";

/** Returns the response of /why if the job waits, also for a worker that no longer reports. */
async function explanation(job) {
    const why = !hasEnded(job.state) && (await get(`/jobs/${job.id}/why`, 1500).catch(() => null));
    return (job.state !== "in-progress" || why?.reason === "silent") && why;
}

/** Describes the job's state in one sentence. why: the response of /why, if there is one. */
function sentence(job, why) {
    if (why?.scaling) return `${why.says} ${why.scaling.says}`;
    if (why) return why.until && !why.broker ? `${why.says} It waits until ${timeOfDay(why.until)}.` : why.says;
    const ran = duration(job.run_seconds ?? 0),
        waited = duration(job.wait_seconds ?? 0),
        where = job.worker ? ` on ${host(job.worker)}` : ""; // a tiled product has no worker; its tiles have
    switch (job.state) {
        case "pending":
            return `It has waited for ${waited}.`;
        case "in-progress":
            return `It has run for ${ran}${where}${job.progress ? ` and is ${Math.round(job.progress * 100)} % done` : ""}.`;
        case "retrying":
            return `Its last attempt failed. The next one begins at ${timeOfDay(job.next_attempt_at)}.`;
        case "completed":
            return `It ran for ${ran}, after it had waited for ${waited}.`;
        case "failed":
            return `It failed ${ago(job.finished)}.`;
        default:
            return `It was cancelled ${ago(job.finished)}.`;
    }
}

/** A bar of the wait and run time, to scale. */
function timeline(job) {
    const wait = job.wait_seconds ?? 0,
        run = job.run_seconds,
        all = wait + (run ?? 0) || 1;
    const part = (time) => Math.round((time / all) * 1000) + 1;
    const mark = (label, text) => h("div", null, h("span", { class: "soft" }, label), " ", text);
    return [
        h(
            "div",
            { class: "timeline", "aria-hidden": "true" },
            h("i", { class: "waited", "--share": part(wait) }),
            run !== undefined && h("i", { class: `ran is-${job.state}`, "--share": part(run) }),
        ),
        h(
            "div",
            { class: "marks" },
            mark("sent", timeOfDay(job.created)),
            isDelayed(job) ? mark("not before", timeOfDay(job.queued)) : mark("waited", duration(wait)),
            run !== undefined && mark("ran", duration(run)),
            job.resumed_from && mark("resumed from", timeOfDay(job.resumed_from)),
            hasEnded(job.state) && mark("ended", timeOfDay(job.finished)),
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

/* A worker's name ends with pid, start time and slot. */
function describeWorker(worker) {
    const [, pid, slot] = worker.match(/-(\d+)-\d+-(\d+)$/) ?? [];
    return slot === undefined ? worker : `${host(worker)}, process ${pid}, slot ${Number(slot) + 1}`;
}

const verified = (check) =>
    check &&
    (check.rounded ? "the numbers may be rounded" : check.method && "the product was verified with random vectors");

const idLink = (id) => id && h("a", { class: "mono", href: `#/jobs/${id}`, title: id }, shortId(id));

function facts(job) {
    return record([
        ["Id", h("span", { class: "mono" }, job.id)],
        ["Kind", kind(job.kind)],
        ["Pool", poolLink(job.pool)],
        ["Memory", job.memory && bytes(job.memory)],
        ["May grow to", job.memory_max && bytes(job.memory_max)],
        ["Label", job.label && h("a", { href: `#/jobs?label=${encodeURIComponent(job.label)}` }, job.label)],
        ["Sent by", senderLink(job)],
        ["Group", groupLink(job)],
        ["Number", job.index && number(job.index)],
        ["Schedule", scheduleLink(job)],
        ["Replaces", idLink(job.replaces)],
        [
            "Program",
            job.kind === "run" &&
                job.params?.program &&
                h("code", { title: job.params.program }, job.params.program.slice(0, 12)),
        ],
        [
            "Tile of",
            job.parent && h("a", { href: `#/jobs/${job.parent}` }, `${shortId(job.parent)}, number ${job.member}`),
        ],
        ["Sent", job.created && `${timeOfDay(job.created)}, ${ago(job.created)}`],
        ["Waited", job.wait_seconds !== undefined && duration(job.wait_seconds)],
        ["Ran", job.run_seconds !== undefined && duration(job.run_seconds)],
        ["Kept", job.kept_until && `until ${timeOfDay(job.kept_until, false)}, unless fetched or space runs short`],
        ["Deadline", job.deadline && `must start by ${timeOfDay(job.deadline)}`],
        ["Attempt", job.attempt || "none yet"],
        ["Errors", job.errors > 0 && `${job.errors} of ${job.max_attempts} allowed`],
        ["Lost", job.losses > 0 && `${plural(job.losses, "attempt")} of ${job.max_losses} allowed`],
        ["Worker", job.worker && describeWorker(job.worker)],
        ["Input", job.input_object && h("span", { class: "mono" }, job.input_object)],
        ["Output", job.output_object && h("span", { class: "mono" }, job.output_object)],
        ["Result", job.result && !job.written && `${bytes(job.result.size)}, ${job.result.content_type}`],
        ["Checked", verified(job.verified)],
    ]);
}

const shellCommand = (job) => {
    if (job.replaced_by) return curl("", `/jobs/${job.replaced_by}`);
    if (job.state === "failed") return curl("-X POST", `/jobs/${job.id}/retry`);
    return hasEnded(job.state) ? curl("", `/jobs/${job.id}/result`) : curl("", `/jobs/${job.id}?wait=50`);
};

const valuesPanel = (title, params) =>
    params && panel(title, null, h("div", { class: "body" }, record(parameters({ params }), "params")));

/* ---- what went wrong --------------------------------------------------------------------- */

/** The cause, and below it the end of the output, or else the error's detail. */
function errorPanel({ state: name, error }) {
    const { cause } = error;
    return panel(
        name === "failed" ? "Why it failed" : "Its last error",
        h("p", null, error.code),
        h(
            "div",
            { class: "body error" },
            h("p", { class: "cause" }, cause),
            error.output
                ? h(
                      "pre",
                      { class: "text", tabindex: 0, role: "region", "aria-label": "The end of its output" },
                      readable(error.output),
                  )
                : error.detail !== cause && h("p", { class: "soft" }, error.detail),
        ),
    );
}

const raisedPanel = ({ calls, cause }) =>
    panel(
        `${plural(calls, "call")} raised an exception`,
        null,
        h(
            "div",
            { class: "body error" },
            h("p", { class: "cause" }, cause),
            h(
                "p",
                { class: "soft" },
                "The job has completed. The Python client gets each exception with its traceback.",
            ),
        ),
    );

const replacedNotice = ({ replaced_by: id, state: name }) =>
    notice(
        "",
        "retrying",
        "This job was replaced.",
        name === "completed" ? "A new job repeats its calls that raised." : "A new job has taken its place.",
        h("a", { class: "button small", href: `#/jobs/${id}` }, "Open the new job"),
    );

/* ---- attempts ---------------------------------------------------------------------------- */

const OUTCOMES = {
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
const ATTEMPT_COLUMNS = [
    ["#"],
    ["How it ended"],
    ["Worker", "narrow-off"],
    ["Ran", "right"],
    ["CPU", "right narrow-off"],
    ["Memory", "right"],
];

function attemptRow(attempt, isOutputShown) {
    const [iconName, words] = OUTCOMES[attempt.ended_by] ?? ["in-progress", attempt.ended_by ?? "Running"],
        status = attempt.signal ?? (attempt.exit_code === undefined ? "" : `exit code ${attempt.exit_code}`);
    const cells = [
        String(attempt.number),
        [
            state(iconName, status ? `${words}, ${status}` : words),
            attempt.said &&
                !isOutputShown &&
                h("div", { class: "soft" }, "last output: ", h("code", null, attempt.said)),
        ],
        host(attempt.worker),
        duration(seconds(attempt.started, attempt.finished)),
        attempt.cpu_seconds !== undefined && duration(attempt.cpu_seconds),
        [
            attempt.peak_memory !== undefined && bytes(attempt.peak_memory),
            attempt.memory && h("div", { class: "soft" }, `limit ${bytes(attempt.memory)}`),
        ],
    ];
    return h(
        "tr",
        null,
        cells.map((cell, i) => h("td", { class: ATTEMPT_COLUMNS[i][1] }, cell)),
    );
}

/** The table of attempts, or null if it would add nothing to the timeline. */
function attempts({ attempts: all = [], error }) {
    if (all.length < 2 && !all[0]?.error && all[0]?.cpu_seconds === undefined) return null;
    const names = ATTEMPT_COLUMNS.map(([name, className]) => h("th", { class: className }, name));
    return h(
        "table",
        { class: "attempts" },
        h("thead", null, h("tr", null, names)),
        h(
            "tbody",
            null,
            all.map((attempt, i) => attemptRow(attempt, i === all.length - 1 && error?.output)),
        ),
    );
}

/** Parts that are constant within a state are drawn once, so that a result does not reload while the user reads it. */
class JobPage {
    constructor(main, id) {
        this.main = main;
        this.id = id;
        this.drawnStage = "";
        this.tiles = null;
        this.title = h("h1");
        this.summary = h("p");
        this.badge = h("span");
        this.actions = h("div", { class: "actions" });
        this.progress = h("div");
        this.timeline = h("div", { class: "body" });
        this.record = h("div", { class: "body" });
        this.left = h("div", { class: "stack" });
        this.reload = pollOnActivity(() => this.load(), 700);
    }

    async load() {
        const job = await get(`/jobs/${this.id}`).catch((problem) => this.onNotFound(problem));
        if (!job) return;
        const why = await explanation(job);
        await loadGroupNames([job]);
        if (!this.drawnStage) this.frame(job);
        setText(this.summary, sentence(job, why) + (job.handed_back ? ` ${job.handed_back.says}` : ""));
        const stage = [job.state, job.finished, job.tiles?.total, job.result?.removed, job.replaced_by].join();
        if (stage === this.drawnStage && hasEnded(job.state)) return;
        setChildren(this.progress, progress(job));
        setChildren(this.timeline, timeline(job), attempts(job));
        setChildren(this.record, facts(job));
        if (stage === this.drawnStage) return;
        this.drawnStage = stage;
        this.draw(job);
    }

    frame(job) {
        this.title.textContent = `Job ${shortId(job.id)}`;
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
                h("div", null, this.title, h("div", { class: "summary" }, this.badge, this.summary)),
                this.actions,
            ),
            job.kind === "run" && job.params ? h("div", { class: "command" }, code(commandLine(job))) : "",
            this.progress,
            h(
                "div",
                { class: "two" },
                this.left,
                h(
                    "aside",
                    { class: "stack" },
                    valuesPanel("Values", job.values),
                    panel("Record", null, this.record),
                    valuesPanel("Parameters", job.params),
                ),
            ),
        );
    }

    draw(job) {
        const verbs = verbsOf(job).filter(
            (verb) => !job.parent && !(verb === "forget" && (job.result?.removed || job.written)),
        );
        setChildren(this.badge, state(job.state));
        setChildren(
            this.actions,
            verbs.map((verb) =>
                h(
                    "button",
                    { class: `button${verb === "retry" ? " main" : ""}`, onclick: () => this.runAction(verb) },
                    `${labelOf(verb)}…`,
                ),
            ),
        );
        setChildren(
            this.left,
            job.replaced_by && replacedNotice(job),
            job.warning && notice("warn", "warn", "The input may not be what you meant.", job.warning),
            job.error && errorPanel(job),
            job.raised && raisedPanel(job.raised),
            job.state === "completed" && result(job),
            job.attempt > 0 && output(job),
            job.tiles && (this.tiles ??= tiles(job)),
            panel("Timeline", null, this.timeline),
            panel("From a shell", null, h("div", { class: "body" }, code(shellCommand(job)))),
        );
    }

    async runAction(verb) {
        await runAction(verb, [this.id]);
        this.reload();
    }

    /* The search box accepts both kinds of id, so this one may be a group's. */
    async onNotFound(problem) {
        if (problem.status !== 404) throw problem;
        if (
            !this.drawnStage &&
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
                "It may have expired, or belong to another key.",
                h("a", { class: "button", href: "#/jobs" }, "All jobs"),
            ),
        );
    }
}

export const job = (main, id) => {
    new JobPage(main, id);
};

/* SPDX-License-Identifier: Apache-2.0 */
/* schedules.js - the view of schedules, with their last and next runs. */
import { confirmAndCall } from "./actions.js";
import { get } from "./api.js";
import { poll } from "./live.js";
import { empty, h, icon, kind, notice, setChildren, table } from "./dom.js";
import { scheduleName as nameOf } from "./names.js";
import { mayChange } from "./roles.js";
import { STATES, ago, hasEnded, timeOfDay, plural, number, seconds, duration } from "./format.js";

/* Actions on a schedule: method, path suffix, and the texts of the dialog and the toast. */
const ACTIONS = {
    run: {
        method: "POST",
        path: "/run",
        title: "Submit its job now?",
        text: "The next scheduled run is not affected.",
        cancelLabel: "Not now",
        okLabel: "Run now",
        done: "The job is on its way.",
    },
    pause: {
        method: "POST",
        path: "/pause",
        title: "Pause this schedule?",
        text: "It submits no jobs until it is resumed.",
        cancelLabel: "Keep it active",
        okLabel: "Pause",
        done: "The schedule is paused.",
    },
    resume: {
        method: "POST",
        path: "/resume",
        title: "Resume this schedule?",
        text: "Runs that were due during the pause are skipped.",
        cancelLabel: "Leave it",
        okLabel: "Resume",
        done: "The schedule is resumed.",
    },
    remove: {
        method: "DELETE",
        path: "",
        title: "Delete this schedule?",
        text: "Its existing jobs are kept.",
        cancelLabel: "Keep it",
        okLabel: "Delete",
        done: "The schedule is gone.",
        isDanger: true,
    },
};

const NOTICES_MAX = 5; /* each costs a request */

const endedJobs = ({ recent = [] }) => recent.filter((job) => hasEnded(job.state));
const isFailing = (schedule) => endedJobs(schedule)[0]?.state === "failed";

/** An icon for each recent job, the newest last, above the outcome of the last run. */
function last({ recent = [], last_at: at, note }) {
    const known = recent.filter((job) => STATES[job.state]);
    const mark = ({ id, state: name }) =>
        h(
            "a",
            { href: `#/jobs/${id}`, title: STATES[name], "aria-label": `${STATES[name]}: job ${id}` },
            h("span", { class: `is-${name}` }, icon(name, 14)),
        );
    const outcome = known.length ? `${STATES[known[0].state]}, ${ago(at)}` : at ? ago(at) : "not yet",
        isBad = note || known[0]?.state === "failed";
    return [
        h("div", { class: "recent" }, known.toReversed().map(mark)),
        h("p", { class: isBad ? "note is-failed" : "note", title: note }, note ?? outcome),
    ];
}

/** A notice about a failing schedule, with the cause as long as the job's record is kept. */
async function failure(schedule) {
    const ended = endedJobs(schedule),
        failed = ended.filter((job) => job.state === "failed").length,
        [job] = (await get(`/jobs?job=${ended[0].id}`, 30000)).jobs;
    return notice(
        "bad",
        "failed",
        `${nameOf(schedule)}: ${ended.length > 1 ? `${failed} of its last ${ended.length} jobs` : "its last job"} failed.`,
        job?.error && job.error.cause,
        job && h("a", { class: "button small", href: `#/jobs/${job.id}` }, "Open the last"),
    );
}

const warning = (schedule) =>
    notice("warn", "warn", `${nameOf(schedule)} may not run when you expect.`, schedule.warning);

function row(schedule, reload) {
    const button = (verb) => {
        const { path, ...question } = ACTIONS[verb];
        const act = async () => {
            await confirmAndCall({ ...question, path: `/schedules/${schedule.id}${path}` });
            reload();
        };
        return h(
            "button",
            { class: "button small", "aria-label": `${question.okLabel}: ${nameOf(schedule)}`, onclick: act },
            `${question.okLabel}…`,
        );
    };
    const isPaused = schedule.state === "paused";
    return h(
        "tr",
        null,
        h(
            "td",
            { class: "clip keep w", title: nameOf(schedule) },
            nameOf(schedule),
            schedule.sender && h("p", { class: "note" }, `by ${schedule.sender}`),
        ),
        h("td", { class: "keep k" }, kind(schedule.job.kind)),
        h("td", { class: "keep s soft" }, h("code", null, schedule.cron), ` ${schedule.zone ?? "UTC"}`),
        h(
            "td",
            { class: "right keep t", title: schedule.next && timeOfDay(schedule.next) },
            isPaused ? "paused" : schedule.next && `in ${duration(-seconds(schedule.next))}`,
        ),
        h("td", { class: "clip keep full" }, last(schedule)),
        h("td", { class: "right soft" }, number(schedule.runs)),
        h(
            "td",
            { class: "right keep full" },
            mayChange() && [button("run"), " ", button(isPaused ? "resume" : "pause"), " ", button("remove")],
        ),
    );
}

const COLUMNS = [
    ["Schedule", 0],
    ["Kind", 90],
    ["When", 160],
    ["Next", 100, true],
    ["Last jobs", 170],
    ["Jobs", 64, true],
    ["", 280],
];

export function schedules(main) {
    const title = h("h1", null, "Schedules"),
        rows = h("tbody"),
        warnings = h("div", { class: "notices" }),
        box = h("div");
    const listing = h("section", { class: "panel list inert-rows" }, table(COLUMNS, rows));
    main.append(h("div", { class: "head" }, h("div", null, title)), warnings, box);
    const reload = poll(async () => {
        const { schedules: all } = await get("/schedules");
        const failing = all.filter(isFailing),
            failures = await Promise.all(failing.slice(0, NOTICES_MAX).map(failure));
        title.textContent = all.length
            ? `${plural(all.length, "schedule")}${failing.length ? `, ${number(failing.length)} failing` : ""}`
            : "Schedules";
        setChildren(warnings, failures, all.filter((schedule) => schedule.warning).map(warning));
        setChildren(
            rows,
            all.map((schedule) => row(schedule, reload)),
        );
        if (!all.length)
            box.replaceChildren(empty("None", "millrace schedule new, or POST /schedules, creates a recurring job."));
        else if (!listing.isConnected) box.replaceChildren(listing);
    }, 2000);
}

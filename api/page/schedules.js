/* SPDX-License-Identifier: Apache-2.0 */
/* schedules.js - the view of schedules, with their last and next runs. */
import { confirmAndCall } from "./actions.js";
import { get } from "./api.js";
import { poll } from "./live.js";
import { empty, h, kind, notice, setChildren, table } from "./dom.js";
import { mayChange } from "./roles.js";
import { ago, timeOfDay, plural, number, seconds, shortId, duration } from "./format.js";

const nameOf = (schedule) => schedule.name || `Schedule ${shortId(schedule.id)}`;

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

const last = ({ last_job: job, last_at: at, note }) =>
    note
        ? h("span", { class: "is-failed", title: note }, note)
        : job
          ? h("a", { class: "mono", href: `#/jobs/${job}`, title: job }, shortId(job))
          : at
            ? ago(at)
            : h("span", { class: "soft" }, "not yet");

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
        h("td", { class: "clip keep w", title: nameOf(schedule) }, nameOf(schedule)),
        h("td", { class: "keep k" }, kind(schedule.job.kind)),
        h("td", { class: "keep s soft" }, h("code", null, schedule.cron), ` ${schedule.zone ?? "UTC"}`),
        h(
            "td",
            { class: "right keep t", title: schedule.next && timeOfDay(schedule.next) },
            isPaused ? "paused" : schedule.next && `in ${duration(-seconds(schedule.next))}`,
        ),
        h("td", { class: "clip" }, last(schedule)),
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
    ["Kind", 96],
    ["When", 170],
    ["Next", 100, true],
    ["Last", 110],
    ["Jobs", 64, true],
    ["", 270],
];

export function schedules(main) {
    const title = h("h1", null, "Schedules"),
        rows = h("tbody"),
        warnings = h("div"),
        box = h("div");
    const listing = h("section", { class: "panel list inert-rows" }, table(COLUMNS, rows));
    main.append(h("div", { class: "head" }, h("div", null, title)), warnings, box);
    const reload = poll(async () => {
        const { schedules: all } = await get("/schedules");
        title.textContent = all.length ? plural(all.length, "schedule") : "Schedules";
        setChildren(warnings, all.filter((schedule) => schedule.warning).map(warning));
        setChildren(
            rows,
            all.map((schedule) => row(schedule, reload)),
        );
        if (!all.length)
            box.replaceChildren(empty("None", "POST /schedules creates a recurring job, such as each weekday at six."));
        else if (!listing.isConnected) box.replaceChildren(listing);
    }, 2000);
}

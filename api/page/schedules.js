/* SPDX-License-Identifier: Apache-2.0 */
/* schedules.js - jobs that are made again and again: when, what came of it last, and the next one. */
import { once } from "./actions.js";
import { get } from "./api.js";
import { live } from "./live.js";
import { empty, h, kind, notice, renew, table } from "./dom.js";
import { mayChange } from "./roles.js";
import { ago, clock, many, number, seconds, short, span } from "./format.js";

const nameOf = (schedule) => schedule.name || `Schedule ${short(schedule.id)}`;

/* What can be done with a schedule: method, what follows its path, and what is asked and told. */
const ACTS = {
    run: {
        method: "POST",
        path: "/run",
        title: "Make its job now?",
        text: "The next one comes when it is due, all the same.",
        keep: "Not now",
        act: "Run now",
        done: "The job is on its way.",
    },
    pause: {
        method: "POST",
        path: "/pause",
        title: "Pause this schedule?",
        text: "It makes no jobs until somebody resumes it.",
        keep: "Let it go on",
        act: "Pause",
        done: "The schedule is paused.",
    },
    resume: {
        method: "POST",
        path: "/resume",
        title: "Resume this schedule?",
        text: "What was due in the pause is not made up for.",
        keep: "Leave it",
        act: "Resume",
        done: "The schedule goes on.",
    },
    remove: {
        method: "DELETE",
        path: "",
        title: "Delete this schedule?",
        text: "Jobs that were made of it stay.",
        keep: "Keep it",
        act: "Delete",
        done: "The schedule is gone.",
        isDanger: true,
    },
};

const last = ({ last_job: job, last_at: at, note }) =>
    note
        ? h("span", { class: "is-failed", title: note }, note)
        : job
          ? h("a", { class: "mono", href: `#/jobs/${job}`, title: job }, short(job))
          : at
            ? ago(at)
            : h("span", { class: "soft" }, "not yet");

const warning = (schedule) =>
    notice("warn", "warn", `${nameOf(schedule)} may not run when you expect.`, schedule.warning);

function row(schedule, again) {
    const button = (verb) => {
        const { path, ...question } = ACTS[verb];
        const act = async () => {
            await once({ ...question, path: `/schedules/${schedule.id}${path}` });
            again();
        };
        return h(
            "button",
            { class: "button small", "aria-label": `${question.act}: ${nameOf(schedule)}`, onclick: act },
            `${question.act}…`,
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
            { class: "right keep t", title: schedule.next && clock(schedule.next) },
            isPaused ? "paused" : schedule.next && `in ${span(-seconds(schedule.next))}`,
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
    const listing = h("section", { class: "panel list still" }, table(COLUMNS, rows));
    main.append(h("div", { class: "head" }, h("div", null, title)), warnings, box);
    const again = live(async () => {
        const { schedules: all } = await get("/schedules");
        title.textContent = all.length ? many(all.length, "schedule") : "Schedules";
        renew(warnings, all.filter((schedule) => schedule.warning).map(warning));
        renew(
            rows,
            all.map((schedule) => row(schedule, again)),
        );
        if (!all.length)
            box.replaceChildren(
                empty("None", "POST /schedules has a job made again and again, such as each working day at six."),
            );
        else if (!listing.isConnected) box.replaceChildren(listing);
    }, 2000);
}

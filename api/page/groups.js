/* SPDX-License-Identifier: Apache-2.0 */
/* groups.js - the list of groups, and the view of one group. */
import { confirmAndCall } from "./actions.js";
import { get, urlOf } from "./api.js";
import { Cells, legendOf, opener, progressBar } from "./cells.js";
import { tableOf } from "./csv.js";
import { causeChips } from "./filters.js";
import { failingHosts, hostNotices, withCode } from "./health.js";
import { pollOnActivity } from "./live.js";
import { code, empty, h, head, icon, notice, panel, record, setChildren, state, table, setText, toast } from "./dom.js";
import { groupName, senderLink } from "./names.js";
import { outlook } from "./outlook.js";
import { mayChange } from "./roles.js";
import { ago, bytes, duration, period, plural, number, timeOfDay } from "./format.js";

const countLive = (jobs) => jobs.pending + jobs["in-progress"] + jobs.retrying;

/** Jobs that the group's client has announced, and has not submitted. */
const countMissing = ({ size = 0, jobs }) => Math.max(0, size - jobs.accepted);

/** The API's `closed` means only that no job can join, so the jobs decide what is shown. */
function badge(found) {
    const { jobs } = found;
    if (countLive(jobs)) return state(jobs.pending === jobs.accepted ? "pending" : "in-progress");
    if (found.state !== "ended") return state("pending", "Open");
    if (jobs.failed) return state("failed");
    if (jobs.cancelled) return state("cancelled");
    if (!jobs.accepted) return state("cancelled", "Empty");
    if (countMissing(found)) return state("failed", "Incomplete");
    return found.raised ? state("failed", "Calls raised") : state("completed");
}

/* ---- one group ------------------------------------------------------------------------------------------ */

function sentence({ state: name, jobs }) {
    const left = countLive(jobs),
        ended = jobs.accepted - left;
    if (!jobs.accepted) return "No job has joined it yet.";
    if (!left)
        return `All ${plural(jobs.accepted, "job")} have ended${name === "open" ? "; the group is still open" : ""}.`;
    return `${number(ended)} of ${plural(jobs.accepted, "job")} ${ended === 1 ? "has" : "have"} ended${name === "open" ? ", and the group is still open" : ""}.`;
}

const notices = (found) => [
    found.raised > 0 &&
        notice(
            "fail",
            "failed",
            `${plural(found.raised, "Python call")} raised an exception.`,
            "Their jobs count as completed.",
            h("a", { class: "button small", href: `#/jobs?group=${found.id}&raised=1` }, "See the jobs"),
        ),
    found.state !== "open" &&
        countMissing(found) > 0 &&
        notice(
            "warn",
            "warn",
            `Only ${number(found.jobs.accepted)} of ${plural(found.size, "job")} joined this group.`,
            "Its client stopped while it submitted them, or the others were refused.",
        ),
];

const peaks = ({ median, max }) => `median ${bytes(median)}, largest ${bytes(max)}`;

/** cli/client/group_status.c has the same rules. */
function retention({ retain_seconds: retain, kept_seconds: kept, unfetched_seconds: unfetched }) {
    const start = retain ? "its end" : "each job's end";
    if (!unfetched) return kept > 0 && `for ${period(kept)} after ${start}`;
    return `for ${period(unfetched)} after ${start}; ${period(kept)} if fetched, or if space runs short`;
}

const facts = (found) =>
    record([
        ["Id", h("span", { class: "mono" }, found.id)],
        ["Sent by", senderLink(found)],
        ["Size", found.size && plural(found.size, "job")],
        ["Created", `${timeOfDay(found.created)}, ${ago(found.created)}`],
        ["Ended", found.state === "ended" && found.finished && `${timeOfDay(found.finished)}, ${ago(found.finished)}`],
        ["CPU time", found.cpu_seconds > 0 && duration(found.cpu_seconds)],
        ["Peak memory", found.peak_memory && peaks(found.peak_memory)],
        ["Grown", found.grown > 0 && `${plural(found.grown, "job")} ran again with more memory`],
        ["Kept", retention(found)],
        ["Deleted", found.evicted > 0 && `${plural(found.evicted, "job")}, because space ran short`],
    ]);

const fileName = (found, extension) => `${groupName(found).replace("…", "")}.${extension}`;

const resultsLink = (found, query, extension, label) =>
    h(
        "a",
        { class: "button", href: urlOf(`/groups/${found.id}/results?${query}`), download: fileName(found, extension) },
        icon("down"),
        label,
    );

async function saveTable(found) {
    const { text, leftOut } = await tableOf(found.id),
        href = URL.createObjectURL(new Blob([text], { type: "text/csv" }));
    h("a", { href, download: fileName(found, "csv") }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60000); /* the download starts later */
    if (leftOut)
        toast(`Too large for a cell, or no text: ${plural(leftOut, "output")}. Use millrace results --out.`, true);
}

// The description is a stored format: docs/internals/messages.md, "Named maps".
const isPythonMap = (found) => found.description?.startsWith("Python map of ");

const tableButton = (found) =>
    !isPythonMap(found) &&
    h(
        "button",
        { class: "button", onclick: () => saveTable(found).catch((problem) => toast(problem.message, true)) },
        icon("down"),
        "Table (CSV)",
    );

function howToRead(found, collects) {
    if (isPythonMap(found)) return ["In Python:", `millrace.Executor().attach("${found.id}")`];
    if (collects)
        return [
            "The files that the runs wrote, under their names, in a folder for each run:",
            `millrace results ${found.id} --collect 'runs/{index}'`,
        ];
    return [
        "As one table, with the values of each job as columns:",
        `millrace results ${found.id} --csv > results.csv`,
    ];
}

/** job: any one of the group. */
function results(found, job) {
    const collects = Boolean(job?.params?.collect),
        [what, command] = howToRead(found, collects);
    return [
        h("p", { class: "soft" }, what),
        code(command),
        h(
            "div",
            { class: "buttons" },
            resultsLink(found, "order=submitted", "jsonl", "JSON lines"),
            resultsLink(found, "accept=application/x-tar", "tar", `${collects ? "Archives" : "Files"} by job id (tar)`),
        ),
    ];
}

const CLOSE = {
    method: "POST",
    title: "Close this group?",
    text: "No more jobs can join it. It ends when all its jobs have ended.",
    cancelLabel: "Leave it open",
    okLabel: "Close it",
    done: "The group is closed.",
};
const CANCEL = {
    method: "DELETE",
    title: "Cancel the remaining jobs?",
    text: "Running jobs are stopped, waiting jobs never start, and no more can join.",
    cancelLabel: "Keep them",
    okLabel: "Cancel them",
    isDanger: true,
    done: "The jobs of this group are cancelled.",
};

function buttons(found, reload) {
    const { id, jobs } = found;
    const ask = (question, path) => async () => {
        await confirmAndCall({ ...question, path });
        reload();
    };
    return [
        jobs.failed > 0 &&
            h("a", { class: "button", href: `#/jobs?group=${id}&state=failed` }, `See ${number(jobs.failed)} failed`),
        h("a", { class: "button", href: `#/jobs?group=${id}` }, "List"),
        jobs.accepted > countLive(jobs) && tableButton(found),
        mayChange() &&
            found.state === "open" &&
            h("button", { class: "button", onclick: ask(CLOSE, `/groups/${id}/close`) }, "Close…"),
        mayChange() &&
            countLive(jobs) > 0 &&
            h("button", { class: "button danger", onclick: ask(CANCEL, `/groups/${id}`) }, "Cancel…"),
    ];
}

/** Returns a box with a link for each cause of the group's failed jobs, and a function to update it with their number. */
function causeLinks(id) {
    const el = h("div", { class: "causes" }),
        query = `group=${id}&state=failed`;
    let failed = 0;
    const link = (condition, cause, children) =>
        h("a", { href: `#/jobs?${query}&${condition}=${encodeURIComponent(cause)}` }, children);
    const load = async () => {
        const { summary, causes, complete } = failed ? await get(`/jobs/counts?${query}`) : { summary: [] };
        setChildren(el, causeChips(summary ?? causes, complete, link));
    };
    const reload = pollOnActivity(load, 4500, 50); /* counting may scan every job */
    const setFailed = (count) => {
        const wasNone = !failed;
        failed = count;
        if (wasNone !== !count) reload();
    };
    return { el, setFailed };
}

/** Returns a box with the hosts on which the group's failures gather. */
function hostBox(id) {
    const box = h("div", { class: "notices" });
    const load = async () => {
        const found = await get(`/groups/${id}`).catch(() => null); /* the view reports that */
        setChildren(box, hostNotices(found?.jobs.failed || found?.raised ? await failingHosts(id) : []));
    };
    pollOnActivity(load, 4500, 50);
    return box;
}

/** Returns a paragraph with the group's remaining time, or with why it waits. */
function outlookLine(id) {
    const line = h("p", { class: "outlook" });
    const load = async () => {
        const text = await get(`/groups/${id}`)
            .then(outlook)
            .catch(() => ""); /* the view reports that */
        setChildren(line, text ? withCode(text) : []);
    };
    pollOnActivity(load, 4500, 50);
    return line;
}

function showNotFound(main, problem) {
    if (problem.status !== 404) throw problem;
    main.replaceChildren(
        head("There is no such group"),
        empty(
            "No group under this id",
            "It may have expired, or belong to another key.",
            h("a", { class: "button", href: "#/groups" }, "All groups"),
        ),
    );
}

function group(main, id) {
    const title = h("h1", { class: "wrap" }),
        summary = h("div", { class: "summary" }),
        description = h("p", { class: "description" }),
        actions = h("div", { class: "actions" }),
        warnings = h("div", { class: "notices" }),
        causes = causeLinks(id),
        legend = h("div", { class: "cell-legend" }),
        cells = new Cells(opener(`/groups/${id}`)),
        left = h("p", { class: "soft" }),
        details = h("div", { class: "body" }),
        downloads = h("div", { class: "body results" });
    const reload = pollOnActivity(async () => {
        const found = await get(`/groups/${id}`).catch((problem) => showNotFound(main, problem));
        if (!found) return true;
        const { states, left_out: hidden } = await get(`/groups/${id}/states`);
        setText(title, groupName(found));
        setText(description, found.description ?? "");
        setChildren(summary, badge(found), h("p", null, sentence(found)));
        setChildren(actions, buttons(found, reload));
        setChildren(warnings, notices(found));
        setChildren(legend, legendOf(cells, found.jobs));
        setChildren(details, facts(found));
        causes.setFailed(found.jobs.failed);
        cells.set(states);
        setText(left, hidden ? `${plural(hidden, "job")} more are not drawn.` : "");
        if (downloads.firstChild || !found.jobs.accepted) return;
        setChildren(downloads, results(found, (await get(`/jobs?group=${id}&limit=1`)).jobs[0]));
    });
    const grid = h(
        "div",
        { class: "body top" },
        legend,
        h("div", { class: "grid-wrap" }, cells.canvas),
        cells.hint,
        left,
    );
    main.append(
        h("nav", { class: "crumbs", "aria-label": "Where" }, h("a", { href: "#/groups" }, "Groups")),
        h("div", { class: "head" }, h("div", null, title, summary, outlookLine(id), description), actions),
        warnings,
        hostBox(id),
        causes.el,
        h(
            "div",
            { class: "two" },
            h("div", { class: "stack" }, h("section", { class: "panel" }, grid), panel("Results", null, downloads)),
            h("aside", null, panel("Record", null, details)),
        ),
    );
}

/* ---- all groups ---------------------------------------------------------------------------------------------- */

/** A link to the group's jobs that match `query`, or a plain 0. */
const problems = (id, count, query) =>
    count
        ? h("a", { href: `#/jobs?group=${id}&${query}` }, h("b", { class: "is-failed" }, number(count)))
        : h("span", { class: "soft" }, "0");

const row = (found) =>
    h(
        "tr",
        {
            onclick: (e) => {
                if (!e.target.closest("a")) location.hash = `#/groups/${found.id}`;
            },
        },
        h(
            "td",
            { class: "clip keep w" },
            h("a", { href: `#/groups/${found.id}` }, groupName(found)),
            found.description && h("p", { class: "note mono", title: found.description }, found.description),
        ),
        h("td", { class: "clip keep s" }, senderLink(found)),
        h("td", { class: "keep t" }, badge(found)),
        h("td", { class: "keep full" }, progressBar(found.jobs)),
        h("td", { class: "right" }, number(found.jobs.accepted)),
        h("td", { class: "right" }, problems(found.id, found.jobs.failed, "state=failed")),
        h("td", { class: "right" }, problems(found.id, found.raised, "raised=1")),
        h("td", { class: "right soft keep k" }, ago(found.created)),
    );

const COLUMNS = [
    ["Name", 0],
    ["Sender", 90],
    ["State", 124],
    ["Ended", 150],
    ["Jobs", 76, true],
    ["Failed", 70, true],
    ["Calls raised", 96, true],
    ["Created", 132, true],
];

/** Left by a sweep whose first job was refused, and by an executor of Python that sent only named maps. */
const wasNeverUsed = (found) => found.state === "ended" && !found.jobs.accepted;

function groupList(main, query) {
    const after = query.get("after"),
        rows = h("tbody"),
        box = h("div"),
        pager = h("div", { class: "pager" });
    const listing = h("section", { class: "panel list" }, table(COLUMNS, rows), pager);
    main.append(head("Groups", "Many jobs that are followed, and cancelled, as one."), box);
    pollOnActivity(async () => {
        const { groups: found, next } = await get(
            `/groups?limit=50${after ? `&after=${encodeURIComponent(after)}` : ""}`,
        );
        const used = found.filter((each) => !wasNeverUsed(each)),
            unused = found.length - used.length;
        setChildren(rows, used.map(row));
        setChildren(
            pager,
            unused > 0 &&
                h("span", { class: "soft" }, `Not shown: ${plural(unused, "group")} that ended without a job.`),
            h("span", { class: "push" }),
            after && h("a", { class: "button small", href: "#/groups" }, "Newest"),
            next && h("a", { class: "button small", href: `#/groups?after=${encodeURIComponent(next)}` }, "Older"),
        );
        pager.hidden = !after && !next && !unused;
        if (!found.length)
            box.replaceChildren(
                empty(
                    "No groups yet",
                    "A group is many jobs that belong together, such as the runs of a sweep.",
                    h(
                        "div",
                        { class: "first center" },
                        code("millrace sweep --name squares -- expr {1} '*' {1} ::: 1 2 3"),
                    ),
                ),
            );
        else if (!listing.isConnected) box.replaceChildren(listing);
    });
}

export const groups = (main, { id, query }) => (id ? group(main, id) : groupList(main, query));

/* SPDX-License-Identifier: Apache-2.0 */
/* accounts.js - the view of each sender's usage in a month or a day, and of one sender's days. */
import { get } from "./api.js";
import { poll } from "./live.js";
import { empty, h, setChildren, table, setText } from "./dom.js";
import { maySeeAll } from "./roles.js";
import { bytes, plural, now, number, duration, sum } from "./format.js";

const MONTH = "2027-01".length,
    DAY = "2027-01-31".length;

const today = () => new Date(now()).toISOString().slice(0, DAY);
const isPeriod = (text) => /^\d{4}-\d\d(-\d\d)?$/.test(text) && new Date(text).toJSON()?.startsWith(text);

const nameOf = (period) =>
    new Date(period).toLocaleDateString("en-GB", {
        day: period.length === DAY ? "numeric" : undefined,
        month: "long",
        year: "numeric",
        timeZone: "UTC",
    });

/** Returns the period `by` months or days later. */
function shifted(period, by) {
    const date = new Date(period);
    if (period.length === DAY) date.setUTCDate(date.getUTCDate() + by);
    else date.setUTCMonth(date.getUTCMonth() + by);
    return date.toISOString().slice(0, period.length);
}

const path = (period, sender = "") => `/accounts?${new URLSearchParams(sender ? { period, sender } : { period })}`;

/* Whole days would be too coarse for a bill. */
const time = (seconds) => (seconds < 86000 ? duration(seconds) : `${number(Math.round(seconds / 3600))}\u00a0h`);

function row(usage, period, total) {
    const name = usage.day ? nameOf(usage.day) : usage.sender,
        percent = total ? (100 * usage.cpu_seconds) / total : 0,
        href = `#${usage.day ? path(usage.day) : path(period.slice(0, MONTH), usage.sender)}`;
    return h(
        "tr",
        null,
        h("td", { class: "clip keep w", title: name }, maySeeAll() ? h("a", { href }, name) : name),
        h("td", { class: "right keep t", title: `${usage.cpu_seconds} s` }, time(usage.cpu_seconds)),
        h("td", { class: "soft" }, h("span", { class: "used", "--part": `${percent}%` }), `${Math.round(percent)} %`),
        h("td", { class: "right" }, usage.slot_seconds === undefined ? "–" : time(usage.slot_seconds)),
        h("td", { class: "right" }, number(usage.jobs)),
        h("td", { class: "right soft" }, bytes(usage.input_bytes)),
        h("td", { class: "right soft" }, bytes(usage.result_bytes)),
    );
}

const COLUMNS = [
    ["CPU time", 130, true],
    ["Share", 200],
    ["Slot time", 130, true],
    ["Jobs", 120, true],
    ["Inputs", 110, true],
    ["Results", 110, true],
];

function links(period, sender) {
    const link = (label, to, who = sender) => h("a", { class: "button", href: `#${path(to, who)}` }, label);
    return h(
        "div",
        { class: "actions" },
        sender && maySeeAll() && link("All senders", period, ""),
        period.length === DAY ? link("Whole month", period.slice(0, MONTH)) : link("Today", today()),
        link("Earlier", shifted(period, -1)),
        shifted(period, 1) <= today() && link("Later", shifted(period, 1)),
    );
}

export function accounts(main, route) {
    const { query } = route,
        period = isPeriod(query.get("period")) ? query.get("period") : today().slice(0, MONTH),
        sender = (maySeeAll() && query.get("sender")) || "",
        title = h("h1", null, `${sender || (maySeeAll() ? "Accounts" : "Your account")}, ${nameOf(period)}`),
        summary = h("p"),
        box = h("div");
    main.append(h("div", { class: "head" }, h("div", null, title, summary), links(period, sender)), box);
    poll(async () => {
        const { accounts: all, days } = await get(path(period, sender)),
            total = sum(all.map((usage) => usage.cpu_seconds)),
            jobs = sum(all.map((usage) => usage.jobs)),
            shown = days?.length ? days : [...all].sort((a, b) => b.cpu_seconds - a.cpu_seconds),
            rows = shown.map((usage) => row(usage, period, total)),
            columns = [[shown === days ? "Day" : "Sender", 0], ...COLUMNS];
        setText(summary, all.length ? `${plural(jobs, "job")} and ${time(total)} of CPU time. Days are in UTC.` : "");
        setChildren(
            box,
            all.length
                ? h("section", { class: "panel list inert-rows" }, table(columns, h("tbody", null, rows)))
                : empty("Nothing was used", "Usage is counted by key name. Jobs without a key have no account."),
        );
    }, 5000);
}

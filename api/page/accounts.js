/* SPDX-License-Identifier: Apache-2.0 */
/* accounts.js - what each owner has used in a month or on a day, and the days of one owner. */
import { get } from "./api.js";
import { live } from "./live.js";
import { empty, h, renew, table, tell } from "./dom.js";
import { maySeeAll } from "./roles.js";
import { bytes, many, now, number, span, sum } from "./format.js";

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

/** The month or day that is so many later. */
function shifted(period, by) {
    const date = new Date(period);
    if (period.length === DAY) date.setUTCDate(date.getUTCDate() + by);
    else date.setUTCMonth(date.getUTCMonth() + by);
    return date.toISOString().slice(0, period.length);
}

const path = (period, sender = "") => `/accounts?${new URLSearchParams(sender ? { period, sender } : { period })}`;

/* Whole days would be too coarse for a bill. */
const cpu = (seconds) => (seconds < 86000 ? span(seconds) : `${number(Math.round(seconds / 3600))}\u00a0h`);

function row(used, period, total) {
    const name = used.day ? nameOf(used.day) : used.sender,
        percent = total ? (100 * used.cpu_seconds) / total : 0,
        href = `#${used.day ? path(used.day) : path(period.slice(0, MONTH), used.sender)}`;
    return h(
        "tr",
        null,
        h("td", { class: "clip keep w", title: name }, maySeeAll() ? h("a", { href }, name) : name),
        h("td", { class: "right keep t", title: `${used.cpu_seconds} s` }, cpu(used.cpu_seconds)),
        h("td", { class: "soft" }, h("span", { class: "used", "--part": `${percent}%` }), `${Math.round(percent)} %`),
        h("td", { class: "right" }, number(used.jobs)),
        h("td", { class: "right soft" }, bytes(used.input_bytes)),
        h("td", { class: "right soft" }, bytes(used.result_bytes)),
    );
}

const COLUMNS = [
    ["CPU time", 130, true],
    ["Share", 220],
    ["Jobs", 120, true],
    ["Inputs", 110, true],
    ["Results", 110, true],
];

function links(period, sender) {
    const link = (word, to, whose = sender) => h("a", { class: "button", href: `#${path(to, whose)}` }, word);
    return h(
        "div",
        { class: "acts" },
        sender && maySeeAll() && link("All owners", period, ""),
        period.length === DAY ? link("Whole month", period.slice(0, MONTH)) : link("Today", today()),
        link("Earlier", shifted(period, -1)),
        shifted(period, 1) <= today() && link("Later", shifted(period, 1)),
    );
}

export function accounts(main, place) {
    const { query } = place,
        period = isPeriod(query.get("period")) ? query.get("period") : today().slice(0, MONTH),
        sender = (maySeeAll() && query.get("sender")) || "",
        title = h("h1", null, `${sender || (maySeeAll() ? "Accounts" : "Your account")}, ${nameOf(period)}`),
        more = h("p"),
        box = h("div");
    main.append(h("div", { class: "head" }, h("div", null, title, more), links(period, sender)), box);
    live(async () => {
        const { accounts: all, days } = await get(path(period, sender)),
            total = sum(all.map((used) => used.cpu_seconds)),
            jobs = sum(all.map((used) => used.jobs)),
            shown = days?.length ? days : [...all].sort((a, b) => b.cpu_seconds - a.cpu_seconds),
            rows = shown.map((used) => row(used, period, total)),
            columns = [[shown === days ? "Day" : "Owner", 0], ...COLUMNS];
        tell(more, all.length ? `${many(jobs, "job")} and ${cpu(total)} of CPU time. Days are those of UTC.` : "");
        renew(
            box,
            all.length
                ? h("section", { class: "panel list still" }, table(columns, h("tbody", null, rows)))
                : empty(
                      "Nothing was used",
                      "A job counts for the name of its key. Jobs without a key have no account.",
                  ),
        );
    }, 5000);
}

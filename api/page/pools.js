/* SPDX-License-Identifier: Apache-2.0 */
/* pools.js - the overview's table of pools. */
import { h, setChildren } from "./dom.js";
import { bytes, duration, number, plural } from "./format.js";

const COLUMNS = [
    ["Pool", ""],
    ["Size of a worker", "narrow-off"],
    ["Waiting", "right"],
    ["Running", "right"],
    ["Oldest", "right narrow-off"],
    ["Workers", "right"],
    ["Slots", "right narrow-off"],
];

const soft = (text) => h("span", { class: "soft" }, text);

export const poolLink = (name) => name && h("a", { href: `#/jobs?pool=${name}` }, name);

function row([name, pool]) {
    const cells = [
        [poolLink(name), pool.removed && h("div", { class: "is-retrying" }, "not in MILLRACE_POOLS")],
        pool.size ? `${plural(pool.size.slots, "slot")} of ${bytes(pool.size.slot_memory)}` : soft("any"),
        number(pool.pending),
        number(pool.unacknowledged),
        pool.oldest_seconds >= 0.001 ? duration(pool.oldest_seconds) : soft("none"),
        number(pool.workers),
        number(pool.slots),
    ];
    return h(
        "tr",
        null,
        cells.map((cell, i) => h("td", { class: COLUMNS[i][1] }, cell)),
    );
}

/** Returns a function that shows the `pools` of the event `status` after the element `above`, if there are any. */
export function poolTable(above) {
    const rows = h("tbody"),
        names = COLUMNS.map(([name, className]) => h("th", { class: className }, name));
    const el = h(
        "section",
        { class: "panel full kinds", "aria-label": "Pools" },
        h("header", null, h("h2", null, "Pools"), h("p", null, "Jobs of the kind run")),
        h("div", { class: "body" }, h("table", null, h("thead", null, h("tr", null, names)), rows)),
    );
    return (pools) => {
        setChildren(rows, Object.entries(pools ?? {}).map(row));
        if (!pools) el.remove();
        else if (!el.isConnected) above.after(el);
    };
}

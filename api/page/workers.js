/* SPDX-License-Identifier: Apache-2.0 */
/* workers.js - who is here, for what, and since when. */
import { on } from "./live.js";
import { colour, empty, h, middle, renew, table, tell } from "./dom.js";
import { list, many, named, number, seconds, span, sum } from "./format.js";

export const noWorker = () =>
    empty(
        "Jobs are accepted, and wait",
        "They start when a worker comes: run millrace-worker, or ./run up on this machine.",
    );

/** A square for each slot, in the colour of what runs in it. */
function pips({ slots, busy, jobs }) {
    const kinds = Array.from(
        { length: slots },
        (_, slot) => jobs?.find((job) => job.slot === slot)?.kind ?? (!jobs && slot < busy ? "unknown" : ""),
    );
    return h(
        "span",
        { class: "pips", role: "img", "aria-label": `${busy} of ${slots} busy` },
        kinds.map((name) => h("i", { title: name || "idle", "--c": name ? colour(name) : "transparent" })),
    );
}

const row = (worker, kindCount) =>
    h(
        "tr",
        null,
        h(
            "td",
            { class: "keep w" },
            middle(worker.name),
            worker.draining && h("span", { class: "is-retrying" }, "stopping, takes no more jobs"),
        ),
        h("td", { class: "keep t" }, pips(worker)),
        h(
            "td",
            { class: "keep full soft" },
            worker.kinds.length === kindCount ? "every kind" : worker.kinds.join(", "),
        ),
        h("td", { class: "right soft" }, String(worker.pid)),
        h("td", { class: "right soft" }, span(seconds(worker.started))),
    );

const COLUMNS = [
    ["Host", 0],
    ["Slots", 220],
    ["Takes", 260],
    ["Process", 90, true],
    ["Here for", 110, true],
];

export function workers(main) {
    const title = h("h1"),
        more = h("p"),
        rows = h("tbody"),
        box = h("div");
    const listing = h("section", { class: "panel list still" }, table(COLUMNS, rows));
    main.append(h("div", { class: "head" }, h("div", null, title, more)), box);
    let kinds = [];
    on("status", ({ queues }) => {
        kinds = Object.keys(queues);
    });
    on("workers", ({ workers: all }) => {
        const slots = sum(all.map((w) => w.slots)),
            busy = sum(all.map((w) => w.busy)),
            idle = kinds.filter((name) => !all.some((w) => w.kinds.includes(name)));
        tell(
            title,
            all.length
                ? `${many(all.length, "worker")}, ${number(busy)} of ${many(slots, "slot")} busy`
                : "No worker is running",
        );
        tell(
            more,
            all.length && idle.length
                ? `No worker takes jobs of the ${idle.length > 1 ? "kinds" : "kind"} ${list(idle)}.`
                : "",
        );
        renew(
            rows,
            named(all).map((worker) => row(worker, kinds.length)),
        );
        if (!all.length) box.replaceChildren(noWorker());
        else if (!listing.isConnected) box.replaceChildren(listing);
    });
}

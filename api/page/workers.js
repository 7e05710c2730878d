/* SPDX-License-Identifier: Apache-2.0 */
/* workers.js - the list of workers, with their slots, CPU, memory, kinds and version, and how many are needed. */
import { failingHosts, hostNotices } from "./health.js";
import { on, poll } from "./live.js";
import { drain } from "./actions.js";
import { mayOperate } from "./roles.js";
import { colour, empty, h, ellipsize, setChildren, table, setText } from "./dom.js";
import { andList, bytes, plural, withNames, number, seconds, duration, sum } from "./format.js";

export const noWorker = () =>
    empty("Jobs are accepted, and wait", "They start when a worker comes: run millrace join or millrace-worker.");

/** A square for each slot, in the colour of what runs in it. */
function slotSquares({ slots, busy, jobs }) {
    const kinds = Array.from(
        { length: slots },
        (_, slot) =>
            jobs?.find((job) => job.slot === slot || job.more_slots?.includes(slot))?.kind ??
            (!jobs && slot < busy ? "unknown" : ""),
    );
    return h(
        "span",
        { class: "pips", role: "img", "aria-label": `${busy} of ${slots} busy` },
        kinds.map((name) => h("i", { title: name || "idle", "--c": name ? colour(name) : "transparent" })),
    );
}

/** A bar with its numbers. */
const meter = (used, all, text) => [
    h("span", { class: "used", "--part": `${Math.min(100, (100 * used) / all)}%` }),
    text(),
];

const drainButton = (worker) =>
    mayOperate() &&
    worker.drained === false &&
    h(
        "button",
        {
            class: "button bare small",
            "aria-label": `Drain ${worker.host}`,
            "data-name": worker.id,
            onclick: () => drain({ name: worker.host, isPod: worker.in_pod }),
        },
        "Drain",
    );

const row = (worker, kindCount, failing) =>
    h(
        "tr",
        null,
        h(
            "td",
            { class: "keep w" },
            ellipsize(worker.name),
            failing.has(worker.host) && h("div", { class: "is-failed" }, "failures gather here"),
            worker.draining &&
                h("span", { class: "is-retrying" }, `${worker.drained ? "draining" : "stopping"}, takes no more jobs`),
        ),
        h("td", { class: "keep t" }, slotSquares(worker)),
        h(
            "td",
            { class: "keep s meter" },
            meter(
                worker.cpus_used,
                worker.cpus,
                () => `${worker.cpus_used.toFixed(1)} of ${plural(worker.cpus, "CPU")}`,
            ),
        ),
        h(
            "td",
            { class: "keep k meter" },
            meter(worker.memory_used, worker.memory, () => `${bytes(worker.memory_used)} of ${bytes(worker.memory)}`),
        ),
        h(
            "td",
            { class: "keep full soft" },
            worker.kinds.length === kindCount ? "every kind" : worker.kinds.join(", "),
            worker.pool && h("div", null, `pool ${worker.pool}`),
            (worker.lacks ?? []).map((what) => h("div", { class: "is-retrying lacks" }, `lacks ${what}`)),
        ),
        h("td", { class: "keep full soft version" }, worker.version ?? "older"),
        h("td", { class: "right soft" }, String(worker.pid)),
        h("td", { class: "right soft" }, duration(seconds(worker.started))),
        h("td", { class: "keep full right" }, drainButton(worker)),
    );

const COLUMNS = [
    ["Host", 0],
    ["Slots", 130],
    ["CPU", 124],
    ["Memory", 150],
    ["Kinds", 130],
    ["Version", 70],
    ["Process", 76, true],
    ["Uptime", 104, true],
    ["Action", 80, true],
];

export function workers(main) {
    const title = h("h1"),
        summary = h("p"),
        demands = h("div"),
        needs = h(
            "details",
            { class: "needs", hidden: true },
            h("summary", null, "What an autoscaler would provide"),
            h("p", null, "With fewer workers, the same jobs only take longer."),
            demands,
        ),
        notices = h("div", { class: "notices" }),
        rows = h("tbody"),
        box = h("div");
    const listing = h(
        "section",
        { class: "panel list inert-rows", tabindex: 0, "aria-label": "Workers" },
        table(COLUMNS, rows),
    );
    main.append(h("div", { class: "head" }, h("div", null, title, summary, needs)), notices, box);
    let kinds = [],
        wanted = []; /* kinds with waiting jobs: a fleet need not serve the others */
    let failing = new Set();
    poll(async () => {
        const hosts = await failingHosts();
        failing = new Set(hosts.map(({ host }) => host));
        setChildren(notices, hostNotices(hosts));
    }, 30000);
    on("status", ({ queues }) => {
        kinds = Object.keys(queues);
        wanted = kinds.filter((name) => queues[name].pending > 0);
    });
    on("scaling", ({ kinds: { run, ...others }, pools = { run } }) => {
        const needed = [...Object.values(others), ...Object.values(pools)].filter(({ slots }) => slots > 0);
        needs.hidden = !needed.length;
        setChildren(
            demands,
            needed.map(({ says }) => h("p", null, says)),
        );
    });
    on("workers", ({ workers: all }) => {
        const slots = sum(all.map((w) => (w.drained ? w.busy : w.slots))),
            busy = sum(all.map((w) => w.busy)),
            idle = wanted.filter((name) => !all.some((w) => !w.draining && w.kinds.includes(name)));
        setText(
            title,
            all.length
                ? `${plural(all.length, "worker")}, ${number(busy)} of ${plural(slots, "slot")} busy`
                : "No worker is running",
        );
        setText(
            summary,
            all.length && idle.length
                ? `No worker takes jobs of the ${idle.length > 1 ? "kinds" : "kind"} ${andList(idle)}.`
                : "",
        );
        setChildren(
            rows,
            withNames(all).map((worker) => row(worker, kinds.length, failing)),
        );
        if (!all.length) box.replaceChildren(noWorker());
        else if (!listing.isConnected) box.replaceChildren(listing);
    });
}

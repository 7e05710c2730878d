/* SPDX-License-Identifier: Apache-2.0 */
/* filters.js - the filter controls above the list of jobs, with the count for each choice. */
import { get } from "./api.js";
import { on, pollOnActivity } from "./live.js";
import { h, icon, setChildren } from "./dom.js";
import { groupName } from "./names.js";
import { maySeeAll } from "./roles.js";
import { STATES, timeOfDay, now, number, sum, withOtherNumbers } from "./format.js";

const FIELDS = { sender: "Sender", label: "Label", error: "Error text" };
const MINUTES = { "Last 5 minutes": 5, "Last hour": 60, "Last 6 hours": 360, "Last 24 hours": 1440 };

/* These conditions are set only by links. Each is shown as a chip that removes it. */
const CHIPS = {
    cause: (text) => text,
    similar: withOtherNumbers,
    replaced: () => "Not replaced",
    code: (name) => name,
    pool: (name) => `Pool ${name}`,
    before: (time) => `Before ${timeOfDay(time)}`,
};

export const CONDITIONS = ["state", "kind", "group", "since", "raised", ...Object.keys(FIELDS), ...Object.keys(CHIPS)];

export const queryOf = (filter) => new URLSearchParams(Object.entries(filter).filter(([, value]) => value)).toString();

const ANY_OUTCOME = {
    state: "",
    code: "",
    cause: "",
    similar: "",
    raised: "",
};
const CAUSES_MAX = 8; /* the most frequent ones are shown */

/** Returns a chip for each of the most frequent causes of /jobs/counts. make(condition, cause, children) creates it. */
export const causeChips = (causes, isComplete, make) =>
    [...Map.groupBy(causes, ({ cause }) => cause)] /* a cause is listed once for each error code */
        .slice(0, CAUSES_MAX)
        .map(([cause, entries]) => {
            const condition = entries.some(({ similar }) => similar) ? "similar" : "cause";
            return make(condition, cause, [
                h("span", { class: "count" }, number(sum(entries.map(({ count }) => count))), !isComplete && "+"),
                " ",
                h("span", { title: cause }, CHIPS[condition](cause)),
            ]);
        });

const option = (value, label) => h("option", { value }, label);

/** Adds options, [[value, label], ..], and keeps the selection. */
function addOptions(select, choices) {
    const { value } = select;
    for (const choice of choices) {
        [...select.options].find((old) => old.value === choice[0])?.remove();
        select.append(option(choice[0], choice[1]));
    }
    select.value = value;
}

export class Filters {
    /** filter: the conditions, modified in place. changed: called after each change. */
    constructor(filter, changed) {
        this.filter = filter;
        this.changed = changed;
        this.chips = h("div", { class: "chips" });
        this.tabs = h("div", { class: "tabs", role: "group", "aria-label": "State" });
        this.causes = h("div", { class: "causes", role: "group", "aria-label": "Cause" });
        this.controls = [
            this.kinds(),
            this.groups(),
            this.times(),
            ...Object.keys(FIELDS)
                .filter((name) => name !== "sender" || maySeeAll() || filter.sender)
                .map((name) => this.field(name)),
            this.chips,
        ];
        this.draw();
        this.count = pollOnActivity(() => this.load(), 4500, 50); /* counting may scan every job */
    }

    set(conditions) {
        Object.assign(this.filter, conditions, { after: "" });
        this.draw();
        if (this.counted !== this.query()) this.count();
        this.changed();
    }

    /* ---- controls */

    /** label: of the option that the URL has selected. */
    select(name, label) {
        const el = h(
            "select",
            { class: "field", "aria-label": name, onchange: () => this.set({ [name]: el.value }) },
            option("", `Any ${name}`),
            this.filter[name] && option(this.filter[name], label),
        );
        el.value = this.filter[name];
        return el;
    }

    kinds() {
        const el = this.select("kind", this.filter.kind);
        on("status", ({ queues }) => {
            if (el.options.length <= 2)
                addOptions(
                    el,
                    Object.keys(queues).map((name) => [name, name]),
                );
        });
        return el;
    }

    /* Lists only the newest groups. Each group's own page links to its jobs. */
    groups() {
        const el = this.select("group", groupName({ id: this.filter.group }));
        pollOnActivity(async () => {
            const { groups } = await get("/groups?limit=30");
            addOptions(
                el,
                groups.map((group) => [group.id, groupName(group)]),
            );
            return true;
        });
        return el;
    }

    /* A choice becomes an absolute time, so that a shared URL shows the same jobs. */
    times() {
        const el = h("select", { class: "field", "aria-label": "time" });
        const fill = () => {
            const { since } = this.filter;
            el.replaceChildren(
                option("", "Any time"),
                since && option(since, `Since ${timeOfDay(since, false)}`),
                ...Object.entries(MINUTES).map(([label, minutes]) => option(minutes, label)),
            );
            el.value = since;
        };
        el.addEventListener("change", () => {
            const minutes = Number(el.value);
            this.set({ since: minutes ? new Date(now() - minutes * 60000).toISOString() : el.value });
        });
        el.addEventListener("blur", fill);
        fill();
        return el;
    }

    field(name) {
        return h("input", {
            class: "field",
            type: "search",
            placeholder: FIELDS[name],
            "aria-label": FIELDS[name],
            value: this.filter[name],
            onchange: (e) => this.set({ [name]: e.target.value }),
        });
    }

    /* ---- counts */

    /* Leaves out the conditions for which the response has separate counts. */
    query() {
        return queryOf({ ...this.filter, ...ANY_OUTCOME, after: "" });
    }

    async load() {
        const query = this.query();
        this.counts = await get(`/jobs/counts?${query}`);
        this.counted = query;
        this.draw();
    }

    choice(name, isChosen, conditions, ...children) {
        return h(
            "button",
            { "data-name": name, "aria-pressed": String(isChosen), onclick: () => this.set(conditions) },
            children,
        );
    }

    /** counts: undefined while they are unknown. */
    drawTabs(counts) {
        const { filter } = this,
            count = (n) => counts && h("span", { class: "count" }, number(n), !counts.complete && "+"),
            states = counts?.states ?? {};
        const tab = (name) =>
            this.choice(
                name,
                filter.state === name && !filter.raised,
                { ...ANY_OUTCOME, state: name },
                STATES[name] ?? "All",
                " ",
                count(states[name] ?? sum(Object.values(states))),
            );
        const raised =
            (counts?.raised > 0 || filter.raised) &&
            this.choice(
                "raised",
                Boolean(filter.raised),
                { ...ANY_OUTCOME, raised: "1" },
                "Calls raised ",
                count(counts?.raised),
            );
        setChildren(this.tabs, ["", ...Object.keys(STATES)].map(tab), raised);
    }

    draw() {
        const { filter } = this,
            counts = this.counted === this.query() ? this.counts : undefined,
            causes = filter.state === "failed" && !filter.code ? (counts?.summary ?? counts?.causes ?? []) : [];
        const chip = (name) =>
            h(
                "button",
                { class: "button", onclick: () => this.set({ [name]: "" }) },
                h("span", null, CHIPS[name](filter[name])),
                icon("cross", 12),
            );
        this.drawTabs(counts);
        const withButton = new Set();
        const buttons = causeChips(causes, counts?.complete, (condition, cause, children) => {
            const isOn = filter[condition] === cause;
            if (isOn) withButton.add(condition);
            return this.choice(cause, isOn, { cause: "", similar: "", [condition]: isOn ? "" : cause }, children);
        });
        setChildren(this.causes, buttons);
        setChildren(
            this.chips,
            Object.keys(CHIPS)
                .filter((name) => filter[name] && !withButton.has(name))
                .map(chip),
        );
    }
}

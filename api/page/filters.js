/* SPDX-License-Identifier: Apache-2.0 */
/* filters.js - the filter controls above the list of jobs, with the count for each choice. */
import { get } from "./api.js";
import { on, pollOnActivity } from "./live.js";
import { h, icon, setChildren } from "./dom.js";
import { STATES, timeOfDay, now, number, shortId, sum } from "./format.js";

const FIELDS = { label: "Label", error: "Text of the error" };
const MINUTES = { "Last 5 minutes": 5, "Last hour": 60, "Last 6 hours": 360, "Last 24 hours": 1440 };

/* These conditions are set only by links. Each is shown as a chip that removes it. */
const CHIPS = {
    sender: (name) => `Sent by ${name}`,
    code: (name) => name,
    before: (time) => `Before ${timeOfDay(time)}`,
};

export const CONDITIONS = ["state", "kind", "group", "since", ...Object.keys(FIELDS), ...Object.keys(CHIPS)];

export const queryOf = (filter) => new URLSearchParams(Object.entries(filter).filter(([, value]) => value)).toString();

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
        this.codes = h("div", { class: "codes", role: "group", "aria-label": "Error" });
        this.controls = [
            this.kinds(),
            this.groups(),
            this.times(),
            ...Object.keys(FIELDS).map((name) => this.field(name)),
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
        const el = this.select("group", `Group ${shortId(this.filter.group)}`);
        pollOnActivity(async () => {
            const { groups } = await get("/groups?limit=30");
            addOptions(
                el,
                groups.map(({ id, name }) => [id, name || `Group ${shortId(id)}`]),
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

    /* Leaves out state and code, because the response has a count for each of them. */
    query() {
        return queryOf({ ...this.filter, state: "", code: "", after: "" });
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

    draw() {
        const { filter } = this,
            { states, codes = {}, complete } = this.counted === this.query() ? this.counts : {},
            count = (n) => h("span", { class: "count" }, number(n), !complete && "+"),
            shown = filter.state === "failed" ? codes : {};
        const tab = (name) =>
            this.choice(
                name,
                filter.state === name,
                { state: name, code: "" },
                STATES[name] ?? "All",
                " ",
                states && count(states[name] ?? sum(Object.values(states))),
            );
        const cause = ([name, n]) =>
            this.choice(name, filter.code === name, { code: filter.code === name ? "" : name }, count(n), " ", name);
        const chip = (name) =>
            h(
                "button",
                { class: "button", onclick: () => this.set({ [name]: "" }) },
                CHIPS[name](filter[name]),
                icon("cross", 12),
            );
        setChildren(this.tabs, ["", ...Object.keys(STATES)].map(tab));
        setChildren(
            this.codes,
            Object.entries(shown)
                .sort((a, b) => b[1] - a[1])
                .map(cause),
        );
        setChildren(
            this.chips,
            Object.keys(CHIPS)
                .filter((name) => filter[name] && !(name === "code" && shown[filter.code]))
                .map(chip),
        );
        if (states && this.revealed !== filter.state) this.reveal();
    }

    /* Scrolls to the selected tab: not all tabs fit on a phone. */
    reveal() {
        this.revealed = this.filter.state;
        this.tabs.querySelector("[aria-pressed=true]")?.scrollIntoView({ block: "nearest", inline: "center" });
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* filters.js - the controls above the list of jobs, with how many jobs each choice has. */
import { get } from "./api.js";
import { on, onMove } from "./live.js";
import { h, icon, renew } from "./dom.js";
import { STATES, clock, now, number, short, sum } from "./format.js";

const FIELDS = { label: "Label", error: "Text of the error" };
const MINUTES = { "Last 5 minutes": 5, "Last hour": 60, "Last 6 hours": 360, "Last 24 hours": 1440 };

/* These are set by links; a button takes one away. */
const MARKS = {
    sender: (name) => `Sent by ${name}`,
    code: (name) => name,
    before: (time) => `Before ${clock(time)}`,
};

export const CONDITIONS = ["state", "kind", "group", "since", ...Object.keys(FIELDS), ...Object.keys(MARKS)];

export const queryOf = (filter) => new URLSearchParams(Object.entries(filter).filter(([, value]) => value)).toString();

const option = (value, word) => h("option", { value }, word);

/** Adds choices, [[value, word], ..], and keeps what is chosen. */
function offer(select, choices) {
    const { value } = select;
    for (const choice of choices) {
        [...select.options].find((old) => old.value === choice[0])?.remove();
        select.append(option(choice[0], choice[1]));
    }
    select.value = value;
}

export class Filters {
    /** filter: the conditions, which this changes; changed: called after that. */
    constructor(filter, changed) {
        this.filter = filter;
        this.changed = changed;
        this.marks = h("div", { class: "chips" });
        this.tabs = h("div", { class: "tabs", role: "group", "aria-label": "State" });
        this.codes = h("div", { class: "codes", role: "group", "aria-label": "Error" });
        this.controls = [
            this.kinds(),
            this.groups(),
            this.times(),
            ...Object.keys(FIELDS).map((name) => this.field(name)),
            this.marks,
        ];
        this.draw();
        this.count = onMove(() => this.load(), 4500, 50); /* counting may go through every job */
    }

    set(conditions) {
        Object.assign(this.filter, conditions, { after: "" });
        this.draw();
        if (this.counted !== this.query()) this.count();
        this.changed();
    }

    /* ---- controls */

    /** word: for what the address has chosen. */
    select(name, word) {
        const el = h(
            "select",
            { class: "field", "aria-label": name, onchange: () => this.set({ [name]: el.value }) },
            option("", `Any ${name}`),
            this.filter[name] && option(this.filter[name], word),
        );
        el.value = this.filter[name];
        return el;
    }

    kinds() {
        const el = this.select("kind", this.filter.kind);
        on("status", ({ queues }) => {
            if (el.options.length <= 2)
                offer(
                    el,
                    Object.keys(queues).map((name) => [name, name]),
                );
        });
        return el;
    }

    /* The newest ones; the page of a group leads to the jobs of any other. */
    groups() {
        const el = this.select("group", `Group ${short(this.filter.group)}`);
        onMove(async () => {
            const { groups } = await get("/groups?limit=30");
            offer(
                el,
                groups.map(({ id, name }) => [id, name || `Group ${short(id)}`]),
            );
            return true;
        });
        return el;
    }

    /* A choice becomes a fixed time, so that the address shows a colleague the same jobs. */
    times() {
        const el = h("select", { class: "field", "aria-label": "time" });
        const fill = () => {
            const { since } = this.filter;
            el.replaceChildren(
                option("", "Any time"),
                since && option(since, `Since ${clock(since, false)}`),
                ...Object.entries(MINUTES).map(([word, minutes]) => option(minutes, word)),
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

    /* Without state and code: the counts are those of the choices among them. */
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
        const mark = (name) =>
            h(
                "button",
                { class: "button", onclick: () => this.set({ [name]: "" }) },
                MARKS[name](filter[name]),
                icon("cross", 12),
            );
        renew(this.tabs, ["", ...Object.keys(STATES)].map(tab));
        renew(
            this.codes,
            Object.entries(shown)
                .sort((a, b) => b[1] - a[1])
                .map(cause),
        );
        renew(
            this.marks,
            Object.keys(MARKS)
                .filter((name) => filter[name] && !(name === "code" && shown[filter.code]))
                .map(mark),
        );
        if (states && this.revealed !== filter.state) this.reveal();
    }

    /* On a phone not all tabs have room. */
    reveal() {
        this.revealed = this.filter.state;
        this.tabs.querySelector("[aria-pressed=true]")?.scrollIntoView({ block: "nearest", inline: "center" });
    }
}

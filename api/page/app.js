/* SPDX-License-Identifier: Apache-2.0 */
/* app.js - the frame: who may look, which view stands, keys, light and dark. */
import { accounts } from "./accounts.js";
import { needKey } from "./actions.js";
import { call, json } from "./api.js";
import { door, closed } from "./signin.js";
import { deadCount } from "./health.js";
import { live, on, outage, rest } from "./live.js";
import { h, icon, renew, tip, tipOff, toasts, wheel } from "./dom.js";
import { number } from "./format.js";
import { dead } from "./dead.js";
import { groups } from "./groups.js";
import { job } from "./job.js";
import { jobs } from "./jobs.js";
import { overview } from "./overview.js";
import { mayChange, maySeeAll, setRole } from "./roles.js";
import { running } from "./running.js";
import { schedules } from "./schedules.js";
import { spread } from "./stream.js";
import { tryIt } from "./try.js";
import { workers } from "./workers.js";

/* name in the address, word in the navigation, view, and who is offered it: all without `may` */
const VIEWS = [
    { name: "", word: "Overview", icon: "overview", key: "o", view: overview },
    { name: "running", word: "Running", icon: "running", key: "r", view: running, may: maySeeAll },
    {
        name: "jobs",
        word: "Jobs",
        icon: "jobs",
        key: "j",
        view: (into, place) => (place.id ? job(into, place.id) : jobs(into, place)),
    },
    { name: "groups", word: "Groups", icon: "groups", key: "g", view: groups },
    { name: "schedules", word: "Schedules", icon: "schedules", key: "s", view: schedules, isLess: true },
    { name: "workers", word: "Workers", icon: "workers", key: "w", view: workers, isLess: true, may: maySeeAll },
    { name: "accounts", word: "Accounts", icon: "accounts", key: "a", view: accounts, isLess: true },
    { name: "dead", word: "Dead messages", icon: "dead", key: "d", view: dead, isAlert: true, may: maySeeAll },
    { name: "try", word: "Try it", icon: "try", view: tryIt, isLess: true, may: mayChange },
];

const views = () => VIEWS.filter(({ may }) => !may || may());

const nav = h("ul", { class: "nav" });
let main = h("main", { id: "main", tabindex: -1 }),
    counts = {};

/* ---- navigation --------------------------------------------------------------------------- */

/* Anybody can send a link, and its id goes into paths of calls and into lines for a shell. */
const place = () => {
    const [path, more = ""] = location.hash.replace(/^#\/?/, "").split("?"),
        [name, id = ""] = path.split("/");
    return { name, id: id.replace(/[^\w-]/g, "_"), query: new URLSearchParams(more) };
};

function drawNav() {
    const here = place().name;
    renew(
        nav,
        views().map(({ name, word, icon: sign, isLess, isAlert }) => {
            const many = counts[name];
            return h(
                "li",
                { class: isLess && "less" },
                h(
                    "a",
                    { href: `#/${name}`, "aria-current": here === name && "page" },
                    icon(sign),
                    h("span", null, word.split(" ")[0], h("span", { class: "narrow-off" }, word.replace(/^\S+/, ""))),
                    many > 0 && h("span", { class: isAlert ? "count alert" : "count" }, number(many)),
                ),
            );
        }),
    );
}

function count() {
    const take = (more) => {
        if (Object.keys(more).every((name) => counts[name] === more[name])) return;
        counts = { ...counts, ...more };
        drawNav();
    };
    on("status", (status) => take({ running: status.jobs["in-progress"], workers: status.workers.count }), true);
    on("status", title, true);
    live(async () => take({ dead: await deadCount() }), 60000, true);
}

/** Puts up the view that the address names. */
function show() {
    const { name, id, query } = place(),
        { view } = views().find((v) => v.name === name) ?? VIEWS[0];
    const next = h("main", { id: "main", tabindex: -1 });
    rest();
    tipOff();
    main.replaceWith(next);
    main = next;
    drawNav();
    view(main, { id, query });
    title();
    scrollTo(0, 0);
}

/** A view names itself by its heading, which may change. */
function title() {
    const text = `${main.querySelector("h1")?.textContent || "Fleet"} · Millrace`;
    if (document.title !== text) document.title = text;
}

/* ---- light and dark: the system's, unless somebody chose -------------------------------------- */

const system = matchMedia("(prefers-color-scheme: dark)");

/* A browser may be set to keep nothing: then the choice lasts as long as the page. */
let chosen = null;
try {
    chosen = localStorage.getItem("theme");
} catch {}

function paint() {
    document.documentElement.dataset.theme = chosen ?? (system.matches ? "dark" : "light");
    document.dispatchEvent(new Event("theme"));
}

function turn() {
    chosen = document.documentElement.dataset.theme === "dark" ? "light" : "dark";
    paint();
    try {
        localStorage.setItem("theme", chosen);
    } catch {}
}

/* ---- keys --------------------------------------------------------------------------------------- */

const KEYS = [
    ["/", "open a job by its id"],
    ["j k", "next and previous row"],
    ["x", "pick a row"],
    ["Enter", "open it"],
    ["t", "dark or light"],
    ["?", "this list"],
];
let before = "";

function onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey || event.target.closest("input, select, textarea, dialog"))
        return;
    const wanted = before === "g" && views().find((v) => v.key === event.key);
    before = before === "g" ? "" : event.key;
    if (wanted) location.hash = `#/${wanted.name}`;
    else if (event.key === "/") search(event);
    else if (event.key === "t") turn();
    else if (event.key === "?") help();
    else if (event.key !== "Enter" || !event.target.closest("a, button")) main.keys?.(event.key);
}

function search(event) {
    event.preventDefault();
    if (!document.getElementById("search")) {
        history.pushState(null, "", "#/jobs"); /* unlike a link it tells nobody, so that the view is put up once */
        show();
    }
    document.getElementById("search").focus();
}

function help() {
    const keys = [
        ...views()
            .filter((v) => v.key)
            .map((v) => [`g ${v.key}`, v.word.toLowerCase()]),
        ...KEYS,
    ];
    const dialog = h(
        "dialog",
        { "aria-labelledby": "keys" },
        h(
            "form",
            { method: "dialog" },
            h("h2", { id: "keys" }, "Keys"),
            h(
                "dl",
                { class: "keys" },
                keys.map(([key, what]) => [
                    h(
                        "dt",
                        null,
                        key.split(" ").map((k) => h("kbd", null, k)),
                    ),
                    h("dd", null, what),
                ]),
            ),
            h("div", { class: "acts" }, h("button", { class: "button" }, "Close")),
        ),
    );
    dialog.addEventListener("close", () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
}

/* ---- begin ---------------------------------------------------------------------------------------- */

async function leave() {
    await call("DELETE", "/session");
    spread("trouble", { status: 401 }); /* all tabs ask for a key again */
}

/** Light and dark, the keys, and who is signed in. On a phone it stands below the view, as its navigation has no room. */
const foot = (name, more) =>
    h(
        "div",
        { class: `foot ${more}` },
        more === "phone-only" &&
            h(
                "nav",
                { "aria-label": "More pages" },
                views()
                    .filter((v) => v.isLess)
                    .map((v) => h("a", { class: "button", href: `#/${v.name}` }, icon(v.icon), v.word)),
            ),
        h(
            "div",
            null,
            h("button", { class: "button bare small", onclick: turn }, icon("moon"), "Theme"),
            h("button", { class: "button bare small narrow-off", onclick: help }, h("kbd", null, "?"), "Keys"),
        ),
        name !== undefined &&
            h(
                "p",
                null,
                name ? `Signed in as ${name}. ` : "Signed in. ",
                h("button", { class: "link", onclick: leave }, "Sign out"),
            ),
    );

function frame({ access, name, role }) {
    setRole(role);
    if (access === "signed-in") needKey();
    const skip = h(
        "a",
        {
            class: "skip",
            href: "#main",
            onclick: (e) => {
                e.preventDefault();
                main.focus();
            },
        },
        "To the content",
    );
    document.body.replaceChildren(
        skip,
        h(
            "div",
            { class: "frame" },
            h(
                "header",
                { class: "side" },
                h("a", { class: "brand", href: "#/" }, wheel(), "Millrace"),
                h("nav", { "aria-label": "Pages" }, nav),
                foot(name, "wide-only"),
            ),
            h("div", { class: "content" }, outage, main, foot(name, "phone-only")),
        ),
        toasts,
        tip,
    );
    addEventListener("hashchange", show);
    addEventListener("keydown", onKey);
    show();
    count();
}

async function begin() {
    const session = await json("GET", "/session");
    if (session.access === "key") door(begin);
    else if (session.access === "closed") closed();
    else frame(session);
}

function start() {
    begin().catch((problem) => {
        document.body.replaceChildren(h("main", { class: "door" }, h("p", null, problem.message)));
        setTimeout(start, 2000);
    });
}

paint();
system.addEventListener("change", paint);
const signIn = () => {
    removeEventListener("hashchange", show);
    removeEventListener("keydown", onKey);
    rest(true);
    door(() => location.reload());
};
document.addEventListener("signed-out", signIn, { once: true });
start();

/* SPDX-License-Identifier: Apache-2.0 */
/* app.js - the entry point: session, navigation, keyboard shortcuts and theme. */
import { accounts } from "./accounts.js";
import { needKey } from "./actions.js";
import { call, json } from "./api.js";
import { signInForm, closedPage } from "./signin.js";
import { deadCount } from "./health.js";
import { poll, on, outage, stopTasks } from "./live.js";
import { h, icon, setChildren, tip, hideTip, toasts, logo } from "./dom.js";
import { number } from "./format.js";
import { dead } from "./dead.js";
import { groups } from "./groups.js";
import { job } from "./job.js";
import { jobs } from "./jobs.js";
import { overview } from "./overview.js";
import { mayChange, maySeeAll, setRole } from "./roles.js";
import { running } from "./running.js";
import { schedules } from "./schedules.js";
import { broadcast } from "./stream.js";
import { tryIt } from "./try.js";
import { workers } from "./workers.js";

/* name: in the URL's hash. key: its shortcut after g. isSecondary: on a phone, it is listed in the footer. */
const VIEWS = [
    { name: "", label: "Overview", icon: "overview", key: "o", view: overview },
    { name: "running", label: "Running", icon: "running", key: "r", view: running, isAllowed: maySeeAll },
    {
        name: "jobs",
        label: "Jobs",
        icon: "jobs",
        key: "j",
        view: (into, place) => (place.id ? job(into, place.id) : jobs(into, place)),
    },
    { name: "groups", label: "Groups", icon: "groups", key: "g", view: groups },
    { name: "schedules", label: "Schedules", icon: "schedules", key: "s", view: schedules },
    {
        name: "workers",
        label: "Workers",
        icon: "workers",
        key: "w",
        view: workers,
        isSecondary: true,
        isAllowed: maySeeAll,
    },
    { name: "accounts", label: "Accounts", icon: "accounts", key: "a", view: accounts, isSecondary: true },
    {
        name: "dead",
        label: "Dead messages",
        icon: "dead",
        key: "d",
        view: dead,
        isSecondary: true,
        isAlert: true,
        isAllowed: maySeeAll,
    },
    { name: "try", label: "Try it", icon: "try", view: tryIt, isSecondary: true, isAllowed: mayChange },
];

const views = () => VIEWS.filter(({ isAllowed }) => !isAllowed || isAllowed());

const nav = h("ul", { class: "nav" });
let main = h("main", { id: "main", tabindex: -1 }),
    counts = {};

/* ---- navigation --------------------------------------------------------------------------- */

/* The id is sanitised: links are untrusted, and the id goes into request paths and shell commands. */
const currentRoute = () => {
    const [path, more = ""] = location.hash.replace(/^#\/?/, "").split("?"),
        [name, id = ""] = path.split("/");
    return { name, id: id.replace(/[^\w-]/g, "_"), query: new URLSearchParams(more) };
};

function drawNav() {
    const here = currentRoute().name;
    setChildren(
        nav,
        views().map(({ name, label, icon: iconName, isSecondary, isAlert }) => {
            const count = counts[name];
            return h(
                "li",
                { class: isSecondary && "secondary" },
                h(
                    "a",
                    { href: `#/${name}`, "aria-current": here === name && "page" },
                    icon(iconName),
                    h("span", null, label),
                    count > 0 && h("span", { class: isAlert ? "count alert" : "count" }, number(count)),
                ),
            );
        }),
    );
}

function watchCounts() {
    const update = (more) => {
        if (Object.keys(more).every((name) => counts[name] === more[name])) return;
        counts = { ...counts, ...more };
        drawNav();
    };
    on("status", (status) => update({ running: status.jobs["in-progress"], workers: status.workers.count }), true);
    on("status", updateTitle, true);
    poll(async () => update({ dead: await deadCount() }), 60000, true);
}

/** Shows the view that the URL names. */
function showView() {
    const { name, id, query } = currentRoute(),
        { view } = views().find((v) => v.name === name) ?? VIEWS[0];
    const next = h("main", { id: "main", tabindex: -1 });
    stopTasks();
    hideTip();
    main.replaceWith(next);
    main = next;
    drawNav();
    view(main, { id, query });
    updateTitle();
    scrollTo(0, 0);
}

/** The tab's title follows the view's heading, which may change. */
function updateTitle() {
    const text = `${main.querySelector("h1")?.textContent || "Fleet"} · Millrace`;
    if (document.title !== text) document.title = text;
}

/* ---- theme: the system's, unless the user chose one ------------------------------------------- */

const system = matchMedia("(prefers-color-scheme: dark)");

/* If localStorage is disabled, the choice lasts until the page is closed. */
let chosen = null;
try {
    chosen = localStorage.getItem("theme");
} catch {}

function applyTheme() {
    document.documentElement.dataset.theme = chosen ?? (system.matches ? "dark" : "light");
    document.dispatchEvent(new Event("theme"));
}

function toggleTheme() {
    chosen = document.documentElement.dataset.theme === "dark" ? "light" : "dark";
    applyTheme();
    try {
        localStorage.setItem("theme", chosen);
    } catch {}
}

/* ---- keyboard shortcuts ------------------------------------------------------------------------- */

const KEYS = [
    ["/", "open a job by its id"],
    ["j k", "next and previous row"],
    ["x", "pick a row"],
    ["Enter", "open it"],
    ["t", "dark or light"],
    ["?", "this list"],
];
let lastKey = "";

function onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey || event.target.closest("input, select, textarea, dialog"))
        return;
    const wanted = lastKey === "g" && views().find((v) => v.key === event.key);
    lastKey = lastKey === "g" ? "" : event.key;
    if (wanted) location.hash = `#/${wanted.name}`;
    else if (event.key === "/") search(event);
    else if (event.key === "t") toggleTheme();
    else if (event.key === "?") help();
    else if (event.key !== "Enter" || !event.target.closest("a, button")) main.keys?.(event.key);
}

function search(event) {
    event.preventDefault();
    if (!document.getElementById("search")) {
        history.pushState(null, "", "#/jobs"); /* fires no hashchange, so the view is shown only once */
        showView();
    }
    document.getElementById("search").focus();
}

function help() {
    const keys = [
        ...views()
            .filter((v) => v.key)
            .map((v) => [`g ${v.key}`, v.label.toLowerCase()]),
        ...KEYS,
    ];
    const dialog = h(
        "dialog",
        { "aria-labelledby": "keys" },
        h(
            "form",
            { method: "dialog" },
            h("h2", { id: "keys" }, "Keyboard shortcuts"),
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
            h("div", { class: "actions" }, h("button", { class: "button" }, "Close")),
        ),
    );
    dialog.addEventListener("close", () => dialog.remove());
    document.body.append(dialog);
    dialog.showModal();
}

/* ---- start-up ------------------------------------------------------------------------------------- */

async function signOut() {
    await call("DELETE", "/session");
    broadcast("trouble", { status: 401 }); /* all tabs ask for a key again */
}

/** Theme, shortcuts and the signed-in name. On a phone it is below the view, as the navigation has no space. */
const footer = (name, more) =>
    h(
        "div",
        { class: `foot ${more}` },
        more === "phone-only" &&
            h(
                "nav",
                { "aria-label": "More pages" },
                views()
                    .filter((v) => v.isSecondary)
                    .map((v) => h("a", { class: "button", href: `#/${v.name}` }, icon(v.icon), v.label)),
            ),
        h(
            "div",
            null,
            h("button", { class: "button bare small", onclick: toggleTheme }, icon("moon"), "Theme"),
            h("button", { class: "button bare small narrow-off", onclick: help }, h("kbd", null, "?"), "Shortcuts"),
        ),
        name !== undefined &&
            h(
                "p",
                null,
                name ? `Signed in as ${name}. ` : "Signed in. ",
                h("button", { class: "link", onclick: signOut }, "Sign out"),
            ),
    );

function buildFrame({ access, name, role }) {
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
        "Skip to content",
    );
    document.body.replaceChildren(
        skip,
        h(
            "div",
            { class: "frame" },
            h(
                "header",
                { class: "side" },
                h("a", { class: "brand", href: "#/" }, logo(), "Millrace"),
                h("nav", { "aria-label": "Pages" }, nav),
                footer(name, "wide-only"),
            ),
            h("div", { class: "content" }, outage, main, footer(name, "phone-only")),
        ),
        toasts,
        tip,
    );
    addEventListener("hashchange", showView);
    addEventListener("keydown", onKey);
    showView();
    watchCounts();
}

async function checkSession() {
    const session = await json("GET", "/session");
    if (session.access === "key") signInForm(checkSession);
    else if (session.access === "closed") closedPage();
    else buildFrame(session);
}

function start() {
    checkSession().catch((problem) => {
        document.body.replaceChildren(h("main", { class: "signin" }, h("p", null, problem.message)));
        setTimeout(start, 2000);
    });
}

applyTheme();
system.addEventListener("change", applyTheme);
const signIn = () => {
    removeEventListener("hashchange", showView);
    removeEventListener("keydown", onKey);
    stopTasks(true);
    signInForm(() => location.reload());
};
document.addEventListener("signed-out", signIn, { once: true });
start();

/* SPDX-License-Identifier: Apache-2.0 */
/* output.js - what the program of a job prints, while it runs and afterwards. */
import { json, urlOf } from "./api.js";
import { live } from "./live.js";
import { h, icon, panel, tell } from "./dom.js";

/* It asks, because an answer that waits would hold one of the browser's six connections for each window. */
const EVERY_MS = 500;
const SHOWN = 262144; /* characters: the last ones */
const CALLS = 8; /* in one round: a program may print faster than anybody reads */

/* Colours and movements of a cursor are left out, a line that is written over shows its last form, and other control
 * characters become visible. */
const readable = (text) =>
    text
        .replace(/\x1b\[[0-?]*[ -/]*[@-~]/g, "")
        .split("\n")
        .map((line) => line.split("\r").findLast(Boolean) ?? "")
        .join("\n")
        .replace(/[\x00-\x08\x0b-\x1f]/g, (c) => String.fromCharCode(0x2400 + c.charCodeAt(0)));

class Output {
    constructor(id) {
        this.path = `/jobs/${id}/output`;
        this.next = 0;
        this.attempt = 1;
        this.length = 0;
        this.open = ""; /* the last line, which may be written over yet */
        this.tail = document.createTextNode("");
        this.note = h("p");
        this.box = h(
            "pre",
            { class: "output", tabindex: 0, role: "region", "aria-label": "What it printed" },
            this.tail,
        );
        this.link = h(
            "a",
            { class: "button bare small push", href: urlOf(this.path), download: `${id}.txt`, hidden: true },
            icon("down", 14),
            "Download",
        );
        this.el = panel("Output", [this.note, this.link], this.box);
        live(() => this.load().catch((problem) => this.refused(problem)), EVERY_MS);
    }

    /** True when there is no more to do. */
    async load() {
        for (let i = 0; i < CALLS; i++) {
            const found = await json("GET", `${this.path}?after=${this.next}`, {
                headers: { Accept: "application/json" },
            });
            this.take(found);
            if (found.ended || (this.wasShown && !this.el.isConnected)) return true;
            this.wasShown = this.el.isConnected;
            if (!found.pieces.length) break;
        }
        return false;
    }

    refused(problem) {
        if (problem.status !== 404 && problem.status !== 410) throw problem;
        tell(this.note, "no longer kept");
        return true;
    }

    /* Who has scrolled up to read stays there. */
    take({ pieces, next, ended, live: isLive }) {
        const { box } = this,
            isAtEnd = box.scrollHeight - box.scrollTop - box.clientHeight < 24;
        for (const { attempt, at, text } of pieces) {
            if (attempt !== this.attempt) this.mark(`Attempt ${attempt}`);
            if (at > this.next) this.mark("Some output is missing here");
            this.attempt = attempt;
            this.next = at + new TextEncoder().encode(text).length;
            this.write(text);
        }
        this.next = next;
        this.link.hidden = !next;
        if (isAtEnd) box.scrollTop = box.scrollHeight;
        if (!isLive) tell(this.note, "its worker shows none");
        else if (ended) tell(this.note, next ? "" : "it printed nothing");
        else tell(this.note, next ? "live" : "nothing yet");
    }

    /* Ours, in a form that no program can print. */
    mark(words) {
        if (this.open) this.write("\n");
        this.keep(h("span", null, words));
    }

    write(text) {
        const all = this.open + text,
            end = all.lastIndexOf("\n") + 1;
        if (end) this.keep(document.createTextNode(readable(all.slice(0, end))));
        this.open = all.slice(end).slice(-SHOWN);
        this.tail.data = readable(this.open);
    }

    keep(node) {
        this.tail.before(node);
        this.length += node.textContent.length;
        while (this.length - this.box.firstChild.textContent.length > SHOWN) {
            this.length -= this.box.firstChild.textContent.length;
            this.box.firstChild.remove();
        }
    }
}

/** The panel; null for kinds that run no program. */
export const output = (job) => (["command", "run"].includes(job.kind) ? new Output(job.id).el : null);

/* SPDX-License-Identifier: Apache-2.0 */
/* output.js - the panel with a job's output, during and after its run. */
import { json, urlOf } from "./api.js";
import { poll } from "./live.js";
import { h, icon, panel, setText } from "./dom.js";

/* A short poll, because a long poll in each tab would hold one of the browser's six connections. */
const EVERY_MS = 500;
const SHOWN = 262144; /* the last characters that are kept */
const CALLS = 8; /* requests per round: a program may print without end */

/** Strips ANSI escapes, keeps the last version of an overwritten line, and makes other control characters visible. */
export const readable = (text) =>
    text
        .replace(/\x1b\[[0-?]*[ -/]*[@-~]/g, "")
        .split("\n")
        .map((line) => line.split("\r").findLast(Boolean) ?? "")
        .join("\n")
        .replace(/[\x00-\x08\x0b-\x1f]/g, (c) => String.fromCharCode(0x2400 + c.charCodeAt(0)));

class Output {
    /** shown: output that the page shows elsewhere. The panel is hidden if it has nothing more. */
    constructor(id, shown) {
        this.shown = shown && readable(shown).trim();
        this.path = `/jobs/${id}/output`;
        this.next = 0;
        this.attempt = 1;
        this.length = 0;
        this.partialLine = ""; /* a carriage return may still overwrite it */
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
        poll(() => this.load().catch((problem) => this.onError(problem)), EVERY_MS);
    }

    /** Returns true when polling can stop. */
    async load() {
        for (let i = 0; i < CALLS; i++) {
            const found = await json("GET", `${this.path}?after=${this.next}`, {
                headers: { Accept: "application/json" },
            });
            this.append(found);
            if (found.ended || (this.wasShown && !this.el.isConnected)) return true;
            this.wasShown = this.el.isConnected;
            if (!found.pieces.length) break;
        }
        return false;
    }

    onError(problem) {
        if (problem.status !== 404 && problem.status !== 410) throw problem;
        setText(this.note, "no longer kept");
        return true;
    }

    /* Scrolls to the end unless the user has scrolled up. */
    append({ pieces, next, ended, live: isLive }) {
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
        this.el.hidden = ended && this.box.textContent.trim() === this.shown;
        if (isAtEnd) box.scrollTop = box.scrollHeight;
        if (!isLive) setText(this.note, "its worker shows none");
        else if (ended) setText(this.note, next ? "" : "it printed nothing");
        else setText(this.note, next ? "live" : "nothing yet");
    }

    /* Inserts a note of the page, in a style that no program's output can imitate. */
    mark(words) {
        if (this.partialLine) this.write("\n");
        this.addNode(h("span", null, words));
    }

    write(text) {
        const all = this.partialLine + text,
            end = all.lastIndexOf("\n") + 1;
        if (end) this.addNode(document.createTextNode(readable(all.slice(0, end))));
        this.partialLine = all.slice(end).slice(-SHOWN);
        this.tail.data = readable(this.partialLine);
    }

    addNode(node) {
        this.tail.before(node);
        this.length += node.textContent.length;
        while (this.length - this.box.firstChild.textContent.length > SHOWN) {
            this.length -= this.box.firstChild.textContent.length;
            this.box.firstChild.remove();
        }
    }
}

/** The panel; null for kinds that run no program. */
export const output = (job) =>
    ["command", "run"].includes(job.kind) ? new Output(job.id, job.error?.output).el : null;

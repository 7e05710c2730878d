/* SPDX-License-Identifier: Apache-2.0 */
/* api.js - the calls of the gateway that this page came from. */

import { hear } from "./format.js";

/** What the gateway refused, with the code and the sentence that it gave; "no-answer": it could not be reached. */
export class Problem extends Error {
    constructor(problem) {
        super(problem.detail || problem.title || "The gateway refused this and gave no reason.");
        this.code = problem.code ?? "";
        this.status = problem.status ?? 0;
    }
}

const KEPT_MS = 60000;

/* A proxy may serve the gateway below a prefix. That comes from the link that was opened, and ends up in lines for a
 * shell, so quotes and the like are encoded. */
const PREFIX = new URL("..", import.meta.url).pathname
    .slice(0, -1)
    .replace(/[^\w/%.~@:+=-]/g, (character) => `%${character.charCodeAt(0).toString(16)}`);

/** The URL of a path of the gateway. */
export const urlOf = (path) => `${location.origin}${PREFIX}${path}`;

/** Retry-After is a number of seconds or, from a proxy, perhaps a date. */
function secondsToWait(headers) {
    const after = headers.get("Retry-After"),
        now = Date.parse(headers.get("Date")) || Date.now();
    return Math.max(Number(after) || (Date.parse(after) - now) / 1000 || 1, 1);
}

/** The Response of a call that succeeds; throws a Problem for any other.
 * @param {string} method
 * @param {string} path
 * @param {any} [more] of fetch() */
export async function call(method, path, { headers, ...more } = {}) {
    /* A session may only change something with this header: no other site can make a browser send it. */
    const own = method === "GET" ? {} : { "X-Millrace-Page": "1" };
    const answer = await fetch(urlOf(path), { method, headers: { ...own, ...headers }, ...more }).catch((error) => {
        throw error.name === "AbortError"
            ? error
            : new Problem({ code: "no-answer", detail: "The gateway does not answer." });
    });
    hear(answer.headers.get("Date"));
    /* The rate of the key lets it in soon. Other limits may take hours: of those the person is told. */
    if (answer.status === 429 && !/"(waiting|bytes)"/.test(answer.headers.get("RateLimit") ?? "")) {
        const seconds = secondsToWait(answer.headers) + Math.random();
        await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
        return call(method, path, { headers, ...more });
    }
    if (method !== "GET") answers.clear(); /* what is known may have changed */
    if (answer.ok) return answer;
    const problem = new Problem(await answer.json().catch(() => ({ status: answer.status })));
    if (problem.status === 401 && path !== "/session") document.dispatchEvent(new Event("signed-out"));
    throw problem;
}

export const json = async (method, path, more) => (await call(method, path, more)).json();

const answers = new Map();

/** The JSON of a GET. Parts of the page that ask for the same share an answer that is no older than `fresh` ms. */
export function get(path, fresh = 500) {
    const at = Date.now(),
        known = answers.get(path);
    if (known && at - known.at < fresh) return known.answer;
    for (const [old, { at: then }] of answers) if (at - then > KEPT_MS) answers.delete(old);
    const answer = json("GET", path);
    answers.set(path, { at, answer });
    answer.catch(() => answers.delete(path));
    return answer;
}

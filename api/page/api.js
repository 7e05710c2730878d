/* SPDX-License-Identifier: Apache-2.0 */
/* api.js - requests to the gateway that served this page. */

import { syncClock } from "./format.js";

/** An error response. The code "no-answer" means that the gateway could not be reached. */
export class Problem extends Error {
    constructor(problem) {
        super(problem.detail || problem.title || "The gateway refused this and gave no reason.");
        this.code = problem.code ?? "";
        this.status = problem.status ?? 0;
    }
}

const CACHE_MS = 60000;

/* A proxy may serve the gateway under a path prefix. The prefix comes from the link that was opened and appears in
 * shell commands, so quotes and similar characters are encoded. */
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

/** Returns the Response of a successful request, else throws a Problem.
 * @param {string} method
 * @param {string} path
 * @param {any} [options] as for fetch() */
export async function call(method, path, { headers, ...options } = {}) {
    /* Against CSRF, a session needs this header for changes: other sites cannot make a browser send it. */
    const own = method === "GET" ? {} : { "X-Millrace-Page": "1" };
    const response = await fetch(urlOf(path), { method, headers: { ...own, ...headers }, ...options }).catch(
        (error) => {
            throw error.name === "AbortError"
                ? error
                : new Problem({ code: "no-answer", detail: "The gateway does not answer." });
        },
    );
    syncClock(response.headers.get("Date"));
    /* Waits out the key's rate limit. Other limits may last for hours, so they are reported. */
    if (response.status === 429 && !/"(waiting|bytes)"/.test(response.headers.get("RateLimit") ?? "")) {
        const seconds = secondsToWait(response.headers) + Math.random();
        await new Promise((resolve) => setTimeout(resolve, seconds * 1000));
        return call(method, path, { headers, ...options });
    }
    if (method !== "GET") cache.clear();
    if (response.ok) return response;
    const problem = new Problem(await response.json().catch(() => ({ status: response.status })));
    if (problem.status === 401 && path !== "/session") document.dispatchEvent(new Event("signed-out"));
    throw problem;
}

export const json = async (method, path, options) => (await call(method, path, options)).json();

const cache = new Map();

/** Returns the JSON of a GET. Callers share a cached response that is younger than maxAgeMs. */
export function get(path, maxAgeMs = 500) {
    const at = Date.now(),
        known = cache.get(path);
    if (known && at - known.at < maxAgeMs) return known.response;
    for (const [old, { at: then }] of cache) if (at - then > CACHE_MS) cache.delete(old);
    const response = json("GET", path);
    cache.set(path, { at, response });
    response.catch(() => cache.delete(path));
    return response;
}

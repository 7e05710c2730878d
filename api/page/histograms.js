/* SPDX-License-Identifier: Apache-2.0 */
/* histograms.js - how long jobs wait and run, by kind: the fleet counts them in steps, and GET /metrics has the counts. */
import { call } from "./api.js";

const LINE = /^millrace_job_(wait|run)_seconds_bucket\{kind="([^"]+)",le="([^"]+)"\} (\S+)$/gm;

/** {hash: {wait: [[bound, jobs up to it], ..], run: [..]}, ..} */
export async function times() {
    const text = await (await call("GET", "/metrics")).text(),
        found = {};
    for (const [, what, kind, bound, count] of text.matchAll(LINE))
        (found[kind] ??= { wait: [], run: [] })[what].push([Number(bound.replace("+Inf", "Infinity")), Number(count)]);
    return found;
}

/** The bound within which this part of the jobs came, or undefined without jobs. */
export function within(buckets, part) {
    const all = buckets?.at(-1)?.[1];
    return all ? buckets.find(([, count]) => count >= all * part)[0] : undefined;
}

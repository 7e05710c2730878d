/* SPDX-License-Identifier: Apache-2.0 */
/* histograms.js - the wait and run times of each kind, from the histograms in GET /metrics. */
import { call } from "./api.js";

const LINE = /^millrace_job_(wait|run)_seconds_bucket\{kind="([^"]+)",le="([^"]+)"\} (\S+)$/gm;

/** Returns {hash: {wait: [[upper bound, cumulative count], ..], run: [..]}, ..}. */
export async function fetchHistograms() {
    const text = await (await call("GET", "/metrics")).text(),
        found = {};
    for (const [, what, kind, bound, count] of text.matchAll(LINE))
        (found[kind] ??= { wait: [], run: [] })[what].push([Number(bound.replace("+Inf", "Infinity")), Number(count)]);
    return found;
}

/** Returns the upper bound of the bucket that holds this quantile, or undefined without jobs. */
export function quantile(buckets, part) {
    const all = buckets?.at(-1)?.[1];
    return all ? buckets.find(([, count]) => count >= all * part)[0] : undefined;
}

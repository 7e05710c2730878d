/* SPDX-License-Identifier: Apache-2.0 */
/* histograms.js - the wait and run times of each kind in a period. */
import { get } from "./api.js";

/** Returns {hash: {wait: [[upper bound, cumulative count], ..], run: [..]}, ..} for the last `hours`. */
export async function fetchHistograms(hours) {
    const times = await get(`/history/times?period=${hours * 3600}`, 5000);
    const { bounds, kinds } = times.fine;
    const cumulative = (counts) => {
        let total = 0;
        return counts.map((count, i) => [bounds[i] ?? Infinity, (total += count)]);
    };
    return Object.fromEntries(
        Object.entries(kinds).map(([name, { wait, run }]) => [name, { wait: cumulative(wait), run: cumulative(run) }]),
    );
}

/** Returns the upper bound of the bucket that holds this quantile, or undefined without jobs. */
export function quantile(buckets, part) {
    const all = buckets?.at(-1)?.[1];
    return all ? buckets.find(([, count]) => count >= all * part)[0] : undefined;
}

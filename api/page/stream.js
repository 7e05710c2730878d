/* SPDX-License-Identifier: Apache-2.0 */
/* stream.js - one GET /events for all tabs: a browser has six connections for a host.
 *
 * Each tab that is seen tells the others once a second which events it wants. The one that has been seen longest reads
 * the stream and passes every event on. A hidden tab takes no part, so it does not matter when the browser freezes it.
 * Web Locks would elect one only over HTTPS, and browsers of phones lack shared workers. */
import { Problem, call, urlOf } from "./api.js";

const BEAT_MS = 1000;
const GREETING_MS = 50; /* for the others to answer a new tab, before it reads the stream itself */
const GONE_MS = 3500; /* a tab that is silent for so long has crashed */
const SILENT_MS = 10000; /* a stream that is silent for so long is lost: `status` comes each second */

const channel = new BroadcastChannel(urlOf("/events")); /* one host may serve several fleets */
const others = new Map(); /* by rank: {types, at} */

let wanted = [],
    deliver,
    rank = 0; /* since when this tab takes part; 0: it does not */
let reading = null; /* {types, stop, at, latest}, in the tab that reads */

/** From now on f(type, data) gets these events, and "trouble" with the fields of a Problem. */
export function subscribe(types, f) {
    deliver = f;
    if (types.join() === wanted.join()) return;
    wanted = types;
    beat(true);
}

/** To this tab and all others. */
export function spread(type, data) {
    channel.postMessage({ type, data });
    deliver(type, data);
}

/* ---- reading ---------------------------------------------------------------------------- */

async function* events(types, signal) {
    const answer = await call("GET", `/events?types=${types}`, { signal, cache: "no-store" }),
        reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    for (let rest = "", piece; !(piece = await reader.read()).done;) {
        const whole = (rest + piece.value).split("\n\n");
        rest = whole.pop();
        for (const text of whole) {
            const [, type, data] = text.match(/^event: (\w+)\ndata: (.*)$/s) ?? [];
            if (type) yield [type, JSON.parse(data)];
        }
    }
}

/* Not by EventSource, which does not say why it was refused. The next beat begins anew what has ended. */
async function read(types) {
    const own = (reading = { types, stop: new AbortController(), at: Date.now(), latest: new Map() });
    try {
        for await (const [type, data] of events(types, own.stop.signal)) {
            own.at = Date.now();
            own.latest.set(type, data);
            spread(type, data);
        }
    } catch (error) {
        if (error instanceof Problem) spread("trouble", { status: error.status, detail: error.message });
    }
    own.stop.abort();
    if (reading === own) reading = null;
}

function stop() {
    reading?.stop.abort();
    reading = null;
}

/* ---- who reads -------------------------------------------------------------------------- */

function elect() {
    for (const [other, { at }] of others) if (Date.now() - at > GONE_MS) others.delete(other);
    const isFirst = rank && [...others.keys()].every((other) => other > rank),
        types = [...new Set([...wanted, ...[...others.values()].flatMap((tab) => tab.types)])].sort().join();
    if (isFirst && reading?.types === types) return;
    stop();
    if (isFirst) read(types);
}

/** isNew: the others answer at once, and the reader repeats the latest events. */
function beat(isNew) {
    if (document.hidden || !wanted.length) {
        if (rank) channel.postMessage({ rank, types: [] });
        rank = 0;
        stop();
        return;
    }
    rank ||= Date.now() + Math.random();
    channel.postMessage({ rank, types: wanted, isNew });
    if (reading && Date.now() - reading.at > SILENT_MS) {
        stop();
        spread("trouble", { detail: "The gateway does not answer." });
    }
    setTimeout(elect, GREETING_MS);
}

channel.onmessage = ({ data: message }) => {
    if (!rank) return;
    if (message.type) return deliver(message.type, message.data);
    if (message.types.length) others.set(message.rank, { types: message.types, at: Date.now() });
    else others.delete(message.rank);
    if (message.isNew) for (const [type, data] of reading?.latest ?? []) channel.postMessage({ type, data });
    if (message.isNew || !message.types.length) beat(false);
};

document.addEventListener("visibilitychange", () => beat(true));
setInterval(beat, BEAT_MS, false);

/* SPDX-License-Identifier: Apache-2.0 */
/* stream.js - one GET /events for all tabs, because a browser allows only six connections per host.
 *
 * Once a second, each visible tab broadcasts which events it wants. The tab that has been visible longest is the
 * leader: it reads the stream and forwards every event. Hidden tabs take no part, so the browser may freeze them. Web
 * Locks would need HTTPS, and mobile browsers lack shared workers. */
import { Problem, call, urlOf } from "./api.js";

const BEAT_MS = 1000;
const ELECTION_MS = 50; /* time for other tabs to answer a new tab */
const GONE_MS = 3500; /* a tab that is silent for this long has crashed */
const SILENT_MS = 10000; /* a stream that is silent for this long is lost: `status` comes each second */

const channel = new BroadcastChannel(urlOf("/events")); /* one host may serve several fleets */
const others = new Map(); /* by rank: {types, at} */

let wanted = [],
    deliver,
    rank = 0; /* when this tab joined; 0 while it takes no part */
let leader = null; /* {types, stop, at, latest} if this tab is the leader */

/** Calls f(type, data) for these event types, and for "trouble" with the fields of a Problem. */
export function subscribe(types, f) {
    deliver = f;
    if (types.join() === wanted.join()) return;
    wanted = types;
    heartbeat(true);
}

/** Delivers an event to this tab and all others. */
export function broadcast(type, data) {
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

/* Uses fetch, because EventSource hides the reason for a refusal. The next heartbeat reopens an ended stream. */
async function read(types) {
    const own = (leader = { types, stop: new AbortController(), at: Date.now(), latest: new Map() });
    try {
        for await (const [type, data] of events(types, own.stop.signal)) {
            own.at = Date.now();
            own.latest.set(type, data);
            broadcast(type, data);
        }
    } catch (error) {
        if (error instanceof Problem) broadcast("trouble", { status: error.status, detail: error.message });
    }
    own.stop.abort();
    if (leader === own) leader = null;
}

function stop() {
    leader?.stop.abort();
    leader = null;
}

/* ---- leader election -------------------------------------------------------------------- */

function elect() {
    for (const [other, { at }] of others) if (Date.now() - at > GONE_MS) others.delete(other);
    const isFirst = rank && [...others.keys()].every((other) => other > rank),
        types = [...new Set([...wanted, ...[...others.values()].flatMap((tab) => tab.types)])].sort().join();
    if (isFirst && leader?.types === types) return;
    stop();
    if (isFirst) read(types);
}

/** isNew: the other tabs answer at once, and the leader repeats the latest events. */
function heartbeat(isNew) {
    if (document.hidden || !wanted.length) {
        if (rank) channel.postMessage({ rank, types: [] });
        rank = 0;
        stop();
        return;
    }
    rank ||= Date.now() + Math.random();
    channel.postMessage({ rank, types: wanted, isNew });
    if (leader && Date.now() - leader.at > SILENT_MS) {
        stop();
        broadcast("trouble", { detail: "The gateway does not answer." });
    }
    setTimeout(elect, ELECTION_MS);
}

channel.onmessage = ({ data: message }) => {
    if (!rank) return;
    if (message.type) return deliver(message.type, message.data);
    if (message.types.length) others.set(message.rank, { types: message.types, at: Date.now() });
    else others.delete(message.rank);
    if (message.isNew) for (const [type, data] of leader?.latest ?? []) channel.postMessage({ type, data });
    if (message.isNew || !message.types.length) heartbeat(false);
};

document.addEventListener("visibilitychange", () => heartbeat(true));
setInterval(heartbeat, BEAT_MS, false);

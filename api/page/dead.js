/* SPDX-License-Identifier: Apache-2.0 */
/* dead.js - messages that no worker could read as a job, and why. */
import { once } from "./actions.js";
import { get } from "./api.js";
import { live } from "./live.js";
import { empty, h, kind, renew, table } from "./dom.js";
import { mayOperate } from "./roles.js";
import { ago, bytes, many, short } from "./format.js";

const MOST = 1000;

function row(message, again) {
    const reason = message.jobs ? `${message.reason} (${many(message.jobs.length, "job")})` : message.reason;
    const replay = async () => {
        await once({
            method: "POST",
            path: `/dead/${encodeURIComponent(message.id)}/replay`,
            title: "Replay this message?",
            act: "Replay it",
            keep: "Leave it",
            done: "The message is in its queue again.",
            text: `It goes to the queue of its kind once more. The reason why it is here: ${reason}`,
        });
        again();
    };
    return h(
        "tr",
        null,
        h("td", { class: "reason keep w" }, reason),
        h("td", { class: "keep k" }, message.kind ? kind(message.kind) : h("span", { class: "soft" }, "unknown")),
        h(
            "td",
            { class: "mono id", title: message.id },
            message.id ? short(message.id) : h("span", { class: "soft" }, "none"),
        ),
        h("td", { class: "right" }, bytes(message.bytes)),
        h("td", { class: "right soft" }, message.received && ago(message.received)),
        h(
            "td",
            { class: "right keep t" },
            mayOperate() &&
                message.id &&
                h(
                    "button",
                    { class: "button small", "aria-label": `Replay ${message.id}`, onclick: replay },
                    "Replay…",
                ),
        ),
    );
}

const COLUMNS = [
    ["Reason", 0],
    ["Kind", 110],
    ["Message", 110],
    ["Size", 84, true],
    ["Since", 124, true],
    ["", 110],
];

export function dead(main) {
    const title = h("h1", null, "Dead messages"),
        more = h("p"),
        rows = h("tbody"),
        box = h("div");
    const listing = h("section", { class: "panel list still" }, table(COLUMNS, rows));
    main.append(h("div", { class: "head" }, h("div", null, title, more)), box);
    const again = live(async () => {
        const { dead: messages, count } = await get(`/dead?limit=${MOST}`);
        more.textContent = count
            ? `No worker could read ${count === 1 ? "this message" : "these messages"} as a job. Correct the program that sent ${count === 1 ? "it" : "them"}; replay what may run after all.`
            : "";
        title.textContent = count ? many(count, "dead message") : "Dead messages";
        renew(
            rows,
            messages.map((message) => row(message, again)),
        );
        if (!count)
            box.replaceChildren(
                empty(
                    "None",
                    "A message that no worker can read as a job is kept here, with the reason, until somebody replays it.",
                ),
            );
        else if (!listing.isConnected) box.replaceChildren(listing);
    }, 10000);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* dead.js - the view of the dead queue: messages that no worker could read as a job. */
import { confirmAndCall } from "./actions.js";
import { get } from "./api.js";
import { poll } from "./live.js";
import { empty, h, kind, setChildren, table } from "./dom.js";
import { mayOperate } from "./roles.js";
import { ago, bytes, plural, shortId } from "./format.js";

const LIMIT = 1000;

function row(message, reload) {
    const reason = message.jobs ? `${message.reason} (${plural(message.jobs.length, "job")})` : message.reason;
    const replay = async () => {
        await confirmAndCall({
            method: "POST",
            path: `/dead/${encodeURIComponent(message.id)}/replay`,
            title: "Replay this message?",
            okLabel: "Replay it",
            cancelLabel: "Leave it",
            done: "The message is in its queue again.",
            text: `It is sent to its kind's queue again. It was rejected because: ${reason}`,
        });
        reload();
    };
    return h(
        "tr",
        null,
        h("td", { class: "reason keep w" }, reason),
        h("td", { class: "keep k" }, message.kind ? kind(message.kind) : h("span", { class: "soft" }, "unknown")),
        h(
            "td",
            { class: "mono id", title: message.id },
            message.id ? shortId(message.id) : h("span", { class: "soft" }, "none"),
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
        summary = h("p"),
        rows = h("tbody"),
        box = h("div");
    const listing = h("section", { class: "panel list inert-rows" }, table(COLUMNS, rows));
    main.append(h("div", { class: "head" }, h("div", null, title, summary)), box);
    const reload = poll(async () => {
        const { dead: messages, count } = await get(`/dead?limit=${LIMIT}`);
        summary.textContent = count
            ? `No worker could read ${count === 1 ? "this message" : "these messages"} as a job. Correct the program that sent ${count === 1 ? "it" : "them"}, or replay what can run now.`
            : "";
        title.textContent = count ? plural(count, "dead message") : "Dead messages";
        setChildren(
            rows,
            messages.map((message) => row(message, reload)),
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

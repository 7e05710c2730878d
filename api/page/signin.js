/* SPDX-License-Identifier: Apache-2.0 */
/* signin.js - signing in, and why the page stays closed. */
import { call } from "./api.js";
import { h, wheel } from "./dom.js";

const brand = () => h("h1", { class: "brand" }, wheel(28), "Millrace");

/** Asks for a key until the gateway knows it; done: what follows. */
export function door(done) {
    const key = h("input", {
        class: "field",
        type: "password",
        id: "key",
        autocomplete: "current-password",
        required: true,
        "aria-describedby": "hint",
    });
    const user = h("input", {
        class: "unseen",
        autocomplete: "username",
        value: "Millrace",
        tabindex: -1,
        "aria-hidden": "true",
    }); // for password managers
    const wrong = h("p", { class: "wrong", role: "alert" });
    const enter = async (event) => {
        event.preventDefault();
        wrong.replaceChildren();
        try {
            await signIn(key.value);
            done();
        } catch (problem) {
            wrong.textContent = problem.status === 401 ? "This gateway does not know that key." : problem.message;
            key.select();
        }
    };
    document.title = "Sign in · Millrace";
    document.body.replaceChildren(
        h(
            "main",
            { class: "door" },
            h(
                "form",
                { onsubmit: enter },
                brand(),
                h(
                    "div",
                    { class: "form" },
                    user,
                    h("label", { for: "key" }, "Key"),
                    key,
                    h("p", { class: "soft", id: "hint" }, "One of those in the gateway's key file."),
                    wrong,
                ),
                h("button", { class: "button main" }, "Sign in"),
            ),
        ),
    );
    key.focus();
}

/* The key travels in a header, as programs send it, so that it stands in no address. */
function signIn(key) {
    const isSendable = /^[\x21-\x7e]+$/.test(key);
    return isSendable
        ? call("POST", "/session", { headers: { Authorization: `Bearer ${key}` } })
        : Promise.reject({ status: 401 });
}

/** A gateway without keys that others can reach. */
export function closed() {
    document.title = "Closed · Millrace";
    document.body.replaceChildren(
        h(
            "main",
            { class: "door" },
            h(
                "div",
                null,
                brand(),
                h("p", null, "This page is closed, because other machines can reach this gateway and it has no keys."),
                h(
                    "p",
                    null,
                    "To open it, give the gateway a key file (",
                    h("code", null, "MILLRACE_API_KEY_FILE"),
                    ") and sign in with one of its keys, or let it listen on loopback alone.",
                ),
            ),
        ),
    );
}

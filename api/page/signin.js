/* SPDX-License-Identifier: Apache-2.0 */
/* signin.js - the sign-in form, and the notice of a closed page. */
import { call } from "./api.js";
import { h, logo } from "./dom.js";

const brand = () => h("h1", { class: "brand" }, logo(28), "Millrace");

/* An invitation starts with its key (docs/reference/invitations.md). */
const keyOf = (text) => text.match(/^\s*(millrace-invitation-\w+)\./)?.[1] ?? text;

/** Asks for a key until the gateway accepts one, then calls done. */
export function signInForm(done) {
    const key = h("input", {
        class: "field",
        type: "password",
        id: "key",
        autocomplete: "current-password",
        required: true,
        "aria-describedby": "hint",
    });
    const user = h("input", {
        class: "sr-only",
        autocomplete: "username",
        value: "Millrace",
        tabindex: -1,
        "aria-hidden": "true",
    }); // for password managers
    const error = h("p", { class: "form-error", role: "alert" });
    const enter = async (event) => {
        event.preventDefault();
        error.replaceChildren();
        try {
            await signIn(keyOf(key.value));
            done();
        } catch (problem) {
            error.textContent = problem.status === 401 ? "This gateway does not know that key." : problem.message;
            key.select();
        }
    };
    document.title = "Sign in · Millrace";
    document.body.replaceChildren(
        h(
            "main",
            { class: "signin" },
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
                    h(
                        "p",
                        { class: "soft", id: "hint" },
                        "Your API key, as in MILLRACE_API_KEY. The operator of this fleet can give you one.",
                    ),
                    error,
                ),
                h("button", { class: "button main" }, "Sign in"),
            ),
        ),
    );
    key.focus();
}

/* The key is sent in a header, so that it never appears in a URL. */
function signIn(key) {
    const isSendable = /^[\x21-\x7e]+$/.test(key);
    return isSendable
        ? call("POST", "/session", { headers: { Authorization: `Bearer ${key}` } })
        : Promise.reject({ status: 401 });
}

/** For a gateway that has no keys and is reachable from the network. */
export function closedPage() {
    document.title = "Closed · Millrace";
    document.body.replaceChildren(
        h(
            "main",
            { class: "signin" },
            h(
                "div",
                null,
                brand(),
                h("p", null, "This page is closed. A gateway without keys shows it only to its owner, on loopback."),
                h(
                    "p",
                    null,
                    "To open it, give the gateway a key file (",
                    h("code", null, "MILLRACE_API_KEY_FILE"),
                    ") and sign in with a key. On loopback, it also admits the members of ",
                    h("code", null, "MILLRACE_ADMIN_GROUP"),
                    ".",
                ),
            ),
        ),
    );
}

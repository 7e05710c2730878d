/* SPDX-License-Identifier: Apache-2.0 */
/* session.c - signing in: GET, POST and DELETE /session.
 *
 * POST reads the key from the Authorization header, so the key appears in no URL or form, and responds with a cookie.
 * The gateway stores nothing: any gateway that has the key can decrypt the cookie. */
#include "api/auth/session.h"

#include <string.h>
#include <strings.h>

#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/auth/local_users.h"
#include "api/gateway.h"
#include "common/net/address.h"
#include "common/clock.h"
#include "common/log.h"

#define COOKIE "millrace"
#define LIFETIME_S 604800 /* a week */

const struct key *session_key(const struct request *r, const struct auth *auth)
{
    bool is_change = strcmp(request_route(r)->method, "GET") != 0;

    if (is_change && !request_header(r, "X-Millrace-Page"))
        return NULL;
    return session_find(auth, request_cookie(r, COOKIE), wall_ms());
}

/* Without keys, the page is available only if the gateway listens on loopback, and only to the users that it admits. */
static bool is_closed(const struct request *r)
{
    const struct settings  *s = &request_gateway(r)->settings;
    struct sockaddr_storage address;
    struct fault            why;

    return address_read(s->listen, (int)s->port, &address, &why) || !address_is_loopback(&address) ||
           local_users_check(r, &why);
}

/* The field access is "open", "closed", "key" (one is needed), or "signed-in" with the key's name and role. */
static void answer_access(struct request *r, const char *name, enum role role)
{
    struct gateway *gw = request_gateway(r);
    const char     *open = is_closed(r) ? "closed" : "open";
    struct buf      body = {0};

    buf_printf(&body, "{\"access\":\"%s\"", name ? "signed-in" : gw->auth ? "key" : open);
    if (name) {
        buf_text(&body, ",\"name\":");
        buf_json(&body, name);
        buf_printf(&body, ",\"role\":\"%s\"", role_name(role));
    }
    buf_text(&body, "}\n");
    request_add_header(r, "Cache-Control", "no-store");
    request_answer(r, 200, "application/json", &body);
}

static void session_get_end(struct request *r)
{
    const struct auth *auth = request_gateway(r)->auth;
    const struct key  *key = auth ? session_find(auth, request_cookie(r, COOKIE), wall_ms()) : NULL;

    answer_access(r, key ? key->name : NULL, key ? key->role : ROLE_ADMIN);
}

/* An untrusted proxy may have terminated TLS, so the scheme of the browser's Origin counts too. */
static bool is_over_tls(const struct request *r)
{
    const char *origin = request_header(r, "Origin");

    return request_is_secure(r) || (origin && !strncasecmp(origin, "https://", 8));
}

static void set_cookie(struct request *r, const char *value, int lifetime_s)
{
    const char *prefix = request_prefix(r);
    struct buf  cookie = {0};

    buf_printf(&cookie, COOKIE "=%s; Path=%s; Max-Age=%d; HttpOnly; SameSite=Strict%s", value, *prefix ? prefix : "/",
               lifetime_s, is_over_tls(r) ? "; Secure" : "");
    request_add_header(r, "Set-Cookie", cookie.data);
    buf_free(&cookie);
}

static void session_post_end(struct request *r)
{
    const struct caller *caller = request_caller(r);
    struct buf           session = {0};
    char                 peer[PEER_BYTES];

    if (!request_gateway(r)->auth || caller->by_session) { /* no keys, or already signed in */
        session_get_end(r);
    } else if (!session_seal(request_header(r, "Authorization"), wall_ms() + LIFETIME_S * INT64_C(1000), &session)) {
        request_fail(r, ERR_KEY, "this key is too long for a browser's cookie; programs can use it");
    } else {
        set_cookie(r, session.data, LIFETIME_S);
        request_peer(r, peer);
        log_event(EVENT_SIGNED_IN, LOG_BY(r), LOG_TEXT("role", role_name(caller->role)), LOG_TEXT("peer", peer));
        answer_access(r, caller->name, caller->role);
    }
    buf_free(&session);
}

static void session_delete_end(struct request *r)
{
    set_cookie(r, "", 0);
    request_answer_empty(r, 204);
}

const struct handler session_handler = {NULL, NULL, session_get_end, NULL};
const struct handler session_begin_handler = {NULL, NULL, session_post_end, NULL};
const struct handler session_end_handler = {NULL, NULL, session_delete_end, NULL};

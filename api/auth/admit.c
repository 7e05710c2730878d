/* SPDX-License-Identifier: Apache-2.0 */
/* admit.c - makes, copies and frees callers (caller.h). A request's key comes from its Authorization header, or else
 * from its session cookie. */
#include "api/auth/admit.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/auth/local_users.h"
#include "api/auth/quota.h"
#include "api/auth/session.h"
#include "api/gateway.h"
#include "api/reply/errors.h"
#include "api/reply/hold.h"
#include "api/reply/reads.h"
#include "common/clock.h"

#define RECHECK_MS 2000       /* how often the key of a long request is looked up again */
#define SMALL_BODY_BYTES 1024 /* a raw input of this size needs no blob, whatever MILLRACE_INLINE_MAX is */

static struct caller find_caller(const struct request *r, const struct auth *keys)
{
    const struct auth *all = keys ? keys : request_gateway(r)->senders;
    const struct key  *key = all ? auth_find(all, request_header(r, "Authorization")) : NULL;
    struct caller      c = {.role = ROLE_ADMIN, .shares_idempotency = true};

    if (!key && keys) {
        key = session_key(r, keys);
        c.by_session = key;
    }
    c.has_expired = key && key->expires_ms && wall_ms() >= key->expires_ms;
    if (!key || c.has_expired)
        return c;
    c.name = xstrdup(key->name);
    c.shares_idempotency = key->shares_idempotency;
    if (keys || local_users_check(r, NULL)) { /* another user gets in by a key for programs, but only with its role */
        c.role = key->role;
        c.quota = key->quota;
    }
    return c;
}

struct http_client admit_identify(const struct request *r, const struct auth *keys)
{
    struct caller *c = xmalloc(sizeof *c);

    *c = find_caller(r, keys);
    return (struct http_client){.caller = c,
                                .name = c->name,
                                .has_key = keys && c->name && !c->by_session,
                                .is_public = request_route(r)->access == ACCESS_OPEN};
}

static bool needs_store(const struct request *r)
{
    const struct route  *route = request_route(r);
    const struct caller *c = request_caller(r);

    if (route->hold == HOLD_NEVER)
        return false;
    if (route->hold == HOLD_UNLESS_REPLICA && !access_sole_sender(c) && read_uses_replica(r))
        return false;
    for (const enum err *e = route->errors; e && *e; e++)
        if (*e == ERR_STORE_DOWN)
            return true;
    return route->space && c->quota.bytes; /* an upload that is counted */
}

static bool has_large_body(const struct request *r)
{
    return request_body_length(r) < 0 || request_body_length(r) > SMALL_BODY_BYTES;
}

static void resume(struct request *r)
{
    struct caller *c = request_caller(r);

    if (has_large_body(r)) {
        c->released_bodies = &request_gateway(r)->released_bodies;
        ++*c->released_bodies;
    }
    request_release(r);
}

static void on_hold_ended(void *ctx, bool may_continue)
{
    struct request *r = ctx;

    if (!may_continue)
        request_fail(r, ERR_STORE_DOWN, NO_STORE);
    else if (request_has_lost_key(r))
        request_fail(r, ERR_KEY, "the key of this call was removed or changed meanwhile");
    else
        resume(r);
}

/* Held requests continue together, which would exceed a rate that their client has kept to. So they are not counted,
 * and only as many are held as the rate allows during the longest outage. */
static void hold_for_store(struct request *r)
{
    const struct caller *c = request_caller(r);
    struct hold          hold = {.request = r, .fn = on_hold_ended, .ctx = r, .has_large_body = has_large_body(r)};

    if (c->quota.rate) {
        hold.sender = c->name;
        hold.sender_max = c->quota.rate * (1 + request_gateway(r)->settings.hold_s / c->quota.window_s);
    }
    if (holds_add(&hold))
        request_hold(r);
    else
        request_fail(r, ERR_STORE_DOWN, NO_STORE);
}

void admit_request(struct request *r)
{
    const struct caller *c = request_caller(r);
    struct fault         why;

    if (request_route(r)->access == ACCESS_OPEN)
        return;
    if (request_gateway(r)->auth && !c->name)
        request_fail(r, c->has_expired ? ERR_KEY : ERR_KEY_UNKNOWN,
                     c->has_expired ? "this key has expired"
                                    : "send a key that the gateway knows: Authorization: Bearer KEY");
    else if ((!c->name && local_users_check(r, &why)) || access_check(r, &why))
        request_fail_why(r, &why);
    else if (store_is_holding(request_gateway(r)->store) && needs_store(r))
        hold_for_store(r);
    else if (c->quota.rate)
        quota_count_request(r);
}

void admit_release(struct caller *c)
{
    if (c->released_bodies)
        --*c->released_bodies;
    caller_free(c);
    free(c);
}

bool request_has_lost_key(struct request *r)
{
    const struct auth *keys = request_gateway(r)->auth;
    struct caller     *c = request_caller(r), now;
    bool               is_same;

    if (!c->name || mono_ms() - c->checked_ms < RECHECK_MS)
        return false;
    now = find_caller(r, keys);
    is_same = now.name && !strcmp(now.name, c->name) && now.role == c->role;
    caller_free(&now);
    if (is_same)
        c->checked_ms = mono_ms();
    return !is_same;
}

bool caller_recall(const char *name, const struct gateway *gw, struct caller *out)
{
    const struct auth *keys = gw->auth ? gw->auth : gw->senders;
    const struct key  *key = keys && *name ? auth_sender(keys, name, wall_ms()) : NULL;

    if (keys && *name && !key)
        return false;
    *out = (struct caller){.name = xstrdup(name), .role = ROLE_ADMIN, .shares_idempotency = true, .is_recalled = true};
    if (key)
        out->shares_idempotency = key->shares_idempotency;
    if (key && gw->auth) { /* else the owner may have made the schedule, whatever the role of the key */
        out->role = key->role;
        out->quota = key->quota;
    }
    return true;
}

void caller_copy(const struct caller *from, struct caller *out)
{
    *out = *from;
    out->name = from->name ? xstrdup(from->name) : NULL;
}

void caller_free(struct caller *c)
{
    free(c->name);
    c->name = NULL;
}

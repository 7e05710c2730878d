/* SPDX-License-Identifier: Apache-2.0 */
/* caller.c - see the header. */
#include "api/auth/caller.h"

#include <stdlib.h>

#include "api/auth/auth.h"
#include "api/http/http.h"
#include "api/auth/session.h"
#include "common/buf.h"
#include "common/clock.h"

void caller_find(const struct request *r, const struct auth *keys, const struct auth *senders, struct caller *out)
{
    const struct auth *all = keys ? keys : senders;
    const struct key  *key = all ? auth_find(all, request_header(r, "Authorization")) : NULL;

    *out = (struct caller){.role = ROLE_ADMIN, .is_plain = true};
    if (!key && keys) {
        key = session_key(r, keys);
        out->by_session = key;
    }
    if (!key)
        return;
    out->is_late = key->expires_ms && wall_ms() >= key->expires_ms;
    if (out->is_late)
        return;
    out->name = xstrdup(key->name);
    out->is_plain = key->is_plain;
    if (keys) {
        out->role = key->role;
        out->quota = key->quota;
    }
}

bool caller_recall(const char *name, const struct auth *keys, struct caller *out)
{
    const struct key *key = keys && *name ? auth_sender(keys, name, wall_ms()) : NULL;

    if (keys && *name && !key)
        return false;
    *out = (struct caller){.name = xstrdup(name), .role = ROLE_ADMIN, .is_plain = true, .is_recalled = true};
    if (key) {
        out->role = key->role;
        out->is_plain = key->is_plain;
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

/* SPDX-License-Identifier: Apache-2.0 */
/* caller.c - callers that outlive a request. admit.c makes the caller of a request. */
#include "api/auth/caller.h"

#include <stdlib.h>

#include "api/auth/auth.h"
#include "common/buf.h"
#include "common/clock.h"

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

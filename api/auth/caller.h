/* SPDX-License-Identifier: Apache-2.0 */
/* caller.h - the identity and rights behind a request or a schedule, copied from its key. */
#ifndef MILLRACE_CALLER_H
#define MILLRACE_CALLER_H

#include "api/auth/keyfile.h"

struct gateway;

struct caller {
    char        *name; /* of the key, owned; "": the key has no name. NULL: the request has no valid key */
    enum role    role; /* admin if the caller needs no key */
    bool         shares_idempotency; /* as the key does, or because the request has no key */
    bool         by_session;         /* the key came from a session cookie */
    bool         has_expired;        /* the key has, so name is NULL */
    bool         is_recalled; /* made by caller_recall: its programs were checked when the schedule was accepted */
    struct quota quota;
    int64_t      checked_ms;      /* mono: when request_has_lost_key last found the key */
    int         *released_bodies; /* the gateway's counter, if it includes this request; else NULL */
};

/* Rebuilds the caller of an earlier request, such as a schedule's, from its name. Returns false and leaves out
 * untouched if no key of that name may submit jobs any more. */
bool caller_recall(const char *name, const struct gateway *gw, struct caller *out);

void caller_copy(const struct caller *from, struct caller *out);
void caller_free(struct caller *c); /* frees the name, not c */

/* The log field that names the sender of a request. */
#define LOG_BY(request) LOG_TEXT("by", request_caller(request)->name)

#endif

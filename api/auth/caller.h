/* SPDX-License-Identifier: Apache-2.0 */
/* caller.h - who makes a request, by the key that it shows. */
#ifndef MILLRACE_CALLER_H
#define MILLRACE_CALLER_H

#include <stdbool.h>

#include "api/auth/keyfile.h"

struct auth;

struct caller {
    char     *name;        /* of the key, owned; "": the key has no name. NULL: the request has no valid key */
    enum role role;        /* admin where no key is needed */
    bool      is_plain;    /* the key's line has no role, or the request has no key */
    bool      by_session;  /* a browser that has signed in */
    bool      has_expired; /* the key has expired, so name is NULL */
    bool      is_recalled; /* made by caller_recall: its programs were checked when the schedule was accepted */

    struct quota quota;      /* of the key */
    int64_t      checked_ms; /* mono: when request_has_lost_key last found the key */
};

/* The same for who has asked for something earlier, such as a schedule. False, and out is untouched: he may no
 * longer send jobs. */
bool caller_recall(const char *name, const struct auth *keys, struct caller *out);

/* A copy for what goes on without the request. */
void caller_copy(const struct caller *from, struct caller *out);
void caller_free(struct caller *c);

/* Of a line of the log: the name of who has made the request. */
#define LOG_BY(request) LOG_TEXT("by", request_caller(request)->name)

#endif

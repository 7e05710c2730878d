/* SPDX-License-Identifier: Apache-2.0 */
/* access.h - which role may call which route, and for whose jobs.
 *
 * Each row of routes.c has an enum access, and nothing else decides. access_check runs before a handler starts, and
 * access_end in place of its end, so a handler never sees an id in the path that its caller may not see. Handlers of
 * lists, and of ids in a body, use the other functions. A key with the role submit sees only its own sender's things.
 */
#ifndef MILLRACE_ACCESS_H
#define MILLRACE_ACCESS_H

#include "common/store/store.h"

struct caller;
struct gateway;
struct request;

/* access.c has the rule for each. */
enum access {
    ACCESS_UNSET, /* the row lacks a value: admins only, and tests/behave/api/auth/test_roles.py fails */
    ACCESS_OPEN,  /* needs no key */
    ACCESS_FLEET, /* the fleet's statistics and capabilities */
    ACCESS_WATCH, /* shows the jobs of all senders */
    ACCESS_OPERATE,
    ACCESS_SUBMIT,
    ACCESS_LIST, /* the handler filters by access_sole_sender */
    ACCESS_BULK, /* the same, for a bulk operation */
    ACCESS_SEE_JOB,
    ACCESS_CHANGE_JOB,
    ACCESS_SEE_GROUP,
    ACCESS_CHANGE_GROUP,
    ACCESS_SEE_BULK,
    ACCESS_SEE_SCHEDULE,
    ACCESS_CHANGE_SCHEDULE,
    ACCESS_UPLOAD,
    ACCESS_SEE_BLOB,
    ACCESS_CHANGE_BLOB,
    ACCESS_LIST_BLOBS,
    ACCESS_PUT_RESULT,
    ACCESS_COUNT
};

/* ERR_NOT_ALLOWED: the caller's role may not use the route at all. */
enum err access_check(const struct request *r, struct fault *why) MUST_CHECK;

/* True if the segment of the request's path stands for a group. */
bool access_names_group(const struct request *r);

/* Calls the end of the route's handler, or answers 404 if the path names something of another sender. */
void access_end(struct request *r);

/* Returns the only sender whose jobs the caller may see (borrowed), or NULL if it may see all. */
const char *access_sole_sender(const struct caller *c);

/* Makes an id for a group, schedule, bulk operation or upload. The id encodes the caller's name (auth.h). */
void access_new_id(const struct request *r, char out[JOB_ID_BYTES]);

/* Makes an Idempotency-Key private to the sender; "" stays. Callers with shares_idempotency have one namespace. */
void access_own_key(const struct caller *c, char key[IDEMPOTENCY_BYTES]);

/* True if the caller may use an id of access_new_id. */
bool access_has_id(const struct caller *c, const char *id);

/* Who must have sent a program for the caller to see and use it; NULL: anybody. For struct blob_query. */
const char *access_program_sender(const struct caller *c);

/* Called once, perhaps at once: STORE_OK, STORE_GONE if one item is missing or another sender's, or STORE_DOWN. */
typedef void access_fn(void *ctx, enum store_answer answer);

/* Checks that the caller may use the blobs that its job names. spill_peek has checked the programs. */
void access_use_blobs(const struct gateway *gw, const struct caller *c, const char *const *names, size_t count,
                      access_fn *fn, void *ctx);

/* Checks the jobs and groups that a job waits for. ids: comma-separated. access_sole_sender(c) must not be NULL. */
void access_use_dependencies(const struct gateway *gw, const struct caller *c, const char *ids, access_fn *fn,
                             void *ctx);

#endif

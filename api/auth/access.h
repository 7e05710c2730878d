/* SPDX-License-Identifier: Apache-2.0 */
/* access.h - which role may make which call, and for whose jobs.
 *
 * Each row of the table of routes has one of these words, and nothing else decides: http.c asks access_check before a
 * handler begins, and calls access_end in place of its end. So a handler that is about one thing of the path never
 * hears of a thing that its caller must not see. Handlers of lists and of things that a body names ask access_only.
 */
#ifndef MILLRACE_ACCESS_H
#define MILLRACE_ACCESS_H

#include <stdbool.h>

#include "common/err.h"
#include "common/job/msg.h"
#include "common/store/store.h"

struct caller;
struct gateway;
struct request;

/* The rules are in access.c. */
enum access {
    ACCESS_UNSAID, /* a row that lacks the word: for admins alone, and tests/behave/test_roles.py fails */
    ACCESS_OPEN,   /* also without a key */
    ACCESS_FLEET,  /* numbers of the fleet, and what it offers */
    ACCESS_WATCH,  /* what shows the jobs of all */
    ACCESS_OPERATE,
    ACCESS_SUBMIT,
    ACCESS_LIST, /* jobs or groups: the caller's own, where he sees no others */
    ACCESS_ACT,  /* the same, and changes them */
    ACCESS_SEE_JOB,
    ACCESS_CHANGE_JOB,
    ACCESS_SEE_GROUP,
    ACCESS_CHANGE_GROUP,
    ACCESS_SEE_ACT,
    ACCESS_SEE_SCHEDULE,
    ACCESS_CHANGE_SCHEDULE,
    ACCESS_UPLOAD,
    ACCESS_SEE_BLOB,
    ACCESS_CHANGE_BLOB,
    ACCESS_LIST_BLOBS,
    ACCESS_PUT_RESULT,
    ACCESS_COUNT
};

/* Whether the caller's role may make the call at all. ERR_NOT_ALLOWED. */
enum err access_check(const struct request *r, struct fault *why) MUST_CHECK;

/* The end of the route's handler, or a 404 where the path names something of somebody else. */
void access_end(struct request *r);

/* The name of the sender whose jobs alone the caller sees; borrowed. NULL: he sees all. */
const char *access_only(const struct caller *c);

/* Makes an id for a group, a schedule, an act or an upload of the caller, which tells whose it is (auth.h). */
void access_new_id(const struct request *r, char out[JOB_ID_BYTES]);

/* Makes an Idempotency-Key one of the caller's own, "" stays: others may have the same. Only keys whose line has no
 * role share them. */
void access_own_key(const struct caller *c, char key[IDEMPOTENCY_BYTES]);

/* Whether such an id is for the caller to use: his own, or he sees all. */
bool access_has_id(const struct caller *c, const char *id);

/* Whether the caller may see and use the program in this blob. A key with the role submit must have sent it, unless
 * release 0.2.0 stored it, which recorded no senders. */
bool access_has_program(const struct gateway *gw, const struct caller *c, const char *name);

/* Finds out whether the caller may use these blobs, which his job names. fn hears of it, perhaps at once: OK, GONE
 * where one of them is not his, DOWN. */
typedef void access_fn(void *ctx, enum store_answer answer);
void         access_use_blobs(const struct gateway *gw, const struct caller *c, const char *const *names, size_t count,
                              access_fn *fn, void *ctx);

/* The same of jobs and groups after which his job is to come: ids with commas between. The caller sees no others. */
void access_use_ends(const struct gateway *gw, const struct caller *c, const char *ids, access_fn *fn, void *ctx);

#endif

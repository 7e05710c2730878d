/* SPDX-License-Identifier: Apache-2.0 */
/* submit.h - one job from its parameters to its acceptance, for calls that bring many (batch.c). A call that brings one
 * goes the same way (submit.c). */
#ifndef MILLRACE_SUBMIT_H
#define MILLRACE_SUBMIT_H

#include "api/http/http.h"
#include "api/auth/quota.h"
#include "common/job/msg.h"

#define MANY_KEY_BYTES (IDEMPOTENCY_BYTES - 24) /* of the key of many jobs: their number follows */

/* Sets a parameter of a job by its text. */
typedef enum err set_param_fn(void *job, const char *name, const char *value, struct fault *why);

/* All of it is borrowed for the call. */
struct job_spec {
    const char *kind;
    const char *key; /* with the same key and content it is the same job; "": it is a new one. KEY:NUMBER: those of one
                        KEY are in the order of their numbers */
    const char *group; /* id of the group that it joins; "": none */
    const char *type;  /* content type of the input; NULL: bytes, or nothing */
    const char *input;
    size_t      len;
    const char *blob; /* id of a blob that is the input; NULL */

    /* Calls set for each parameter, with its value as text; stops at the first error and returns it. */
    enum err (*each)(const struct job_spec *order, set_param_fn *set, void *job, struct fault *why);
    void *ctx; /* for each */

    bool is_check; /* stop before the job is made: the outcome has no id, and limits that pass in time do not apply */

    struct denial *first_denial; /* of its call, as quota_admit_job has it: borrowed until the outcome; NULL */
};

/* What became of it. Borrowed for the callback. */
struct outcome {
    enum err    err;    /* ERR_OK: it was accepted */
    const char *detail; /* of an error */
    const char *id, *kind, *state;
    bool        is_held;   /* in the outbox */
    bool        is_reused; /* it is an earlier job, as reuse=1 allows */

    const struct denial *denial; /* of ERR_LIMIT */
    const char          *needs;  /* of a check: what must be kept for such a job, as needs() of group.lua takes it */
};
typedef void submit_fn(void *ctx, const struct outcome *outcome);

/* Submits the job in the name of the request, which is borrowed for the call. fn may be called at once. */
void submit_spec(struct request *r, const struct job_spec *order, submit_fn *fn, void *ctx);

/* Answers a call for one job. */
void submit_respond(struct request *r, const struct outcome *outcome);

/* Like submit_spec, but in the name of an earlier sender: the name of a key, or "". r: the request that asks for the
 * job, borrowed for the call; NULL without one. ERR_WRONG_STATE: that sender may no longer send jobs. */
void submit_for(struct gateway *gw, struct request *r, const char *sender, const struct job_spec *order, submit_fn *fn,
                void *ctx);

/* Copies a header that jobs keep, which is absent or has less than room bytes of printable ASCII: ERR_REQUEST. out is
 * left as it is where there is none. */
enum err submit_copy_header(const struct request *r, const char *name, char *out, size_t room,
                            struct fault *why) MUST_CHECK;

extern const struct handler submit_handler;

#endif

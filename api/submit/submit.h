/* SPDX-License-Identifier: Apache-2.0 */
/* submit.h - submits one job, from a request of its own or from a job spec (a line of a batch, a schedule's job). */
#ifndef MILLRACE_SUBMIT_H
#define MILLRACE_SUBMIT_H

#include "api/auth/quota.h"
#include "api/http/http.h"
#include "common/job/msg.h"

#define BATCH_KEY_BYTES (IDEMPOTENCY_BYTES - 24) /* of a batch's key; leaves space for ":NUMBER" */

typedef enum err set_param_fn(void *job, const char *name, const char *value, struct fault *why);

/* Refuses a job whose output object another job writes. digest: of a job with reuse=1, which is the same job as another
 * with that digest; otherwise "". */
typedef enum err claim_output_fn(void *ctx, const char *output, const char *digest, struct fault *why);

/* Borrowed for the call. */
struct job_spec {
    const char *kind;
    const char *key;   /* the same key and content make the same job; "": a new job. Ids of KEY:NUMBER sort by NUMBER */
    const char *group; /* id of the group to join; "": none */
    const char *type;  /* content type of the input; NULL: raw bytes, or no input */
    const char *input;
    size_t      len;
    const char *blob; /* id of a blob that is the input, or NULL */

    /* Calls set for each parameter; stops at the first error and returns it. */
    enum err (*each)(const struct job_spec *spec, set_param_fn *set, void *job, struct fault *why);
    void *ctx; /* for each() */

    bool           is_check;     /* a dry run: no job is created, and no quota is reserved */
    struct denial *first_denial; /* see quota_admit_job; borrowed until the outcome. May be NULL */
    struct spill  *lookups;      /* see spill_keep_order; borrowed until the outcome. May be NULL */

    /* Points to the request, or to NULL once that is gone; borrowed until the outcome. May be NULL. */
    struct request *const *client;

    claim_output_fn *claim_output; /* gets the ctx of the submit. May be NULL */
};

/* Borrowed for the callback. */
struct outcome {
    enum err             err;    /* ERR_OK: accepted */
    const char          *detail; /* of an error */
    const char          *id, *kind, *state;
    bool                 is_held;   /* the message is in the outbox */
    bool                 is_reused; /* reuse=1 found an earlier job */
    const struct denial *denial;    /* if the quota refused the job */
    const char          *needs;     /* of a dry run: what the store must keep for the job, as needs() in Lua takes it */
};
typedef void submit_fn(void *ctx, const struct outcome *outcome);

extern const struct handler submit_handler;

/* Submits the job as the sender of r, which is borrowed for the call. Calls fn once, perhaps before it returns. */
void submit_spec(struct request *r, const struct job_spec *spec, submit_fn *fn, void *ctx);

/* Like submit_spec, but as sender (the name of a key, or ""); r may be NULL. ERR_WRONG_STATE: that sender may no
 * longer send jobs. */
void submit_for(struct gateway *gw, struct request *r, const char *sender, const struct job_spec *spec, submit_fn *fn,
                void *ctx);

/* Answers a request for one job: 202 (or 200, by MILLRACE_ACCEPTED_STATUS), or the error. */
void submit_respond(struct request *r, const struct outcome *o);

#endif

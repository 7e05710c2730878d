/* SPDX-License-Identifier: Apache-2.0 */
/* submit_impl.h - the state of one submit. */
#ifndef MILLRACE_SUBMIT_IMPL_H
#define MILLRACE_SUBMIT_IMPL_H

#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/reply/errors.h"
#include "api/submit/options.h"
#include "api/submit/submit.h"
#include "common/job/blobname.h"
#include "kinds/command/spec/build.h"

#define NO_GROUP "there is no such group, or it ended and has expired"
#define NO_AFTER "after names a job or group that is not there, or ended and has expired"

/* RECEIVE lasts while the body arrives; go() has the other steps. */
enum step {
    RECEIVE,
    NAMES,
    RESULTS,
    BLOBS,
    READ,
    OBJECTS,
    BUILD,
    CAPACITY,
    SEAL,
    ACCESS,
    IDENTITY,
    EARLIER,
    QUOTA,
    RECORD,
    PUBLISH,
    ACCEPT,
    ANSWER,
};

/* The jobs that result= names, each once. */
struct result_files {
    char   jobs[INPUT_BLOBS_MAX][JOB_ID_BYTES];
    size_t count, found;
    char   blob[BLOB_NAME_BYTES]; /* of the last one found, while it is looked up */
};

/* All owned; NULL for a job without such objects. */
struct submit_objects {
    struct lookup *lookup;
    char *unbound_params, *unbound_refs, *unpinned; /* the last is input_versions: as the request alone defines them */
    struct fault *failure; /* of the lookup; the answer, unless the request repeats an accepted one */
};

struct submit {
    enum step step;
    void (*go)(struct submit *s, enum step step); /* runs a step; s may be freed when it returns */
    struct gateway *gw;
    struct request *request; /* NULL: none, or the client has left. With a spec, valid only until BUILD ends */
    struct caller   caller;  /* owned: a submit can outlive its request */
    const char     *sender;  /* the caller's name, or "" */
    struct outcome  outcome;

    struct request *const *client;     /* as in job_spec */
    int64_t                arrival_ms; /* of that request */

    submit_fn       *fn; /* NULL without a job spec, from which the next fields come */
    void            *ctx;
    struct denial   *first_denial;
    claim_output_fn *claim_output;
    bool             is_check;

    const struct kind_spec *kind;
    int                     kind_id;
    char                    group[JOB_ID_BYTES];
    char                   *group_name; /* owned: what NAMES has yet to turn into group; else NULL */
    struct options          options;
    struct result_files     result_files;
    struct args            *args;  /* owned, until msg is built */
    struct body            *body;  /* owned, until it is read */
    struct taken            input; /* owned, from READ to BUILD */
    struct submit_objects   objects;
    struct build_scan       build_scan;   /* of the body of a build */
    bool                    builds_toml;  /* a build of anything but a requirements.txt */
    struct spill           *spill;        /* owned: the blobs that arrived with the job */
    struct msg             *msg;          /* owned */
    struct fault           *withheld;     /* owned: an error in the input that waits for ACCESS */
    double                  work_us;      /* CPU time, as the kind estimates it */
    uint64_t                result_bytes; /* upper bound */

    struct spare     *spare;   /* owned, from PUBLISH to ACCEPT; NULL if the job needs none */
    int               answers; /* of the store so far: to the accept, and about the spare copy */
    enum store_answer answer;  /* the first of those that was not OK */

    int64_t input_bytes, published_us;
    bool    has_derived_id, has_quota, has_record, is_bundled, is_confirmed;
    char    stated_digest[65]; /* the header Millrace-Digest, for a job of the kind run with a key; else "" */
};

/* Call before a step ahead of BUILD waits for a server: the request of a job spec may end meanwhile. */
enum err submit_leave_request(struct submit *s, struct fault *why) MUST_CHECK;

/* Fails the submit for an error in its input. */
void submit_refuse_input(struct submit *s, const struct fault *why);

static inline void submit_fail(struct submit *s, enum err err, const char *detail)
{
    s->outcome = (struct outcome){.err = err, .detail = detail};
    s->go(s, ANSWER);
}

#endif

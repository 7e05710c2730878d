/* SPDX-License-Identifier: Apache-2.0 */
/* objects_impl.h - what the files of this folder share. Functions that take an object_work run on its thread. */
#ifndef MILLRACE_OBJECTS_IMPL_H
#define MILLRACE_OBJECTS_IMPL_H

#include "common/s3/threads.h"
#include "common/s3/transfer.h"
#include "worker/objects/objects.h"

struct objects {
    const struct settings *settings;
    const char            *gateway; /* its URL */
    struct s3_threads     *threads;
    const _Atomic int64_t *excused_ms;
    int                    blob_readers; /* pieces of work with reads_blob; only for the loop */

    uv_mutex_t      lock;        /* guards the rest */
    struct operand *operands;    /* download.c */
    uv_cond_t       has_arrived; /* the download of an operand has ended */
};

/* The first member of a struct from malloc. */
struct object_work {
    struct s3_task  task;
    struct objects *objects;
    struct claim    claim;
    struct s3_call  call;
    enum err (*run)(struct object_work *w, struct fault *why); /* also closes and frees what its struct owns */
    struct object_outcome outcome;
    objects_fn           *done; /* NULL after a cancel */
    void                 *ctx;
    bool                  reads_blob;
};

/* Starts w, whose `run` is set, and returns it. claim may be NULL. */
struct object_work *work_start(struct object_work *w, struct objects *o, const struct claim *claim, objects_fn *done,
                               void *ctx);

/* ---- signer.c. Both calls take `request`, and give the caller *answer ---- */

/* Asks the gateway once. ERR_BUCKET_DOWN for all that may pass; other errors are the gateway's. */
enum err signer_try(struct object_work *w, json_t *request, json_t **answer, struct fault *why) MUST_CHECK;

/* Repeats that while the patience lasts. */
enum err signer_ask(struct object_work *w, json_t *request, json_t **answer, struct fault *why) MUST_CHECK;

/* signer_try for a request whose answer is a URL, which is appended as s3_sign_fn does it. */
enum err signer_url(struct object_work *w, json_t *request, struct buf *url, struct fault *why) MUST_CHECK;

/* ---- download.c ---- */

struct download {
    struct object_work   work;
    struct input_objects inputs;
    int                  index; /* of the input in progress */
    bool                 is_by_version;
};

/* Writes the pinned version of the input d->index to fd. */
enum err download_transfer(struct download *d, int fd, struct fault *why) MUST_CHECK;

/* With the lock held: closes the operands that no tile has needed lately. */
void operands_expire(struct objects *o, int64_t now_ms);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* objects.h - the work on a job's objects, as the event loop starts it.
 *
 * Each function returns at once, and calls `done` later unless the work is cancelled. Arguments are copied. While the
 * bucket or the gateway is away, the work is repeated for MILLRACE_BLOB_PATIENCE_SECONDS.
 */
#ifndef MILLRACE_WORKER_OBJECTS_H
#define MILLRACE_WORKER_OBJECTS_H

#include <uv.h>

#include "common/config.h"
#include "common/job/input_objects.h"
#include "kinds/kind.h"

struct objects;     /* one per worker */
struct object_work; /* lives until its `done` has returned, or until it is cancelled */

/* Both pointers are borrowed. excused_ms: as in s3_call. */
struct objects *objects_new(uv_loop_t *loop, const struct settings *settings, const _Atomic int64_t *excused_ms);

/* Call before work that needs a bucket. ERR_IO, with the remedy: the worker has no gateway, or no libcurl. */
enum err objects_check(const struct objects *o, struct fault *why) MUST_CHECK;

/* All work must have been cancelled. The loop must run once more. Accepts NULL. */
void objects_close(struct objects *o);

/* What proves to a gateway that this worker holds the job. */
struct claim {
    char    id[JOB_ID_BYTES], copy[COPY_BYTES];
    char    parent[JOB_ID_BYTES]; /* of a tile, else "" */
    int64_t fence;
};

/* Borrowed for the callback. */
struct object_outcome {
    struct fault why;                    /* why.err is ERR_OK on success */
    json_t      *answer;                 /* of the gateway to `pin` or `complete` */
    int          fds[INPUT_OBJECTS_MAX]; /* of a download: the objects, read-only */
};
typedef void objects_fn(void *ctx, const struct object_outcome *outcome);

struct object_work *objects_pin(struct objects *o, const struct claim *claim, objects_fn *done, void *ctx);

struct object_work *objects_download(struct objects *o, const struct claim *claim, const struct input_objects *inputs,
                                     objects_fn *done, void *ctx);

/* Takes `from`, a blob, and copies `size` bytes from its start to the offset `at` of `to`. */
struct object_work *objects_copy(struct objects *o, int from, int64_t size, int to, int64_t at, objects_fn *done,
                                 void *ctx);

struct output_file {
    const char *address, *content_type;
    int         fd;
    int64_t     size;

    /* For a job in tiles, whose results lie in the file one after the other; otherwise zero. */
    const struct rendering *form; /* makes one result of them */
    const char             *layout;
    const int64_t          *ends; /* the offset after each */
    size_t                  tile_count;
};
struct object_work *objects_upload(struct objects *o, const struct claim *claim, const struct output_file *file,
                                   objects_fn *done, void *ctx);

void objects_cancel(struct object_work *work); /* accepts NULL */

/* The operands of a product stay for its next tiles until objects_keep has not named it for a while. */
void objects_keep(struct objects *o, const char *parent, int64_t now_ms);

/* Closes such operands. */
void objects_expire(struct objects *o, int64_t now_ms);

#endif

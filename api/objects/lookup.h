/* SPDX-License-Identifier: Apache-2.0 */
/* lookup.h - finds the present versions of a job's objects. */
#ifndef MILLRACE_LOOKUP_H
#define MILLRACE_LOOKUP_H

#include "api/objects/buckets.h"
#include "common/job/input_objects.h"

typedef void lookup_fn(void *ctx, enum err e, const struct fault *why);

/* Starts zeroed. The caller sets the count and the addresses of `inputs`. */
struct lookup {
    struct bucket_task   task;
    struct input_objects inputs;
    size_t               start_bytes;               /* how much of each input to read; may be 0 */
    struct buf           starts[INPUT_OBJECTS_MAX]; /* those bytes */
    struct located       located[INPUT_OBJECTS_MAX];

    struct located        output;         /* looked up too if its bucket is set */
    struct object_version output_version; /* zeroed if there is no such object */

    lookup_fn *done;
    void      *ctx;
};

/* Checks that the sender may read the inputs. ERR_BUCKET_UNLISTED. */
enum err lookup_locate(struct gateway *gw, const char *sender, struct lookup *l, struct fault *why) MUST_CHECK;

/* After lookup_locate. Pins l->inputs. Errors as in s3.h; ERR_BODY: an input is compressed, and its key hides that. */
void lookup_start(struct lookup *l, lookup_fn *done, void *ctx);

void lookup_free(struct lookup *l); /* of one from malloc; accepts NULL */

#endif

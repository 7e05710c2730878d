/* SPDX-License-Identifier: Apache-2.0 */
/* order.h - what a message asks for, checked anew: whoever can publish to a
 * work queue may have made it, not only the gateway.
 */
#ifndef MILLRACE_ORDER_H
#define MILLRACE_ORDER_H

#include <stdbool.h>
#include <stdint.h>

#include "common/broker/broker.h"
#include "common/config.h"
#include "kinds/command/spec/data.h"
#include "kinds/decode.h"
#include "kinds/kind.h"

struct order {
    struct decoded job;            /* its args: those that fix the cut too, when there are members */
    uint64_t       result_max;     /* upper bound of the result's bytes; of a blob: its size, unless it is open-ended */
    bool           is_blob;        /* the result goes into a blob; of an open-ended kind its executor says that */
    int            object_count;   /* input objects that the names of its blobs stand for */
    bool           has_output;     /* the result goes to an object; is_blob then means a scratch file */
    bool           has_packages;   /* fetching and unpacking them is not within the time limit */
    int64_t        limit_s;        /* the attempt's time limit */
    int            cores;          /* that its program may use; 0: the job does not say */
    uint64_t       memory;         /* bytes that it may take; 0: the same */
    uint64_t       memory_ceiling; /* its option memory_max, or 0 */
    bool           is_kept;        /* a kept process serves it */
    bool           is_undecodable; /* refused as a message, not as a job: a copy belongs into the dead queue */
    int64_t        member_count;   /* > 1: the job falls into so many members, and is not computed itself */
    bool           is_recut;       /* the message did not say how it is cut; the args do now */
    struct buf     layout;         /* owned: how their results make one; text with its NUL */

    struct data_sources data; /* points into job.args; the names of its blobs in `job` are "" */
};

/* Reads a delivery from the queue of this kind. lists: by enum list_of, NULL without. Refuses with an error that ends
 * an attempt, and why; then only is_undecodable of out is set. order_free releases what is inside, in either case. */
enum err order_read(const struct settings *settings, struct commands *const *lists, const struct share *share,
                    const struct kind_spec *kind, const struct delivery *d, struct order *out,
                    struct fault *why) MUST_CHECK;

/* The same without reading the params again. out: read without an error, and not cut, from a message with the same
 * params and refs. Neither message may be a member. */
enum err order_check(const struct settings *settings, struct commands *const *lists, const struct share *share,
                     const struct kind_spec *kind, const struct delivery *d, struct order *out,
                     struct fault *why) MUST_CHECK;

/* The params of the message from now on, and those of its members ("@MEMBER@" where the number goes). Appended,
 * with a NUL. */
void order_params(const struct order *o, const struct kind_spec *kind, struct buf *out);
void order_member_params(const struct order *o, const struct kind_spec *kind, struct buf *out);

void order_free(struct order *o);

#endif

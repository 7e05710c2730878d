/* SPDX-License-Identifier: Apache-2.0 */
/* pool.h - pools: sets of workers for the kind `run` that have a work queue of their own (docs/operate/pools.md).
 *
 * The work queue of the pool NAME is run-NAME, without a dot, since released ScaledObjects count all queues that begin
 * with "millrace.run.". That of the pool `default` is run. */
#ifndef MILLRACE_POOL_H
#define MILLRACE_POOL_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"
#include "common/job/msg.h"

#define POOLS_MAX 8 /* including POOL_DEFAULT */
#define POOL_DEFAULT "default"
#define POOL_KIND "run"

struct pool {
    char    name[POOL_BYTES];
    int64_t slots, slot_bytes; /* of one worker; both 0 if the pool has no size */
};

struct pools {
    int         count; /* 0: the fleet has no pools; otherwise POOL_DEFAULT is among them */
    struct pool each[POOLS_MAX];
};

/* Parses MILLRACE_POOLS, such as "default:4x3G,large:16x8G,arm". ERR_CONFIG. */
enum err pools_read(const char *text, struct pools *out, struct fault *why) MUST_CHECK;

/* Returns NULL if there is no such pool. */
const struct pool *pools_find(const struct pools *pools, const char *name);

/* A name is also part of the names of Kubernetes objects. */
bool pool_name_is_valid(const char *name);
#define POOL_NAME_WANTED "up to 20 lower-case letters, digits and -, beginning with a letter and not ending with -"

/* True for POOL_DEFAULT and for "". */
bool pool_is_default(const char *name);

/* Writes the name of the work queue for jobs of this kind in this pool. Only POOL_KIND has pools. */
void pool_queue(const char *kind, const char *pool, char out[KIND_BYTES]);

/* The reverse: returns the pool within a queue's name, or "" if it has none. */
const char *pool_of_queue(const char *queue);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* capacity.h - a cache of what the live workers can run, used to refuse a job or to explain why it waits. */
#ifndef MILLRACE_QUEUE_CAPACITY_H
#define MILLRACE_QUEUE_CAPACITY_H

#include <jansson.h>
#include <stdbool.h>

#include "common/err.h"

struct buf;
struct capacity;
struct gateway;
struct msg;

void capacity_start(struct gateway *gw);
void capacity_stop(struct gateway *gw);

/* Refreshes the cache if needed, then calls fn, possibly at once. fn is also called if the store does not answer. */
typedef void capacity_fn(void *ctx);
void         capacity_ask(struct capacity *c, capacity_fn *fn, void *ctx);
void         capacity_note(struct capacity *c, const json_t *stats); /* fills the cache from a reply of store_stats */

/* What a job asks of a worker. */
struct need {
    int         kind;
    const char *pool;           /* "" is the default pool */
    const char *cores, *memory; /* as in its options, or NULL */
    bool        is_memory_max;  /* `memory` is that option */
};

/* worker: its beat or profile. */
bool capacity_is_in_pool(const json_t *worker, const char *pool);

/* Returns true, and sets why, if the kind or pool has workers and each has fewer slots than the job needs. */
bool capacity_is_too_large(const json_t *workers, const struct need *need, struct fault *why);

/* The same check with the cached workers, after capacity_ask and placement, also for memory_max. A pool with a declared
 * size always passes. ERR_PARAM. */
enum err capacity_check(const struct capacity *c, int kind, const struct msg *m, struct fault *why) MUST_CHECK;

/* Appends why the jobs of a removed pool wait, and the remedy. The caller writes the first word, "the". */
void capacity_put_removed(const char *pool, struct buf *out);

/* Appends ,"blocked":{..} if the kind is paused, if it or the pool has no worker, or if the sentence `unfit` is not "".
 * pool: as record_pool returns it. */
void capacity_put_reason(const struct capacity *c, int kind, const char *pool, const char *unfit, struct buf *out);

/* Appends ,"no_worker_for":[..] if some kinds have waiting jobs and no worker; likewise no_worker_for_pools. */
void capacity_put_missing(const struct capacity *c, struct buf *out);

#endif

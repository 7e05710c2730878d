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

/* Returns true, and sets why, if the kind has workers and each has fewer slots than a job with these options needs. */
bool capacity_is_too_large(const json_t *workers, int kind, const char *cores, const char *memory, struct fault *why);

/* The same check with the cached workers, after capacity_ask. ERR_PARAM. */
enum err capacity_check(const struct capacity *c, int kind, const struct msg *m, struct fault *why) MUST_CHECK;

/* Appends ,"blocked":{..} if the kind is paused or has no worker, or if the sentence `unfit` is not "". */
void capacity_put_reason(const struct capacity *c, int kind, const char *unfit, struct buf *out);

/* Appends ,"no_worker_for":[..] if some kinds have waiting jobs and no worker. */
void capacity_put_missing(const struct capacity *c, struct buf *out);

#endif

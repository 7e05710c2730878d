/* SPDX-License-Identifier: Apache-2.0 */
/* capacity.h - which kinds the workers take that live now, so that a job for which there is none can say so. */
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

/* Calls fn, perhaps at once, when it is known which kinds the living workers take, or that nobody can tell. */
typedef void     capacity_fn(void *ctx);
void             capacity_ask(struct capacity *s, capacity_fn *fn, void *ctx);
void capacity_note(struct capacity *s, const json_t *stats); /* an answer of store_stats that another has got */

/* Whether all workers that take the kind (as the store lists them) have fewer slots than a job with these options
 * takes; why has the sentence. */
bool capacity_is_too_large(const json_t *workers, int kind, const char *cores, const char *memory, struct fault *why);

/* ERR_PARAM: no worker that lives now could ever run this job, and there are some of its kind. Behind capacity_ask. */
enum err capacity_check(const struct capacity *s, int kind, const struct msg *m, struct fault *why) MUST_CHECK;

/* Append ,"blocked":{..} if no worker takes this kind, and ,"no_worker_for":[..] if jobs of some kinds wait for one. */
void capacity_put_reason(const struct capacity *s, int kind, struct buf *out);
void capacity_put_missing(const struct capacity *s, struct buf *out);

#endif

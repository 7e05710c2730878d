/* SPDX-License-Identifier: Apache-2.0 */
/* placement.h - chooses the pool for a job of the kind run, from its options, its sender's key and MILLRACE_POOLS. */
#ifndef MILLRACE_QUEUE_PLACEMENT_H
#define MILLRACE_QUEUE_PLACEMENT_H

#include "common/broker/broker.h"

struct gateway;

/* Checks the options pool, cores, memory and memory_max of a new job of any kind, and sets m->pool.
 * ERR_PARAM, ERR_NOT_ALLOWED. */
enum err placement_check(const struct gateway *gw, struct msg *m, struct fault *why) MUST_CHECK;

/* Sets m->pool if a pool fits the job, so that a lost record is recreated there. */
void placement_guess(const struct gateway *gw, struct msg *m);

/* Sets excludes_default by the job's key. If the key is gone, that field is all that is known of its limits. */
void placement_mark(const struct gateway *gw, struct msg *m);

/* As lane_router_send, for a job that was accepted earlier: first places it anew, and writes that into its record.
 * m->pool is the record's, if that is known. BROKER_CONFIRMED also if the job has ended, and needs no message. */
void placement_send(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx);

#endif

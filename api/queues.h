/* SPDX-License-Identifier: Apache-2.0 */
/* queues.h - the names and numbers of the queues of one lane.
 *
 * First come the work queues: one for each kind, with the kind's number, then one for each pool but the default. The
 * bundle queues follow, and last the queue of due messages. */
#ifndef MILLRACE_QUEUES_H
#define MILLRACE_QUEUES_H

#include "common/job/pool.h"
#include "kinds/kind.h"

#define WORK_QUEUES_MAX (KIND_COUNT + POOLS_MAX - 1)
#define QUEUES_MAX (WORK_QUEUES_MAX + KIND_COUNT + 1)

struct gateway;

/* Reads the pools, and fills in the gateway's names and numbers of queues. ERR_CONFIG. */
enum err queues_open(struct gateway *gw, struct fault *why) MUST_CHECK;

/* Returns the work queue for a kind and pool, or -1 if this gateway does not know one of them. */
int queues_find(const struct gateway *gw, const char *kind, const char *pool);

/* Returns the kind of the jobs in a work queue. */
int queues_kind(int queue);

/* Returns the pool of a work queue, or NULL if it is not for the kind run. */
const char *queues_pool(const struct gateway *gw, int queue);

#endif

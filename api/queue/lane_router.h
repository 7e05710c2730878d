/* SPDX-License-Identifier: Apache-2.0 */
/* lane_router.h - assigns each job the lane of its sender and priority, so that no sender waits for another's backlog.
 *
 * The store picks the lanes (lua/fleet/lanes.lua), and the router caches the picks. They affect only fairness: any lane
 * can carry any job. Without keys, a job with the normal priority and no sender needs no store call.
 */
#ifndef MILLRACE_LANE_ROUTER_H
#define MILLRACE_LANE_ROUTER_H

#include "common/broker/broker.h"

struct gateway;
struct lane_router;

void lane_router_start(struct gateway *gw);
void lane_router_stop(struct gateway *gw); /* jobs that wait for a lane end with BROKER_DOWN */

/* ERR_PARAM: the job needs more slots than its sender's key allows. */
enum err lane_router_check(const struct lane_router *router, const struct msg *m, struct fault *why) MUST_CHECK;

/* Prefetches the lane of a job that is about to be sent: it is known when the caller's next store call returns.
 * small_us: the CPU time of a job for a bundle, at least 1; otherwise 0. */
void lane_router_expect(struct lane_router *router, const struct msg *m, int64_t small_us);

/* Sets the lane of a small job. Returns false if the job cannot be bundled now: its lane is unknown or not yet durable,
 * or its sender has a slot limit, which only claims enforce. */
bool lane_router_assign_small(struct lane_router *router, struct msg *m, int64_t small_us);

/* As broker_publish, to the job's lane. Waits some seconds if the lane is not yet durable. */
void lane_router_send(struct lane_router *router, struct msg *m, enum broker_target to, broker_publish_fn *done,
                      void *ctx);

#endif

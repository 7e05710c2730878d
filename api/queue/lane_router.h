/* SPDX-License-Identifier: Apache-2.0 */
/* lane_router.h - takes each job to the lane of its owner and priority, so that nobody waits behind all jobs of another
 * one.
 *
 * The store decides (common/store/lua/fleet/lanes.lua); here is what it said last. It matters for fairness alone: any lane
 * takes any job, and is read by every worker that the store counts. Without keys, a normal job costs no question.
 */
#ifndef MILLRACE_LANE_ROUTER_H
#define MILLRACE_LANE_ROUTER_H

#include <stdbool.h>

#include "common/broker/broker.h"

struct gateway;
struct lane_router;

void lane_router_start(struct gateway *gw);
void lane_router_stop(struct gateway *gw); /* jobs that wait for a lane end with BROKER_DOWN */

/* Refuses a job that takes more slots than its sender may have: ERR_PARAM. */
enum err lane_router_check(const struct lane_router *u, const struct msg *m, struct fault *why) MUST_CHECK;

/* This job is about to be sent. Its lane is known when the store has answered what it is asked next.
 * small_us: what it computes, at least 1; 0: it travels alone. */
void lane_router_expect(struct lane_router *u, const struct msg *m, int64_t small_us);

/* Gives a small job the lane of its bundle. False: it cannot travel in one now, as the lane is not known or does not
 * stand, or as its sender has a limit of slots, which only claims enforce. */
bool lane_router_assign_small(struct lane_router *u, struct msg *m, int64_t small_us);

/* As broker_publish, to the lane of this job. If that is new, the job first waits some seconds until it stands. */
void lane_router_send(struct lane_router *u, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx);

#endif

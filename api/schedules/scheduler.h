/* SPDX-License-Identifier: Apache-2.0 */
/* scheduler.h - the service that submits the jobs of schedules. */
#ifndef MILLRACE_SCHEDULES_SCHEDULER_H
#define MILLRACE_SCHEDULES_SCHEDULER_H

struct gateway;
struct request;
struct store_item;

void scheduler_start(struct gateway *gw);
void scheduler_stop(struct gateway *gw);

/* Submits the job of a schedule now, and answers the request. item: from store_schedule, borrowed for the call. */
void scheduler_run(struct request *r, const struct store_item *item);

#endif

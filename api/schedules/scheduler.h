/* SPDX-License-Identifier: Apache-2.0 */
/* scheduler.h - makes the jobs of schedules, when they are due and on request ("run now"). */
#ifndef MILLRACE_SCHEDULES_SCHEDULER_H
#define MILLRACE_SCHEDULES_SCHEDULER_H

#include "api/gateway.h"

struct timetable *timetable_new(struct gateway *gw);
void              timetable_stop(struct timetable *all); /* when the store calls nobody back any more; accepts NULL */
/* Makes the job of this schedule now, and answers the request. item: from store_schedule, borrowed for the call. */
void timetable_run(struct request *r, const struct store_item *item);

#endif

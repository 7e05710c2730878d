/* SPDX-License-Identifier: Apache-2.0 */
/* tasks.h - the service that continues background tasks over many jobs. */
#ifndef MILLRACE_REPAIR_TASKS_H
#define MILLRACE_REPAIR_TASKS_H

#include <stdint.h>

struct gateway;
struct tasks;

void tasks_start(struct gateway *gw);
void tasks_stop(struct gateway *gw);
void tasks_kick(struct tasks *t); /* the store may have a new task */

/* Returns the pause before a task's next step, if the last step was sent at asked_ms (monotonic). The pause is as long
 * as that step took, so a task uses at most half of the store's time. */
int64_t tasks_pause_ms(int64_t asked_ms);

#endif

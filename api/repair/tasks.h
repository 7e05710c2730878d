/* SPDX-License-Identifier: Apache-2.0 */
/* tasks.h - goes on with long works over many jobs. */
#ifndef MILLRACE_REPAIR_TASKS_H
#define MILLRACE_REPAIR_TASKS_H

#include "api/gateway.h"

/* Long works over many jobs, which any gateway goes on with. */
struct works *works_new(struct gateway *gw);
void          works_kick(struct works *w); /* there may be something to do */
void          works_stop(struct works *w); /* when the store calls nobody back any more; accepts NULL */

/* How long to wait before the next step of such a work when the last one was asked for at asked_ms (mono): as long as
 * it took, so that the store has as much time for others. */
int64_t work_rest_ms(int64_t asked_ms);

#endif

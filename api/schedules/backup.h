/* SPDX-License-Identifier: Apache-2.0 */
/* backup.h - this gateway's copy of all schedules, which it writes back when Redis may have lost data. */
#ifndef MILLRACE_SCHEDULES_BACKUP_H
#define MILLRACE_SCHEDULES_BACKUP_H

#include "api/gateway.h"

struct schedule_copy *schedule_copy_new(struct gateway *gw);
/* Reads what has changed in the store, which is up; in a new epoch it writes the copy back first. */
void schedule_copy_update(struct schedule_copy *c);
/* fields: as the store has answered them; "" of a schedule that was deleted. */
void schedule_copy_note(struct schedule_copy *c, const char *id, const char *fields);
void schedule_copy_free(struct schedule_copy *c); /* after the store has closed; accepts NULL */

#endif

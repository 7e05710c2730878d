/* SPDX-License-Identifier: Apache-2.0 */
/* backup.h - the gateway's copy of all schedules, which it restores when Redis may have lost data. */
#ifndef MILLRACE_SCHEDULES_BACKUP_H
#define MILLRACE_SCHEDULES_BACKUP_H

struct backup;
struct gateway;

void backup_start(struct gateway *gw);
void backup_stop(struct gateway *gw);

/* Reads the changes from the store, which must be up. In a new epoch it writes the copy back first. */
void backup_update(struct backup *b);

/* Records one change. fields: as the store returned them; "" for a deleted schedule. */
void backup_note(struct backup *b, const char *id, const char *fields);

#endif

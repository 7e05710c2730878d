/* SPDX-License-Identifier: Apache-2.0 */
/* schedules.h - the handlers of /schedules. */
#ifndef MILLRACE_SCHEDULES_H
#define MILLRACE_SCHEDULES_H

extern const struct handler schedule_post_handler, schedule_list_handler, schedule_get_handler, schedule_delete_handler;
extern const struct handler schedule_pause_handler, schedule_resume_handler, schedule_run_handler;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* states.h - the handlers of GET /groups/ID/states and GET /jobs/ID/states. */
#ifndef MILLRACE_GROUPS_STATES_H
#define MILLRACE_GROUPS_STATES_H

extern const struct handler group_states_handler, job_states_handler;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* states.h - GET /groups/ID/states, GET /jobs/ID/states: the state of each job of a group, or of each tile of a
 * product, as one letter. */
#ifndef MILLRACE_GROUPS_STATES_H
#define MILLRACE_GROUPS_STATES_H

#include "api/http/http.h"

extern const struct handler group_states_handler, job_states_handler;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* dead.h - what no worker could take for a job: GET /dead, POST /dead/ID/replay. */
#ifndef MILLRACE_REPAIR_DEAD_H
#define MILLRACE_REPAIR_DEAD_H

#include "api/http/http.h"

extern const struct handler dead_list_handler, dead_replay_handler;

#endif

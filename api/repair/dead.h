/* SPDX-License-Identifier: Apache-2.0 */
/* dead.h - GET /dead and POST /dead/ID/replay: list and replay the messages of the dead-letter queue. */
#ifndef MILLRACE_REPAIR_DEAD_H
#define MILLRACE_REPAIR_DEAD_H

extern const struct handler dead_list_handler, dead_replay_handler;

#endif

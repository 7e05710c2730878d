/* SPDX-License-Identifier: Apache-2.0 */
/* history.h - GET /history, and the service that records the fleet's numbers for it. */
#ifndef MILLRACE_FLEET_HISTORY_H
#define MILLRACE_FLEET_HISTORY_H

struct buf;
struct gateway;

extern const struct handler history_handler;

void history_start(struct gateway *gw);
void history_stop(struct gateway *gw);

/* Appends one entry of the history as JSON. */
void fleet_to_json(const char *text, struct buf *out);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* history.h - GET /history?hours=N: the past hours of the fleet, and the clock that has them written down. */
#ifndef MILLRACE_FLEET_HISTORY_H
#define MILLRACE_FLEET_HISTORY_H

#include "api/gateway.h"

extern const struct handler history_handler;

/* Appends one entry of the history as JSON. */
void fleet_to_json(const char *text, struct buf *out);

/* Has the fleet's numbers written down */
struct history *history_new(struct gateway *gw);
void            history_stop(struct history *h); /* behind the store; accepts NULL */

#endif

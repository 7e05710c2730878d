/* SPDX-License-Identifier: Apache-2.0 */
/* events.h - GET /events[?job=][&group=][&kind=][&types=]: what happens in the fleet, as server-sent events. */
#ifndef MILLRACE_FLEET_EVENTS_H
#define MILLRACE_FLEET_EVENTS_H

#include "api/gateway.h"

extern const struct handler events_handler;
/* Who follows the fleet */
struct followers *followers_new(struct gateway *gw);
void              followers_finish(struct followers *set); /* the gateway stops: their answers end; accepts NULL */
void              followers_free(struct followers *set);   /* behind store and HTTP; accepts NULL */

#endif

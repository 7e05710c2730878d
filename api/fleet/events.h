/* SPDX-License-Identifier: Apache-2.0 */
/* events.h - GET /events, and the service that polls the store for its clients. */
#ifndef MILLRACE_FLEET_EVENTS_H
#define MILLRACE_FLEET_EVENTS_H

struct gateway;

extern const struct handler events_handler;

void followers_start(struct gateway *gw);
void followers_finish(struct gateway *gw); /* ends all event streams; may be repeated */
void followers_stop(struct gateway *gw);

#endif

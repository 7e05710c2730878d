/* SPDX-License-Identifier: Apache-2.0 */
/* relay.h - the service that publishes the messages in the outbox. */
#ifndef MILLRACE_QUEUE_RELAY_H
#define MILLRACE_QUEUE_RELAY_H

struct gateway;
struct relay;

void relay_start(struct gateway *gw);
void relay_stop(struct gateway *gw);
void relay_kick(struct relay *r); /* the outbox has a new entry, or the broker is back */

#endif

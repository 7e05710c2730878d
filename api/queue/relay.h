/* SPDX-License-Identifier: Apache-2.0 */
/* relay.h - from the outbox to the broker: publish, confirm, forget. */
#ifndef MILLRACE_QUEUE_RELAY_H
#define MILLRACE_QUEUE_RELAY_H

#include "api/gateway.h"

struct relay *relay_new(struct gateway *gw);
void          relay_stop(struct relay *r); /* no more rounds; accepts NULL */
void          relay_kick(struct relay *r); /* there is something in the outbox, or the broker is back */

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* services.h - the life cycle of the gateway. main.c calls these functions in this order. */
#ifndef MILLRACE_SERVICES_H
#define MILLRACE_SERVICES_H

#include "common/err.h"

struct gateway;

/* Reads the settings and starts every service. gw is zeroed except for its loop. The store and the broker connect in
 * the background; /readyz reports when jobs can be accepted. After an error nothing is undone: the process exits. */
enum err services_start(struct gateway *gw, struct fault *why) MUST_CHECK;

/* Stops accepting connections, and ends the responses that only wait for events. The loop runs on. */
void services_drain(struct gateway *gw);

/* Answers every pending request and closes all handles. The loop must then run until they are closed. */
void services_stop(struct gateway *gw);

/* Frees what the last turns of the loop may have used. */
void services_free(struct gateway *gw);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* depths.h - how many messages are ready in the lanes of each work queue, which only the broker knows. */
#ifndef MILLRACE_FLEET_DEPTHS_H
#define MILLRACE_FLEET_DEPTHS_H

#include <stdint.h>

struct depths;
struct gateway;

void depths_start(struct gateway *gw);
void depths_stop(struct gateway *gw);

/* The broker's event. ready: the number of messages in each queue. */
void depths_arrived(struct depths *d, const int64_t *ready);

/* Asks the broker for the queue depths. Calls `then` when they arrive, or after a timeout. */
void depths_then(struct depths *d, void (*then)(void *ctx), void *ctx);

/* The ready messages of a queue at the broker's last answer, or -1 while the broker is away. */
int64_t depths_messages(const struct depths *d, int queue);

/* The ready jobs of a queue. pending: the store's count, which is used if the broker did not answer in time, if
 * some of the messages are bundles of several jobs, or if the queue is -1, as that of a removed pool is. */
int64_t depths_jobs(const struct depths *d, int queue, int64_t pending);

#endif

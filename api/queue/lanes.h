/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.h - the service that declares the lanes of each work queue and tracks which ones are safe to use.
 *
 * RabbitMQ confirms messages of a new quorum queue before the queue's name is on disk. If it is killed in between, the
 * messages are lost (tests/faults/test_lanes_fail.py). So a lane is used only once it is durable: the broker has
 * reported its depth for some seconds without interruption, to any gateway.
 */
#ifndef MILLRACE_LANES_H
#define MILLRACE_LANES_H

#include <stdbool.h>
#include <stdint.h>

struct gateway;
struct lanes;

void lanes_start(struct gateway *gw);
void lanes_stop(struct gateway *gw);

/* Declares this lane, and as many spare ones for later senders. */
void lanes_want(struct lanes *l, int queue, int lane);
bool lanes_is_durable(const struct lanes *l, int queue, int lane);

/* ready[lane * queue_count + queue]: the waiting messages; negative if unknown or if the queue is missing. */
void lanes_on_depths(struct lanes *l, const int64_t *ready);
void lanes_on_broker(struct lanes *l); /* the broker went down or came up */
void lanes_on_store(struct lanes *l);  /* the store is up, and may have lost its data */

/* Returns true if this work queue has no live worker. */
bool lanes_lack_worker(const struct lanes *l, int queue);

/* Sum the broker's per-queue numbers over all lanes, for a work queue or for its bundles. Negative if one number is
 * unknown. */
int64_t lanes_sum(const struct gateway *gw, const int64_t *numbers, int queue);
int64_t lanes_sum_bundles(const struct gateway *gw, const int64_t *numbers, int queue);

#endif

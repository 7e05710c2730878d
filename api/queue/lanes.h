/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.h - the queues of each kind: which there are, which may be used, and whether workers read them.
 *
 * RabbitMQ confirms messages of a new quorum queue before the queue's name is on its disk. Killed in between, it comes
 * back with a queue that has lost them (tests/faults/test_lanes_fail.py). So a lane is used only when it stands: when
 * the broker has answered for it during some seconds without a break, to this gateway or to another.
 */
#ifndef MILLRACE_LANES_H
#define MILLRACE_LANES_H

#include <stdbool.h>
#include <stdint.h>

struct gateway;
struct lanes;

void lanes_start(struct gateway *gw);
void lanes_stop(struct gateway *gw);

/* Makes this lane if it is not there yet, and some more for those who come next. */
void lanes_want(struct lanes *l, int kind, int lane);
bool lanes_stands(const struct lanes *l, int kind, int lane);

/* The broker has told how much waits where. */
void lanes_on_depths(struct lanes *l, const int64_t *ready);

void lanes_on_broker(struct lanes *l); /* it has gone, or is back */
void lanes_on_store(struct lanes *l);  /* it is up, and may have lost what it was told */

/* No living worker reads more than lane 0 of this kind. */
bool lanes_are_unread(const struct lanes *l, int kind);

/* Of numbers by queue, as the broker tells them, the sum over all lanes: of a kind's single jobs, or of its bundles.
 * Below 0 where one is not known. */
int64_t lanes_sum(const struct gateway *gw, const int64_t *numbers, int kind);
int64_t lanes_sum_bundles(const struct gateway *gw, const int64_t *numbers, int kind);

#endif

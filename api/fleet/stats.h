/* SPDX-License-Identifier: Apache-2.0 */
/* stats.h - the handlers of statistics and probes, and the queue depths that they need. */
#ifndef MILLRACE_FLEET_STATS_H
#define MILLRACE_FLEET_STATS_H

#include "common/store/store.h"

struct buf;
struct depths;
struct gateway;

extern const struct handler stats_handler, metrics_handler, healthz_handler, readyz_handler;

void depths_start(struct gateway *gw);
void depths_stop(struct gateway *gw);

/* The broker's event. ready: the number of messages in each queue. */
void depths_arrived(struct depths *d, const int64_t *ready);

/* Asks the broker for the queue depths. Calls `then` when they arrive, or after a timeout. */
void depths_then(struct depths *d, void (*then)(void *ctx), void *ctx);

/* The ready messages of a kind at the broker's last answer, or -1 while the broker is away. */
int64_t depths_ready(const struct depths *d, int kind);

/* depths_then, followed by store_stats. */
void depths_then_stats(struct depths *d, store_fn *fn, void *ctx);

/* Appends the data of the event `status`. reply: of depths_then_stats. */
void status_to_json(struct gateway *gw, const struct store_reply *reply, struct buf *out);

#endif

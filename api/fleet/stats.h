/* SPDX-License-Identifier: Apache-2.0 */
/* stats.h - numbers about the fleet: /stats, /metrics, /healthz, /readyz, and the event `status`. */
#ifndef MILLRACE_FLEET_STATS_H
#define MILLRACE_FLEET_STATS_H

#include "api/gateway.h"

extern const struct handler stats_handler, metrics_handler, healthz_handler, readyz_handler;

struct depths *depths_new(struct gateway *gw);
void           depths_free(struct depths *d);
void           depths_arrived(struct depths *d, const int64_t *ready);

/* Asks the broker for the lengths of the queues; then, or if it does not answer in time, calls store_stats. */
void depths_then_stats(struct depths *d, store_fn *fn, void *ctx);

/* Appends the data of the event `status`, made of that reply. */
void status_to_json(struct gateway *gw, const struct store_reply *reply, struct buf *out);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* pools.h - the numbers of each pool, for /stats, /metrics and the event `status`. */
#ifndef MILLRACE_FLEET_POOLS_H
#define MILLRACE_FLEET_POOLS_H

#include <jansson.h>

#include "api/gateway.h"

/* Returns {"slots","slot_memory"}, owned; or NULL if the pool is NULL or has no size. */
json_t *pools_size_to_json(const struct pool *pool);

/* As store_stats, with the gateway's pools. */
void pools_ask_stats(const struct gateway *gw, struct store *store, enum stats_detail detail, store_fn *fn, void *ctx);

/* Returns NAME -> its counts in that reply, owned: the declared pools in their order, then others that have jobs or
 * workers. NULL for a fleet without pools. */
json_t *pools_in_use(const struct gateway *gw, const json_t *stats);

/* Adds the members that `PoolStats` has beyond `QueueStats` (api/openapi/schemas.c). */
void pools_add_stats(const struct gateway *gw, const char *name, const json_t *counts, json_t *queue);

void pools_set_metrics(struct gateway *gw, const json_t *stats);

#endif

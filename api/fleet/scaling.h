/* SPDX-License-Identifier: Apache-2.0 */
/* scaling.h - how many slots each kind and pool needs, and why: GET /scaling, for autoscalers and for people. */
#ifndef MILLRACE_FLEET_SCALING_H
#define MILLRACE_FLEET_SCALING_H

#include <jansson.h>

struct buf;
struct gateway;

extern const struct handler scaling_handler;

/* The same, but up to a second old: the autoscalers of all kinds ask for it, and need no key. */
extern const struct handler cached_scaling_handler;

/* scaling: the document of GET /scaling, borrowed. NULL: Redis does not answer. */
typedef void scaling_fn(void *ctx, const json_t *scaling);

/* Calls fn once, perhaps before it returns. Reuses the last document if it is younger than max_age_ms. */
void scaling_ask(struct gateway *gw, int max_age_ms, scaling_fn *fn, void *ctx);

/* Returns that document, borrowed, if one was computed within the last second; else NULL. */
const json_t *scaling_recent(const struct gateway *gw);

/* Appends that document, or a part of it. */
void scaling_put(const json_t *doc, struct buf *out);

#endif

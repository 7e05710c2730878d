/* SPDX-License-Identifier: Apache-2.0 */
/* unbundle.h - turns jobs of a bundle into ordinary jobs, each with its own record and message.
 *
 *   accept all in the store -> publish each to millrace.KIND -> wait for all confirms
 *
 * Workers use it when a bundled job fails or runs long. */
#ifndef MILLRACE_UNBUNDLE_H
#define MILLRACE_UNBUNDLE_H

#include <stdbool.h>

#include "common/broker/broker.h"
#include "common/store/store.h"

/* is_done: the bundle may be acked. Otherwise no job is lost, and the caller retries later. */
typedef void unbundle_fn(void *ctx, bool is_done);

/* fn is called once, possibly from store_close or broker_stop. Whatever batch points to is borrowed until then.
 * confirm_ms: the timeout for publisher confirms. outbox_bytes: if the broker takes no messages, they go into the
 * outbox until it has this size. */
void unbundle(struct store *store, struct broker *broker, const struct store_batch *batch, int64_t confirm_ms,
              int64_t outbox_bytes, unbundle_fn *fn, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* bundler.h - the service that publishes small jobs in bundles, many in one AMQP message. */
#ifndef MILLRACE_QUEUE_BUNDLER_H
#define MILLRACE_QUEUE_BUNDLER_H

#include "common/broker/broker.h"
#include "common/store/store.h"

struct bundler;
struct gateway;

void bundler_start(struct gateway *gw);
void bundler_stop(struct gateway *gw);           /* unpublished jobs end with BROKER_DOWN */
void bundler_poll(struct bundler *b);            /* asks the store now which kinds may be bundled */
void bundler_pause(struct bundler *b, int kind); /* stops bundling a paused kind before the next poll */

/* Returns true if this job may go into a bundle now. work_us and result_bytes are the kind's estimates. */
bool bundler_accepts(const struct bundler *b, int kind, const struct msg *m, double work_us, uint64_t result_bytes);

/* `answer` is valid only with BROKER_CONFIRMED. OK: accepted. GONE: too late to accept. DOWN: no reply from Redis. */
typedef void bundled_fn(void *ctx, enum broker_outcome outcome, enum store_answer answer);

/* Queues m, which is borrowed until a callback runs. With `dropped`, the job's record is created before the publish.
 * If that fails, `dropped` is called instead of fn: with FULL, DOWN, or OK if store_create has to decide.
 * `accepting` is called when the bundle's accept has been sent, before fn with BROKER_CONFIRMED. */
void bundler_add(struct bundler *b, int kind, struct msg *m, double work_us, store_fn *dropped,
                 void (*accepting)(void *ctx), bundled_fn *fn, void *ctx);

#endif

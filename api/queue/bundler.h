/* SPDX-License-Identifier: Apache-2.0 */
/* bundler.h - small jobs that arrive while messages wait for their confirms travel in the next message together. */
#ifndef MILLRACE_QUEUE_BUNDLER_H
#define MILLRACE_QUEUE_BUNDLER_H

#include "common/broker/broker.h"
#include "common/store/store.h"

struct bundler;
struct gateway;

void bundler_start(struct gateway *gw);
void bundler_stop(struct gateway *gw); /* unpublished jobs end with BROKER_DOWN */
void bundler_poll(struct bundler *b); /* asks who takes them; the timer does it each second */
void bundler_pause(struct bundler *b, int kind);            /* from now on, not from the next look on */
bool bundles_are_unread(const struct bundler *b, int kind); /* no living worker takes them */
/* Whether this job may travel with others: by what is known of it, and of the fleet now. */
bool bundler_accepts(const struct bundler *b, int kind, const struct msg *m, double work_us, uint64_t result_bytes);
/* answer, of a message that was confirmed: OK when the job is accepted, GONE, DOWN. */
typedef void bundled_fn(void *ctx, enum broker_outcome outcome, enum store_answer answer);
/* m is borrowed until fn is called. With `left` the job gets its record before the bundle is published; if it gets
 * none, `left` is called instead of fn: FULL, DOWN, or OK where store_create has to decide. */
void bundler_add(struct bundler *b, int kind, struct msg *m, double work_us, store_fn *left, bundled_fn *fn, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* delayed.h - the service that keeps a job's message in the delay queues until the job may start. */
#ifndef MILLRACE_QUEUE_DELAYED_H
#define MILLRACE_QUEUE_DELAYED_H

#include "common/broker/broker.h"

struct delayed;
struct gateway;

#define DUE_CHANNEL 1 /* consumes millrace.due; repair/strays.c has channel 0 */

void delayed_start(struct gateway *gw);
void delayed_stop(struct gateway *gw);

/* The broker's events for DUE_CHANNEL. */
void delayed_on_delivery(struct delayed *d, struct delivery *taken);
void delayed_on_idle(struct delayed *d); /* the channel is open and has no consumer */
void delayed_on_lost(struct delayed *d);

/* Validates delay, not_before, after and result_of. Lower-cases the ids and adds result_of to after. ERR_PARAM. */
enum err delayed_check(struct msg *m, struct fault *why) MUST_CHECK;

/* As broker_publish: to a delay queue if the job may not start yet, else through lane_router_send. */
void publish_or_delay(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx);

/* The same for a job that was accepted earlier, through placement_send. */
void republish_or_delay(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* requeue.h - the service that moves messages out of bundle queues and lanes that no worker consumes. */
#ifndef MILLRACE_REPAIR_REQUEUE_H
#define MILLRACE_REPAIR_REQUEUE_H

#include <stdint.h>

struct delivery;
struct gateway;

void requeue_start(struct gateway *gw);
void requeue_stop(struct gateway *gw);

/* The broker's events for channel 0. ready: the number of messages in each queue. */
void requeue_on_depths(struct gateway *gw, const int64_t *ready);
void requeue_on_idle(struct gateway *gw); /* the channel is open and has no consumer */
void requeue_on_lost(struct gateway *gw);
void requeue_on_delivery(struct gateway *gw, struct delivery *taken);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* strays.h - the service that takes stray messages out of the queues of pools that have neither a worker nor a job. */
#ifndef MILLRACE_REPAIR_STRAYS_H
#define MILLRACE_REPAIR_STRAYS_H

#include <stdint.h>

struct delivery;
struct gateway;

void strays_start(struct gateway *gw);
void strays_stop(struct gateway *gw);

/* The broker's events for channel 0. ready: the number of messages in each queue. */
void strays_on_depths(struct gateway *gw, const int64_t *ready);
void strays_on_idle(struct gateway *gw); /* the channel is open and has no consumer */
void strays_on_lost(struct gateway *gw);
void strays_on_delivery(struct gateway *gw, struct delivery *taken);

#endif

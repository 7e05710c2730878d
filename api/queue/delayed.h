/* SPDX-License-Identifier: Apache-2.0 */
/* delayed.h - the waiting room: messages of jobs that may not start yet. */
#ifndef MILLRACE_QUEUE_DELAYED_H
#define MILLRACE_QUEUE_DELAYED_H

#include "common/broker/broker.h"

struct delayed;
struct gateway;

#define DUE_CHANNEL 1 /* of the consuming connection; the other one is for stranded bundles */

void delayed_start(struct gateway *gw);
void delayed_stop(struct gateway *gw);
void         delayed_on_delivery(struct delayed *room, struct delivery *taken);
void         delayed_on_idle(struct delayed *room); /* its channel has no consumer */
void         delayed_on_lost(struct delayed *room); /* its channel is gone */
/* Whether what the client says of the start can be; ids in it get small letters. ERR_PARAM. */
enum err delayed_check(struct msg *m, struct fault *why) MUST_CHECK;
/* Publishes m as broker_publish does: into the waiting room if its job may not start yet, else `to` says where. */
void delayed_send(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* delayed.h - the waiting room: messages of jobs that may not start yet. */
#ifndef MILLRACE_QUEUE_DELAYED_H
#define MILLRACE_QUEUE_DELAYED_H

#include "api/gateway.h"

/* The waiting room. */
#define ROOM_CHANNEL 1 /* of the consuming connection; the other one is for stranded bundles */
struct room *delayed_new(struct gateway *gw);
void         delayed_free(struct room *room); /* when broker and store call nobody back any more; accepts NULL */
void         delayed_on_delivery(struct room *room, struct delivery *taken);
void         delayed_on_idle(struct room *room); /* its channel has no consumer */
void         delayed_on_lost(struct room *room); /* its channel is gone */
/* Whether what the client says of the start can be; ids in it get small letters. ERR_PARAM. */
enum err delayed_check(struct msg *m, struct fault *why) MUST_CHECK;
/* Publishes m as broker_publish does: into the waiting room if its job may not start yet, else `to` says where. */
void delayed_send(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx);

#endif

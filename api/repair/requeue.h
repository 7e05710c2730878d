/* SPDX-License-Identifier: Apache-2.0 */
/* requeue.h - messages in queues that no worker reads any more: bundles, and lanes behind the first. */
#ifndef MILLRACE_REPAIR_REQUEUE_H
#define MILLRACE_REPAIR_REQUEUE_H

#include "api/gateway.h"

struct stranded *stranded_new(struct gateway *gw);
void             stranded_stop(struct stranded *s); /* when broker and store call nobody back any more; accepts NULL */
void             stranded_on_depths(struct gateway *gw, const int64_t *ready);
void             stranded_on_ready(void *ctx, int channel); /* it has no consumer */
void             stranded_on_lost(void *ctx, int channel);
void             stranded_on_delivery(void *ctx, struct delivery *taken);

#endif

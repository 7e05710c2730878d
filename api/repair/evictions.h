/* SPDX-License-Identifier: Apache-2.0 */
/* evictions.h - logs the jobs that the store has evicted, and knows how much more it could evict. */
#ifndef MILLRACE_REPAIR_EVICTIONS_H
#define MILLRACE_REPAIR_EVICTIONS_H

struct gateway;

void evictions_start(struct gateway *gw);
void evictions_stop(struct gateway *gw);

#endif

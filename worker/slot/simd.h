/* SPDX-License-Identifier: Apache-2.0 */
/* simd.h - jobs that share a slot. */
#ifndef MILLRACE_SIMD_H
#define MILLRACE_SIMD_H

#include "worker/worker.h"

void      simd_open(struct worker *w); /* before the executors */
void      simd_free(struct worker *w);
void      simd_tick(struct worker *w, int64_t now_ms);
void      simd_schedule(struct slot *s);                  /* its pass may have begun, or have room now */
void      simd_share_time(struct slot *s);                /* before it begins or ends to run */
enum step simd_await(struct slot *s);                     /* where the message of a rider leads */
void      riders_queue_gone(struct worker *w, int queue); /* the broker tells only consumers */
void      simd_on_depths(struct worker *w);
void      riders_on_ready(struct worker *w, int door);
void      riders_on_lost(struct worker *w, int door);
void      riders_on_got(struct worker *w, int door, struct delivery *taken); /* NULL: the queue was empty */

#endif

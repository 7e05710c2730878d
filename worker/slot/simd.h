/* SPDX-License-Identifier: Apache-2.0 */
/* simd.h - runs several jobs in one slot, where vector instructions let one core advance many hashes in one pass.
 *
 * A slot that runs such a long job is a carrier. While more jobs wait, it takes shared jobs, each in a virtual slot: a
 * struct slot with its own message, claim and lease, whose executor is a position in the carrier's. A carrier whose own
 * job has ended stays in STEP_CARRY until the last shared job has left.
 */
#ifndef MILLRACE_SIMD_H
#define MILLRACE_SIMD_H

#include "worker/worker.h"

/* Call before the executors are opened. Returns the number of get channels that are needed. */
int  simd_open(struct worker *w);
void simd_free(struct worker *w);
void simd_tick(struct worker *w, int64_t now_ms);
void simd_on_depths(struct worker *w);

bool      simd_is_virtual(const struct slot *s);
bool      simd_is_carrying(const struct slot *s);
void      simd_schedule(struct slot *s);   /* s has changed: jobs may join or leave its pass soon */
void      simd_share_time(struct slot *s); /* updates others_ms in the pass; call before s enters or leaves RUN */
enum step simd_await(struct slot *s);      /* the step AWAIT of a virtual slot */

#endif

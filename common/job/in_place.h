/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.h - jobs of the kind run that start in their client's folder, without a sandbox.
 *
 * docs/internals/in-place.md has the path of such a job. */
#ifndef MILLRACE_IN_PLACE_H
#define MILLRACE_IN_PLACE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#define IN_PLACE_ENVIRONMENT "in place"   /* the job's `env`; no listed one has a blank */
#define IN_PLACE_SEAL "MILLRACE_VOUCHER=" /* the start of its only `set` (common/voucher/voucher.h) */
#define ATTEMPT_NAME_BYTES 64             /* JOB-FENCE */
#define IN_PLACE_GRACE_MS 2000            /* from SIGTERM to SIGKILL; in_place.lua and worker/leave.c allow for it */

struct msg;

bool msg_is_in_place(const struct msg *m);

/* A worker's permission for one attempt, in memory that it shares with the executor and the guard. The guard sets
 * `guard` and then reads is_revoked. The worker revokes in the other order, so one of them always sees the other. */
struct in_place_permit {
    int64_t         attempt; /* 0: the job may not run in place */
    char            name[ATTEMPT_NAME_BYTES];
    int             clock;    /* a clockid_t */
    _Atomic int64_t until_ms; /* on that clock: when the guard sends SIGKILL at the latest */
    _Atomic int     guard;    /* its pid while the run may have processes, else 0 */
    _Atomic bool    is_revoked;
};

int64_t in_place_now_ms(int clock);

#endif

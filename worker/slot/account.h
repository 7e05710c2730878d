/* SPDX-License-Identifier: Apache-2.0 */
/* account.h - what a worker adds to the accounts of owners. Nothing is measured for a job without a sender. */
#ifndef MILLRACE_ACCOUNT_H
#define MILLRACE_ACCOUNT_H

#include <stdint.h>
#include <sys/types.h>

struct child;
struct msg;
struct slot;
struct worker;

/* Of the executor that computes in a slot. */
struct meter {
    const struct child *child;     /* borrowed; NULL: nothing is measured */
    pid_t               pid;       /* its process then */
    int64_t             cpu_us;    /* at the last reading */
    int64_t             read_ms;   /* mono: when that was */
    double              others_ms; /* of the slot then */
};

/* The executor is about to get this job, or a bundle with it. */
void account_begin(struct slot *s, const struct child *c, const struct msg *job);

/* Charges the CPU time since then, or since the last call. Jobs that share an executor share its time. */
void account_cpu(struct slot *s, const struct msg *job);

/* The store has recorded the end of the job. */
void account_end(struct worker *w, const struct msg *job, uint64_t result_bytes);

#endif

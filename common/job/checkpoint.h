/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint.h - how far a job has come, and what it needs to go on from there.
 *
 * It travels in two ways: in the job's record, with each renewal of the lease, and through memory that a worker shares
 * with the process that computes. There one side writes at a time: the worker before the job begins, its computing
 * process from then on. Neither waits for the other.
 */
#ifndef MILLRACE_CHECKPOINT_H
#define MILLRACE_CHECKPOINT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* A record is kept in a compact form as long as none of its values is longer. */
#define CHECKPOINT_BYTES 64

struct checkpoint {
    int64_t       done;                    /* how far, in a unit of the job's kind; 0: there is no checkpoint */
    unsigned char bytes[CHECKPOINT_BYTES]; /* of the kind's own */
};

#define CHECKPOINT_WORDS (sizeof(struct checkpoint) / sizeof(uint64_t))

struct checkpoint_cell {
    _Atomic uint64_t writes; /* odd while one is being written */
    _Atomic uint64_t words[CHECKPOINT_WORDS];
};

void checkpoint_write(struct checkpoint_cell *cell, const struct checkpoint *c);

/* False, and out is as it was: there is none, or it is being written. */
bool checkpoint_read(const struct checkpoint_cell *cell, struct checkpoint *out);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint.h - a job's progress, and the state needed to resume it.
 *
 * A checkpoint is saved in the job's record with each lease renewal. Worker and executor exchange it through shared
 * memory, with one writer at a time: the worker before the job starts, then the executor. Neither blocks. */
#ifndef MILLRACE_CHECKPOINT_H
#define MILLRACE_CHECKPOINT_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Redis keeps a hash in its compact encoding as long as no value is longer. */
#define CHECKPOINT_BYTES 64

struct checkpoint {
    int64_t       done;                    /* progress, in a unit that the kind defines; 0: no checkpoint */
    unsigned char bytes[CHECKPOINT_BYTES]; /* defined by the kind */
};

#define CHECKPOINT_WORDS (sizeof(struct checkpoint) / sizeof(uint64_t))

struct checkpoint_cell {
    _Atomic uint64_t writes; /* odd during a write */
    _Atomic uint64_t words[CHECKPOINT_WORDS];
};

void checkpoint_write(struct checkpoint_cell *cell, const struct checkpoint *c);

/* Returns false, and leaves out unchanged, if there is no checkpoint or a write is in progress. */
bool checkpoint_read(const struct checkpoint_cell *cell, struct checkpoint *out);

#endif

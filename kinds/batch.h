/* SPDX-License-Identifier: Apache-2.0 */
/* batch.h - layout of several small jobs of one kind in the memory that worker and executor share.
 *
 *   input:  [struct batch_job, texts][input] ...      output: [struct batch_done][result] ...
 *
 * Each part starts at a multiple of BATCH_ALIGN. The worker writes as many jobs as fit, and the executor computes them.
 * A job that fails, or whose result does not fit, gets is_done = 0 and does not affect the others. */
#ifndef MILLRACE_BATCH_H
#define MILLRACE_BATCH_H

#include "kinds/kind.h"

#define BATCH_ALIGN 64

struct batch_job {
    uint64_t bytes; /* of the whole entry, padding included */
    uint64_t input_len;
    double   real[PARAMS_MAX]; /* as in struct args; text and rest follow this struct */
    int64_t  integer[PARAMS_MAX];
    uint32_t text_len, rest_len;
};

struct batch_done {
    uint64_t bytes; /* of the whole entry, padding included */
    uint64_t output_len;
    uint32_t is_done; /* 0: there is no result */
    char     verified[VERIFIED_BYTES];
};

static inline uint64_t batch_round(uint64_t bytes) { return (bytes + BATCH_ALIGN - 1) / BATCH_ALIGN * BATCH_ALIGN; }

/* Writes a job to `at`. Returns the bytes used, or 0 if the job needs more than `capacity`. */
uint64_t batch_put(void *at, uint64_t capacity, const struct args *args, const void *input, size_t input_len);

/* Reads a job from the `capacity` bytes at `at`; *input points into them. Returns the job's size, or 0 if it is
 * malformed. */
uint64_t batch_take(const void *at, uint64_t capacity, struct args *args, const void **input, size_t *input_len);

#endif

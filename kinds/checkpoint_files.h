/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint_files.h - how a program's state folder outlives an attempt: as a tar file that the worker stores.
 *
 *   create -> write the tar -> commit        when the worker requests it, and when the program ends */
#ifndef MILLRACE_CHECKPOINT_FILES_H
#define MILLRACE_CHECKPOINT_FILES_H

#include <stdatomic.h>
#include <stdint.h>

#include "common/checksum.h"

struct checkpoint_files {
    int               restore_fd; /* checkpoint of an earlier attempt, borrowed; -1: none */
    uint64_t          restore_bytes;
    char              restore_sum[CHECKSUM_BYTES];
    uint64_t          bytes_max;
    _Atomic uint32_t *is_requested; /* not 0: the worker wants a checkpoint now; the executor resets it */
    void             *ctx;
    /* Returns an empty file for the next checkpoint, owned by the caller; -1 if no space is available now. */
    int (*create)(void *ctx);
    /* Reports that the file is complete. sum is NULL if the state has not changed or could not be written. */
    void (*commit)(void *ctx, uint64_t bytes, const char *sum);
    /* The same if the file is no checkpoint, but has the files that are kept beside the job's result. */
    void (*commit_files)(void *ctx, uint64_t bytes, const char *sum);
};

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* keeper.h - where the state of a program outlives its attempt: a tar of a folder.
 *
 *   room -> the tar is written -> kept        on a wish, and at the end of the program
 */
#ifndef MILLRACE_CHECKPOINT_FILES_H
#define MILLRACE_CHECKPOINT_FILES_H

#include <stdatomic.h>
#include <stdint.h>

#include "common/checksum.h"

struct keeper {
    int               from; /* what an earlier attempt has left, borrowed; -1: nothing */
    uint64_t          from_bytes;
    char              from_sum[CHECKSUM_BYTES];
    uint64_t          bytes_max;
    _Atomic uint32_t *is_wished; /* not 0: a new one should be made now; whoever begins it sets it back */
    void             *ctx;
    /* An empty file for the next one, owned by the caller; -1: there is no place now. */
    int (*room)(void *ctx);
    /* It is whole, with this checksum. A sum of NULL: there was nothing new, or no room. */
    void (*kept)(void *ctx, uint64_t bytes, const char *sum);
};

#endif

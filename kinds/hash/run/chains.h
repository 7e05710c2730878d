/* SPDX-License-Identifier: Apache-2.0 */
/* chains.h - SHA-512 applied to its own digest, for one chain or for many at once. */
#ifndef MILLRACE_HASH_CHAINS_H
#define MILLRACE_HASH_CHAINS_H

#include <stdint.h>

/* Each of `count` digests of 64 bytes is replaced by its own digest, `times` times. In the fastest way that the CPU
 * has. */
void chains_advance(unsigned char *const *digests, int count, int64_t times);

/* The same for at most CHAINS_WIDE, each in a lane of a vector. Only for a CPU with AVX-512. */
#define CHAINS_WIDE 16
void chains_advance_wide(unsigned char *const *digests, int count, int64_t times);

#endif

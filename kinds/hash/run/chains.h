/* SPDX-License-Identifier: Apache-2.0 */
/* chains.h - SHA-512 applied to its own digest, for one chain or for many at once. */
#ifndef MILLRACE_HASH_CHAINS_H
#define MILLRACE_HASH_CHAINS_H

#include <stdint.h>

/* Replaces each of `count` 64-byte digests by its own digest, `times` times, with the CPU's fastest method. */
void chains_advance(unsigned char *const *digests, int count, int64_t times);

/* Like chains_advance for at most CHAINS_WIDE digests, one per vector lane. Requires AVX-512. */
#define CHAINS_WIDE 16
void chains_advance_wide(unsigned char *const *digests, int count, int64_t times);

#endif

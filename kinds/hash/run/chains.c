/* SPDX-License-Identifier: Apache-2.0 */
/* chains.c - advances one chain with libcrypto, or several with AVX-512.
 *
 * Every message is 64 bytes, so message, padding and length form one 128-byte block whose second half is constant.
 * Calling the compression function directly is libcrypto's fastest way for one chain (see the benchmark `kernels`).
 * OpenSSL 3.0 deprecates that function without a replacement, hence the define. */
#include "kinds/hash/run/chains.h"

#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>

#include <assert.h>
#include <endian.h>
#include <string.h>

struct block {
    uint64_t digest[8]; /* big-endian, as hashed */
    uint64_t padding[7];
    uint64_t bits;
};

static_assert(sizeof(struct block) == SHA512_CBLOCK, "one block of the compression function");

static void advance_one(unsigned char *digest, int64_t times)
{
    struct block block = {.padding = {htobe64(1ULL << 63)}, .bits = htobe64(8 * sizeof(block.digest))};
    SHA512_CTX   fresh, state;

    SHA512_Init(&fresh);
    state = fresh;
    memcpy(block.digest, digest, sizeof(block.digest));
    for (; times > 0; times--) {
        memcpy(state.h, fresh.h, sizeof(state.h));
        SHA512_Transform(&state, (const unsigned char *)&block);
        for (int i = 0; i < 8; i++)
            block.digest[i] = htobe64(state.h[i]);
    }
    memcpy(digest, block.digest, sizeof(block.digest));
}

void chains_advance(unsigned char *const *digests, int count, int64_t times)
{
    int at = 0;

#ifdef __x86_64__
    for (; count - at > 1 && __builtin_cpu_supports("avx512f"); at += CHAINS_WIDE)
        chains_advance_wide(digests + at, count - at < CHAINS_WIDE ? count - at : CHAINS_WIDE, times);
#endif
    for (; at < count; at++)
        advance_one(digests[at], times);
}

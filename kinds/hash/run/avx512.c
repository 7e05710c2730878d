/* SPDX-License-Identifier: Apache-2.0 */
/* avx512.c - SHA-512 (FIPS 180-4) of 64 bytes with AVX-512. A vector holds eight chains, and the rounds of two vectors
 * are interleaved to hide instruction latency.
 *
 * A digest is the next message word for word, so no bytes are swapped or shuffled between iterations. The first rounds
 * are unrolled, so that the compiler folds the constants from the padding and the initial state. The other rounds are a
 * loop, which is faster than fetching and decoding twice as much code. */
#include "kinds/hash/run/chains.h"

#ifdef __x86_64__
#include <endian.h>
#include <immintrin.h>
#include <string.h>

#define LANES 8
#define GROUPS (CHAINS_WIDE / LANES)
#define ROUNDS 80
#define FOLDED 32 /* rounds whose schedule depends on a padding word */
#define PERIOD 16 /* rounds after which the indices into state and schedule repeat */
#define WIDE __attribute__((target("avx512f")))
#define INLINE static inline __attribute__((always_inline)) WIDE

typedef uint64_t words __attribute__((vector_size(8 * LANES)));

/* Functions of three bits, as their truth tables. */
enum { PARITY = 0x96, CHOICE = 0xca, MAJORITY = 0xe8 };
#define LOGIC(table, x, y, z) ((words)_mm512_ternarylogic_epi64((__m512i)(x), (__m512i)(y), (__m512i)(z), table))

/* The fractional parts of the square roots (initial) and cube roots (constants) of the first primes. */
static const uint64_t initial[8] = {0x6a09e667f3bcc908, 0xbb67ae8584caa73b, 0x3c6ef372fe94f82b, 0xa54ff53a5f1d36f1,
                                    0x510e527fade682d1, 0x9b05688c2b3e6c1f, 0x1f83d9abfb41bd6b, 0x5be0cd19137e2179};
static const uint64_t constants[ROUNDS] = {
    0x428a2f98d728ae22, 0x7137449123ef65cd, 0xb5c0fbcfec4d3b2f, 0xe9b5dba58189dbbc, 0x3956c25bf348b538,
    0x59f111f1b605d019, 0x923f82a4af194f9b, 0xab1c5ed5da6d8118, 0xd807aa98a3030242, 0x12835b0145706fbe,
    0x243185be4ee4b28c, 0x550c7dc3d5ffb4e2, 0x72be5d74f27b896f, 0x80deb1fe3b1696b1, 0x9bdc06a725c71235,
    0xc19bf174cf692694, 0xe49b69c19ef14ad2, 0xefbe4786384f25e3, 0x0fc19dc68b8cd5b5, 0x240ca1cc77ac9c65,
    0x2de92c6f592b0275, 0x4a7484aa6ea6e483, 0x5cb0a9dcbd41fbd4, 0x76f988da831153b5, 0x983e5152ee66dfab,
    0xa831c66d2db43210, 0xb00327c898fb213f, 0xbf597fc7beef0ee4, 0xc6e00bf33da88fc2, 0xd5a79147930aa725,
    0x06ca6351e003826f, 0x142929670a0e6e70, 0x27b70a8546d22ffc, 0x2e1b21385c26c926, 0x4d2c6dfc5ac42aed,
    0x53380d139d95b3df, 0x650a73548baf63de, 0x766a0abb3c77b2a8, 0x81c2c92e47edaee6, 0x92722c851482353b,
    0xa2bfe8a14cf10364, 0xa81a664bbc423001, 0xc24b8b70d0f89791, 0xc76c51a30654be30, 0xd192e819d6ef5218,
    0xd69906245565a910, 0xf40e35855771202a, 0x106aa07032bbd1b8, 0x19a4c116b8d2d0c8, 0x1e376c085141ab53,
    0x2748774cdf8eeb99, 0x34b0bcb5e19b48a8, 0x391c0cb3c5c95a63, 0x4ed8aa4ae3418acb, 0x5b9cca4f7763e373,
    0x682e6ff3d6b2b8a3, 0x748f82ee5defb2fc, 0x78a5636f43172f60, 0x84c87814a1f0ab72, 0x8cc702081a6439ec,
    0x90befffa23631e28, 0xa4506cebde82bde9, 0xbef9a3f7b2c67915, 0xc67178f2e372532b, 0xca273eceea26619c,
    0xd186b8c721c0c207, 0xeada7dd6cde0eb1e, 0xf57d4f7fee6ed178, 0x06f067aa72176fba, 0x0a637dc5a2c898a6,
    0x113f9804bef90dae, 0x1b710b35131c471b, 0x28db77f523047d84, 0x32caab7b40c72493, 0x3c9ebe0a15c9bebc,
    0x431d67c49c100d4c, 0x4cc5d4becb3e42b6, 0x597f299cfc657e2a, 0x5fcb6fab3ad6faec, 0x6c44198c4a475817};

INLINE words rotr(words x, int bits) { return x >> bits | x << (64 - bits); }

/* The compiler cannot fold the ternary instruction, so constant operands use plain XOR. */
INLINE words parity(words x, words y, words z)
{
    return __builtin_constant_p(x[0]) ? x ^ y ^ z : LOGIC(PARITY, x, y, z);
}

/* Word t of the message schedule; w holds the previous sixteen. */
INLINE words schedule(words w[16], int t)
{
    if (t >= 16) {
        words x = w[(t - 15) & 15], y = w[(t - 2) & 15];

        w[t & 15] +=
            parity(rotr(x, 1), rotr(x, 8), x >> 7) + w[(t - 7) & 15] + parity(rotr(y, 19), rotr(y, 61), y >> 6);
    }
    return w[t & 15];
}

/* The state words stay in place; the indices of a to h rotate instead. */
INLINE void one_round(words s[8], words w[16], int t, uint64_t constant)
{
    int   at = ROUNDS - t;
    words a = s[at & 7], e = s[(at + 4) & 7];
    words sum = s[(at + 7) & 7] + (schedule(w, t) + constant) + LOGIC(CHOICE, e, s[(at + 5) & 7], s[(at + 6) & 7]) +
                parity(rotr(e, 14), rotr(e, 18), rotr(e, 41));

    s[(at + 3) & 7] += sum;
    s[(at + 7) & 7] =
        sum + parity(rotr(a, 28), rotr(a, 34), rotr(a, 39)) + LOGIC(MAJORITY, a, s[(at + 1) & 7], s[(at + 2) & 7]);
}

INLINE void digest_again(words digests[GROUPS][8], int groups)
{
    static const uint64_t padding[8] = {UINT64_C(1) << 63, [7] = 512};
    words                 s[GROUPS][8], w[GROUPS][16];

#pragma GCC unroll 16
    for (int i = 0; i < 8 * groups; i++) {
        s[i / 8][i % 8] = (words){0} + initial[i % 8];
        w[i / 8][i % 8] = digests[i / 8][i % 8];
        w[i / 8][8 + i % 8] = (words){0} + padding[i % 8];
    }
#pragma GCC unroll 64
    for (int i = 0; i < FOLDED * groups; i++)
        one_round(s[i % groups], w[i % groups], i / groups, constants[i / groups]);
#pragma GCC unroll 1
    for (int t = FOLDED; t < ROUNDS; t += PERIOD)
#pragma GCC unroll 32
        for (int i = 0; i < PERIOD * groups; i++)
            one_round(s[i % groups], w[i % groups], FOLDED + i / groups, constants[t + i / groups]);
#pragma GCC unroll 16
    for (int i = 0; i < 8 * groups; i++)
        digests[i / 8][i % 8] = s[i / 8][i % 8] + initial[i % 8];
}

WIDE void chains_advance_wide(unsigned char *const *digests, int count, int64_t times)
{
    words    lanes[GROUPS][8] = {{{0}}};
    uint64_t digest[8];

    for (int chain = 0; chain < count; chain++) {
        memcpy(digest, digests[chain], sizeof digest);
        for (int i = 0; i < 8; i++)
            lanes[chain / LANES][i][chain % LANES] = be64toh(digest[i]);
    }
    for (; times > 0 && count <= LANES; times--)
        digest_again(lanes, 1);
    for (; times > 0; times--)
        digest_again(lanes, GROUPS);
    for (int chain = 0; chain < count; chain++) {
        for (int i = 0; i < 8; i++)
            digest[i] = htobe64(lanes[chain / LANES][i][chain % LANES]);
        memcpy(digests[chain], digest, sizeof digest);
    }
}
#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* cost_chains.c - times the executor's SHA-512 chains (kinds/hash/run/chains.h) without a fleet.
 *
 * Usage: cost_chains TURNS. Each turn takes a few milliseconds and times one chain, sixteen chains, and the floor for
 * sixteen: one independent vector addition for each of their arithmetic instructions. Prints one JSON line with the
 * medians, in ns per iteration of a chain. The floor is 0 on a CPU without AVX-512.
 */
#include <stdio.h>

#include "kinds/hash/run/chains.h"
#include "loadtest/tool.h"

#define TURNS_MAX 100000
#define ITERATIONS 10000 /* per turn */

static int64_t chains_us(int count)
{
    unsigned char  bytes[CHAINS_WIDE][64] = {{0}};
    unsigned char *digests[CHAINS_WIDE];
    int64_t        start_us = tool_mono_us();

    for (int i = 0; i < count; i++)
        digests[i] = bytes[i];
    chains_advance(digests, count, ITERATIONS);
    return tool_mono_us() - start_us;
}

/* Eight chains take 80 rounds of 17 instructions and 64 words of the schedule of 11, and 8 at the end. Of these 2,072
 * the compiler folds 82. */
static int64_t additions_us(void)
{
#ifdef __x86_64__
    enum { INSTRUCTIONS = 2 * 1990, AT_ONCE = 20 };
    int64_t start_us = tool_mono_us();

    if (__builtin_cpu_supports("avx512f")) {
        for (int i = 0; i < ITERATIONS * (INSTRUCTIONS / AT_ONCE); i++)
            __asm__ volatile(".rept %c0\n vpaddq %%zmm1, %%zmm2, %%zmm0\n .endr" : : "i"(AT_ONCE) : "xmm0");
        __asm__ volatile("vzeroupper");
        return tool_mono_us() - start_us;
    }
#endif
    return 0;
}

static double median_ns(struct samples *turns, int count) { return samples_ms(turns, 0.5) * 1e6 / ITERATIONS / count; }

int main(int argc, char **argv)
{
    struct samples one = {0}, wide = {0}, additions = {0};

    if (argc != 2)
        tool_die("usage: cost_chains TURNS");
    for (long left = tool_number("TURNS", argv[1], 1, TURNS_MAX); left > 0; left--) {
        samples_add(&one, chains_us(1));
        samples_add(&wide, chains_us(CHAINS_WIDE));
        samples_add(&additions, additions_us());
    }
    printf("{\"one_ns\":%.2f,\"wide_ns\":%.2f,\"additions_ns\":%.2f}\n", median_ns(&one, 1),
           median_ns(&wide, CHAINS_WIDE), median_ns(&additions, CHAINS_WIDE));
    samples_free(&one);
    samples_free(&wide);
    samples_free(&additions);
    return 0;
}

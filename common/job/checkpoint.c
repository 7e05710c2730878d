/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint.c - a seqlock: a read is consistent if the write count was even and did not change meanwhile. */
#include "common/job/checkpoint.h"

#include <string.h>

void checkpoint_write(struct checkpoint_cell *cell, const struct checkpoint *c)
{
    uint64_t words[CHECKPOINT_WORDS];
    uint64_t writes = atomic_load_explicit(&cell->writes, memory_order_relaxed) | 1; /* a killed writer left it odd */

    memcpy(words, c, sizeof words);
    atomic_store_explicit(&cell->writes, writes, memory_order_relaxed);
    atomic_thread_fence(memory_order_release);
    for (size_t i = 0; i < CHECKPOINT_WORDS; i++)
        atomic_store_explicit(&cell->words[i], words[i], memory_order_relaxed);
    atomic_store_explicit(&cell->writes, writes + 1, memory_order_release);
}

bool checkpoint_read(const struct checkpoint_cell *cell, struct checkpoint *out)
{
    uint64_t          words[CHECKPOINT_WORDS] = {0};
    struct checkpoint found;
    uint64_t          writes = atomic_load_explicit(&cell->writes, memory_order_acquire);

    for (size_t i = 0; i < CHECKPOINT_WORDS; i++)
        words[i] = atomic_load_explicit(&cell->words[i], memory_order_relaxed);
    atomic_thread_fence(memory_order_acquire);
    memcpy(&found, words, sizeof found);
    if (writes % 2 || writes != atomic_load_explicit(&cell->writes, memory_order_relaxed) || found.done <= 0)
        return false;
    *out = found;
    return true;
}

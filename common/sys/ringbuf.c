/* SPDX-License-Identifier: Apache-2.0 */
/* ringbuf.c - byte number n is stored at index n % capacity. */
#include "common/sys/ringbuf.h"

#include <string.h>

void ringbuf_clear(struct ringbuf *ring)
{
    atomic_store(&ring->begun, 0);
    atomic_store(&ring->ended, 0);
}

void ringbuf_write(struct ringbuf *ring, size_t capacity, const void *bytes, size_t len)
{
    uint64_t    begun = atomic_load_explicit(&ring->ended, memory_order_relaxed), end = begun + len;
    size_t      kept = len < capacity ? len : capacity, at = (size_t)((end - kept) % capacity);
    size_t      first = kept < capacity - at ? kept : capacity - at;
    const char *last = (const char *)bytes + len - kept;

    atomic_store_explicit(&ring->begun, end, memory_order_relaxed);
    atomic_thread_fence(memory_order_release); /* a reader that sees a new byte also sees begun */
    memcpy(ring->bytes + at, last, first);
    memcpy(ring->bytes, last + first, kept - first);
    atomic_store_explicit(&ring->ended, end, memory_order_release);
}

size_t ringbuf_read(const struct ringbuf *ring, size_t capacity, size_t max, uint64_t *from, char *out)
{
    uint64_t end = atomic_load_explicit(&ring->ended, memory_order_acquire), begun, oldest;
    size_t   len, at, first, overwritten;

    if (*from >= end)
        return 0;
    if (end - *from > max)
        *from = end - max;
    len = (size_t)(end - *from);
    at = (size_t)(*from % capacity);
    first = len < capacity - at ? len : capacity - at;
    memcpy(out, ring->bytes + at, first);
    memcpy(out + first, ring->bytes, len - first);
    atomic_thread_fence(memory_order_acquire);
    begun = atomic_load_explicit(&ring->begun, memory_order_relaxed);
    oldest = begun > capacity ? begun - capacity : 0;
    if (oldest <= *from)
        return len;
    overwritten = oldest - *from < len ? (size_t)(oldest - *from) : len;
    memmove(out, out + overwritten, len - overwritten);
    *from += overwritten;
    return len - overwritten;
}

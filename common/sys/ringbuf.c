/* SPDX-License-Identifier: Apache-2.0 */
/* ringbuf.c - see the header. A byte's place is its number modulo the room. */
#include "common/sys/ringbuf.h"

#include <string.h>

void ringbuf_clear(struct ringbuf *t)
{
    atomic_store(&t->begun, 0);
    atomic_store(&t->ended, 0);
}

void ringbuf_write(struct ringbuf *t, size_t room, const void *bytes, size_t len)
{
    uint64_t    begun = atomic_load_explicit(&t->ended, memory_order_relaxed), end = begun + len;
    size_t      kept = len < room ? len : room, at = (size_t)((end - kept) % room);
    size_t      first = kept < room - at ? kept : room - at;
    const char *last = (const char *)bytes + len - kept;

    atomic_store_explicit(&t->begun, end, memory_order_relaxed);
    atomic_thread_fence(memory_order_release); /* a reader who sees a new byte sees this number, too */
    memcpy(t->bytes + at, last, first);
    memcpy(t->bytes, last + first, kept - first);
    atomic_store_explicit(&t->ended, end, memory_order_release);
}

size_t ringbuf_read(const struct ringbuf *t, size_t room, size_t most, uint64_t *from, char *out)
{
    uint64_t end = atomic_load_explicit(&t->ended, memory_order_acquire), begun, oldest;
    size_t   len, at, first, spoilt;

    if (*from >= end)
        return 0;
    if (end - *from > most)
        *from = end - most;
    len = (size_t)(end - *from);
    at = (size_t)(*from % room);
    first = len < room - at ? len : room - at;
    memcpy(out, t->bytes + at, first);
    memcpy(out + first, t->bytes, len - first);
    atomic_thread_fence(memory_order_acquire);
    begun = atomic_load_explicit(&t->begun, memory_order_relaxed);
    oldest = begun > room ? begun - room : 0;
    if (oldest <= *from)
        return len;
    spoilt = oldest - *from < len ? (size_t)(oldest - *from) : len;
    memmove(out, out + spoilt, len - spoilt);
    *from += spoilt;
    return len - spoilt;
}

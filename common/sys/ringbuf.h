/* SPDX-License-Identifier: Apache-2.0 */
/* ringbuf.h - a ring buffer in memory that two processes share, with one writer and one reader.
 *
 * The writer never waits: it overwrites unread bytes, and the reader learns how many it lost. Neither side trusts the
 * other. Each passes the capacity itself, and stays within it whatever the shared memory contains. */
#ifndef MILLRACE_RINGBUF_H
#define MILLRACE_RINGBUF_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct ringbuf {
    _Atomic uint64_t begun, ended; /* byte counts since ringbuf_clear: writing started, writing finished */
    char             bytes[];      /* capacity bytes */
};

/* Must not run during a write. */
void ringbuf_clear(struct ringbuf *ring);

void ringbuf_write(struct ringbuf *ring, size_t capacity, const void *bytes, size_t len);

/* Copies the bytes from offset *from on to out, but only the last max. Sets *from to the offset of the first byte
 * copied, and returns their number. max <= capacity / 2, so that the writer rarely overwrites bytes during the copy. */
size_t ringbuf_read(const struct ringbuf *ring, size_t capacity, size_t max, uint64_t *from, char *out);

#endif

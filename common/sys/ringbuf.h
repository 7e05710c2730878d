/* SPDX-License-Identifier: Apache-2.0 */
/* ringbuf.h - the last bytes that one process has written, in memory that it shares with another.
 *
 * One writer, one reader. The writer never waits and does not know how far the reader is: what is not read in time is
 * overwritten, and the reader learns how much that was. Neither trusts the other: whatever stands in the shared memory,
 * both stay within the room that they were told by other means.
 */
#ifndef MILLRACE_RINGBUF_H
#define MILLRACE_RINGBUF_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct ringbuf {
    _Atomic uint64_t begun, ended; /* bytes since ringbuf_clear: of which the writing has begun; that are there */
    char             bytes[];      /* of a number that both sides know: room */
};

/* Only while nobody writes. */
void ringbuf_clear(struct ringbuf *t);

void ringbuf_write(struct ringbuf *t, size_t room, const void *bytes, size_t len);

/* Copies what was written from *from on to out, and of that only the last `most` bytes (at most half the room: the
 * writer needs the time for the other half to spoil what is copied). *from: where that begins. Returns how many. */
size_t ringbuf_read(const struct ringbuf *t, size_t room, size_t most, uint64_t *from, char *out);

#endif

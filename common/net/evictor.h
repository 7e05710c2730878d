/* SPDX-License-Identifier: Apache-2.0 */
/* evictor.h - closes idle connections while a listener is at its limit, so that they cannot keep new clients out.
 *
 * A connection is idle if its server owes it nothing, and no byte has passed for a second. Its time in the kernel's
 * accept queue counts, so a long queue of silent clients is cleared without waiting for each of them.
 */
#ifndef MILLRACE_EVICTOR_H
#define MILLRACE_EVICTOR_H

#include <stdbool.h>
#include <uv.h>

struct evictor;
struct evictor_entry;

struct evictor_config {
    int connections_max;                    /* of the listener */
    bool (*is_in_use)(const void *context); /* with the context of evictor_add; true protects it. May be NULL */
    void (*run)(void *server);              /* lets the server release closed connections, and accept again */
    void *server;
};

struct evictor *evictor_open(uv_loop_t *loop, const struct evictor_config *config);

/* fd: an accepted TCP socket, borrowed until evictor_remove. An eviction shuts it down; the server closes it. */
struct evictor_entry *evictor_add(struct evictor *e, int fd, const void *context);

/* Takes entry. */
void evictor_remove(struct evictor *e, struct evictor_entry *entry);

/* After all entries are removed. A later turn of the loop frees e. Accepts NULL. */
void evictor_close(struct evictor *e);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* snapshots.h - the events of GET /events that describe the fleet as it is now.
 *
 * Each is made once a second for all who read it, and only while somebody does. Only the newest one is kept. They are
 * read from counters that the store has anyway, so they cost the same however many jobs move.
 */
#ifndef MILLRACE_SNAPSHOTS_H
#define MILLRACE_SNAPSHOTS_H

#include <stdint.h>

struct buf;
struct gateway;
struct snapshots;

/* A set of them is a mask of 1 << SNAPSHOT_x. */
enum snapshot {
    SNAPSHOT_FLEET,
    SNAPSHOT_STATUS,
    SNAPSHOT_WORKERS,
    SNAPSHOT_BARE_WORKERS, /* without their jobs, for keys that see only their own */
    SNAPSHOT_COUNT
};

/* on_new is called whenever one was made. */
struct snapshots *snapshots_new(struct gateway *gw, void (*on_new)(void *ctx), void *ctx);
void              snapshots_free(struct snapshots *all); /* after the store was closed */

/* Has those of the set made that are due, and forgets the others. To be called several times a second. */
void snapshots_refresh(struct snapshots *all, unsigned set);

/* Appends those of the set that are newer than *seen (0 at first), as server-sent events, and advances it. */
void snapshots_put(const struct snapshots *all, unsigned set, uint64_t *seen, struct buf *out);

#endif

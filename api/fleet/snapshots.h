/* SPDX-License-Identifier: Apache-2.0 */
/* snapshots.h - the events of GET /events that describe the fleet's current state.
 *
 * While a client wants a snapshot, it is built once a second for all clients, and only the newest is kept. Snapshots
 * come from the store's counters, so their cost does not depend on the job rate.
 */
#ifndef MILLRACE_SNAPSHOTS_H
#define MILLRACE_SNAPSHOTS_H

#include <stdint.h>

struct buf;
struct gateway;
struct snapshots;

/* A set of snapshots is a mask of 1 << SNAPSHOT_x. */
enum snapshot {
    SNAPSHOT_FLEET,
    SNAPSHOT_STATUS,
    SNAPSHOT_WORKERS,
    SNAPSHOT_BARE_WORKERS, /* without their jobs, for keys that see only their own */
    SNAPSHOT_SCALING,
    SNAPSHOT_COUNT
};

/* on_new is called after each new snapshot. */
struct snapshots *snapshots_new(struct gateway *gw, void (*on_new)(void *ctx), void *ctx);
void              snapshots_free(struct snapshots *all); /* after the store was closed */

/* Rebuilds the due snapshots of the set and drops those outside it. Call it several times a second. */
void snapshots_refresh(struct snapshots *all, unsigned set);

/* Appends the set's snapshots that are newer than *seen (0 at first) as server-sent events, and advances *seen. */
void snapshots_put(const struct snapshots *all, unsigned set, uint64_t *seen, struct buf *out);

#endif

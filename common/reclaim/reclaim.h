/* SPDX-License-Identifier: Apache-2.0 */
/* reclaim.h - frees space in a shared blob directory by deleting results that their clients have fetched.
 * Unfetched results that are past their regular time (surplus.lua) count as such here, and go after them.
 *
 *   delete unused blobs -> measure -> the store releases the oldest results -> delete them -> measure -> ..
 *
 * The store chooses, because only it knows whether a job uses a result as its input. */
#ifndef MILLRACE_RECLAIM_H
#define MILLRACE_RECLAIM_H

#include "common/blob/blob.h"
#include "common/store/store.h"

/* has_dropped: this call deleted fetched results. Use blob_lack to check whether there is enough space now. */
typedef void reclaim_fn(void *ctx, bool has_dropped);

/* Deletes fetched results until `wanted` more bytes fit besides the directory's reserve (blob_lack), or none is left.
 * `needed` is the part of `wanted` that is useless unless all of it fits: if it cannot fit, nothing is deleted.
 *
 * done (may be NULL) is called once, even if the store or the blobs close; synchronously only if the store is
 * closed. */
void reclaim(struct store *store, struct blob_store *blobs, int64_t needed, int64_t wanted, reclaim_fn *done,
             void *ctx);

/* Deletes the blobs that the store has released in this reply, which has at least one. */
void reclaim_purge(struct blob_store *blobs, const struct store_reply *released, blob_purged_fn *done, void *ctx);

#endif

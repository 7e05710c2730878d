/* SPDX-License-Identifier: Apache-2.0 */
/* reclaim.h - makes room in a shared blob directory by removing results that their clients have fetched.
 *
 *   delete what is spent already -> measure -> the store gives up the oldest results -> delete -> measure -> ..
 *
 * The store decides, because only it knows whether a job uses a result as its input. */
#ifndef MILLRACE_RECLAIM_H
#define MILLRACE_RECLAIM_H

#include "common/blob/blob.h"
#include "common/store/store.h"

/* has_dropped: fetched results were given up for this call. blob_lack tells whether there is room now. */
typedef void reclaim_fn(void *ctx, bool has_dropped);

/* Removes fetched results until `wanted` more bytes fit beside the reserve of the directory (blob_lack), or none is
 * left. Of these bytes, `needed` are of no use unless all fit: if they cannot, nothing is removed.
 *
 * done is called once, also when the store or the blobs close, and from inside the call only if the store is closed
 * already. It may be NULL. */
void reclaim(struct store *store, struct blob_store *blobs, int64_t needed, int64_t wanted, reclaim_fn *done,
             void *ctx);

#endif

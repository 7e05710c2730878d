/* SPDX-License-Identifier: Apache-2.0 */
/* reclaim.c - alternates between asking the store for blobs to delete and deleting them. */
#include "common/reclaim/reclaim.h"

#include <stdlib.h>

#include "common/buf.h"
#include "common/log.h"

struct reclaiming {
    struct store      *store;
    struct blob_store *blobs;
    int64_t            needed, wanted;
    bool               has_asked; /* for fetched results; the first request only lists unused blobs */
    bool               has_dropped, has_more;
    struct blob_usage  removed;
    reclaim_fn        *done;
    void              *ctx;
};

static void release_more(struct reclaiming *r);

static void finish(struct reclaiming *r)
{
    if (r->has_dropped)
        log_event(EVENT_FETCHED_DROPPED, LOG_INT("removed", r->removed.count), LOG_INT("bytes", r->removed.bytes));
    if (r->done)
        r->done(r->ctx, r->has_dropped);
    free(r);
}

static void continue_or_finish(struct reclaiming *r)
{
    if ((r->has_more || !r->has_asked) && blob_lack(r->blobs, r->wanted).with_reserve &&
        !blob_lack(r->blobs, r->needed).is_hopeless)
        release_more(r);
    else
        finish(r);
}

static void on_purged(void *ctx, enum err e, struct blob_usage removed)
{
    struct reclaiming *r = ctx;

    r->removed.count += removed.count;
    r->removed.bytes += removed.bytes;
    if (e)
        finish(r);
    else
        continue_or_finish(r);
}

static void on_released(void *ctx, const struct store_reply *reply)
{
    struct reclaiming *r = ctx;

    if (reply->answer != STORE_OK) {
        finish(r);
        return;
    }
    r->has_more = reply->has_more;
    r->has_dropped |= reply->has_more;
    if (reply->item_count)
        reclaim_purge(r->blobs, reply, on_purged, r);
    else
        continue_or_finish(r);
}

static void release_more(struct reclaiming *r)
{
    int64_t needed = r->needed ? blob_lack(r->blobs, r->needed).bytes : 0;
    int64_t missing = blob_lack(r->blobs, r->wanted).with_reserve;

    /* If less of the reserve is left than is missing, a refusal is near, also by a server that shares the disk. Every
     * byte helps then, even that of a spare copy. */
    if (!needed && blob_lack(r->blobs, r->wanted + missing).bytes)
        needed = 1;
    r->has_asked = true;
    store_reclaim_disk(r->store, needed, missing, on_released, r);
}

static void on_measured(void *ctx)
{
    struct reclaiming *r = ctx;

    store_reclaim_disk(r->store, 0, 0, on_released, r);
}

void reclaim(struct store *store, struct blob_store *blobs, int64_t needed, int64_t wanted, reclaim_fn *done, void *ctx)
{
    struct reclaiming *r = xcalloc(1, sizeof *r);

    *r = (struct reclaiming){
        .store = store, .blobs = blobs, .needed = needed, .wanted = wanted, .done = done, .ctx = ctx};
    blob_measure(blobs, wanted, on_measured, r);
}

void reclaim_purge(struct blob_store *blobs, const struct store_reply *released, blob_purged_fn *done, void *ctx)
{
    const char **names = xcalloc(released->item_count, sizeof *names);

    for (size_t i = 0; i < released->item_count; i++)
        names[i] = released->items[i].id;
    blob_purge(blobs, names, released->item_count, done, ctx);
    free((void *)names);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* broken.c - aborts the multipart uploads of attempts that have ended, because a bucket keeps and bills their parts.
 *
 * Redis leases each one to one gateway at a time, until a gateway reports the abort (objects.lua).
 */
#include "api/objects/broken.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/objects/buckets.h"
#include "common/log.h"
#include "common/ticker.h"

#define PERIOD_MS 2000

struct broken_uploads {
    struct gateway *gw;
    struct ticker   ticker;
};

struct aborting {
    struct bucket_task task;
    struct gateway    *gw;
    struct located     at;
    bool               has_expired;      /* the job */
    char              *job;              /* owned: the whole entry, cut at its newlines */
    const char        *address, *upload; /* within it */
};

static enum err abort_upload(struct bucket_task *t, const struct s3_call *call)
{
    struct aborting *a = (struct aborting *)t;

    return s3_upload_abort(a->at.bucket, call, a->at.key, a->upload, &t->why);
}

/* A refusal may be this gateway's alone, or be repaired soon, so it is final only when the job has expired. */
static void on_aborted(struct bucket_task *t)
{
    struct aborting *a = (struct aborting *)t;

    log_event(t->why.err ? EVENT_UPLOAD_NOT_ABORTED : EVENT_UPLOAD_ABORTED, LOG_TEXT("job_id", a->job),
              LOG_TEXT("object", a->address), LOG_TEXT("reason", t->why.err ? t->why.detail : ""));
    if (!t->why.err || (a->has_expired && t->why.err != ERR_BUCKET_DOWN))
        store_objects(a->gw->store,
                      &(struct store_objects){.verb = "ended", .id = a->job, .object = a->address, .upload = a->upload},
                      NULL, NULL);
    free(a->job);
    free(a);
}

static void start_abort(struct gateway *gw, const struct store_item *entry)
{
    struct aborting *a = xcalloc(1, sizeof *a);
    char            *rest = xstrdup(entry->id);

    a->gw = gw;
    a->has_expired = entry->len > 0;
    a->job = strsep(&rest, "\n");
    a->address = strsep(&rest, "\n");
    a->upload = rest;
    a->task.work = abort_upload;
    a->task.done = on_aborted;
    a->task.patience_ms = BUCKET_PATIENCE_MS;
    if (buckets_find(gw, NULL, a->address, BUCKET_WRITE, &a->at, &a->task.why))
        on_aborted(&a->task);
    else
        buckets_run(&a->at, &a->task);
}

static void on_found(void *ctx, const struct store_reply *reply)
{
    struct broken_uploads *b = ctx;

    for (size_t i = 0; i < reply->item_count && !b->ticker.is_closed; i++)
        start_abort(b->gw, &reply->items[i]);
    ticker_rest(&b->ticker, PERIOD_MS);
}

static void on_tick(void *ctx)
{
    struct broken_uploads *b = ctx;

    b->ticker.is_busy = true;
    store_objects(b->gw->store, &(struct store_objects){.verb = "broken"}, on_found, b);
}

void broken_uploads_start(struct gateway *gw)
{
    struct broken_uploads *b;

    if (!gw->buckets)
        return;
    b = gw->broken_uploads = xcalloc(1, sizeof *b);
    b->gw = gw;
    ticker_init(&b->ticker, gw->loop, b);
    ticker_after(&b->ticker, PERIOD_MS, on_tick);
}

void broken_uploads_stop(struct gateway *gw)
{
    if (gw->broken_uploads)
        ticker_close(&gw->broken_uploads->ticker);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* output_archive.c - moves the output of jobs that have ended out of the store, into blobs.
 *
 *   every second: which jobs? -> the output of each -> one blob -> the store notes where each lies
 *
 * Of many jobs in one blob, so that the disk is asked once, however many end; those that completed apart from the
 * others, as their blobs are the first to go. Every gateway does so: the store names a job to one of them. What goes
 * wrong is done again by whoever is named the job next. Without blobs, what is old goes.
 */
#include "api/results/output_archive.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/results/output_text.h"
#include "common/blob/blob.h"
#include "common/log.h"
#include "common/ticker.h"

#define PERIOD_MS 1000
#define JOBS_MAX 200         /* as many as said.lua looks at */
#define BLOB_BYTES (4 << 20) /* then no more jobs are added */
#define BLOB_SHARE 8         /* nor when it has such a part of all room */
#define ALL INT64_C(1000000000)

struct archiver {
    struct gateway      *gw;
    struct ticker ticker;
    bool                 is_completed; /* which jobs this round is about */
    struct store_output outputs[JOBS_MAX];
    size_t               count, next;  /* those that are due; the next to be asked for */
    size_t               taken;        /* of the first of them the output is in text */
    struct buf           text;
    char                 blob[JOB_ID_BYTES];
};

static void rest(struct archiver *k)
{
    buf_free(&k->text);
    k->count = k->next = k->taken = 0;
    ticker_done(&k->ticker);
}

static void on_noted(void *ctx, const struct store_reply *reply)
{
    (void)reply;
    rest(ctx);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct archiver             *k = ctx;
    const struct store_archive bundle = {.blob = k->blob,
                                         .bytes = (int64_t)k->text.len,
                                         .all_max = k->gw->settings.output_kept_max,
                                         .outputs = k->outputs,
                                         .count = k->taken};

    (void)info;
    if (e && !k->ticker.is_closed)
        log_event(EVENT_OUTPUT_NOT_KEPT, LOG_INT("jobs", (int64_t)k->taken), LOG_TEXT("reason", why->detail));
    if (e || k->ticker.is_closed)
        rest(k);
    else
        store_output_archive(k->gw->store, k->is_completed, &bundle, on_noted, k);
}

static void write_blob(struct archiver *k)
{
    struct blob_writer *writer = NULL;
    struct fault        why;
    enum err            e;

    if (!k->taken || k->ticker.is_closed) {
        rest(k);
        return;
    }
    job_id_new(k->blob);
    e = blob_create(k->gw->blobs, k->blob, (int64_t)k->text.len, 0, &writer, &why);
    if (!e)
        e = blob_append(writer, k->text.data, k->text.len, &why);
    if (!e) {
        blob_seal(writer, NULL, NULL, NULL, on_sealed, k);
        return;
    }
    blob_abort(writer);
    on_sealed(k, e, &why, NULL);
}

/* Puts the output of the job behind that of the others. */
static void take(struct archiver *k, const struct store_reply *reply)
{
    struct store_output *output = &k->outputs[k->taken];
    const char          *at = reply->data, *end = at + reply->data_len;
    struct said_piece    piece;

    memcpy(output->id, reply->record->id, sizeof output->id);
    output->end = 0;
    while (said_next(&at, end, &piece))
        output->end = piece.at + (int64_t)piece.len;
    if (!output->end)
        return;
    output->offset = (int64_t)k->text.len;
    output->len = (int64_t)reply->data_len;
    buf_append(&k->text, reply->data, reply->data_len);
    k->taken++;
}

static bool is_full(const struct archiver *k)
{
    return k->text.len >= BLOB_BYTES || (int64_t)k->text.len >= k->gw->settings.output_kept_max / BLOB_SHARE;
}

static void on_output(void *ctx, const struct store_reply *reply);

static void ask(struct archiver *k)
{
    if (k->next == k->count || k->ticker.is_closed || (k->taken && is_full(k)))
        write_blob(k);
    else
        store_output_read(k->gw->store, k->outputs[k->next++].id, 0, ALL, on_output, k);
}

static void on_output(void *ctx, const struct store_reply *reply)
{
    struct archiver *k = ctx;

    if (reply->answer == STORE_OK)
        take(k, reply);
    ask(k);
}

static void on_due(void *ctx, const struct store_reply *reply)
{
    struct archiver *k = ctx;

    for (size_t i = 0; reply->answer == STORE_OK && i < reply->item_count && i < JOBS_MAX; i++)
        snprintf(k->outputs[k->count++].id, JOB_ID_BYTES, "%s", reply->items[i].id);
    ask(k);
}

static void on_timer(void *ctx)
{
    struct archiver *k = ctx;

    if (!store_is_up(k->gw->store))
        return;
    k->ticker.is_busy = true;
    k->is_completed = !k->is_completed;
    store_output_due(k->gw->store, k->is_completed, k->gw->blobs ? JOBS_MAX : 0, on_due, k);
}

void archiver_start(struct gateway *gw)
{
    struct archiver *k = gw->archiver = xcalloc(1, sizeof *k);

    k->gw = gw;
    ticker_init(&k->ticker, gw->loop, k);
    ticker_every(&k->ticker, PERIOD_MS, PERIOD_MS, on_timer);
}

void archiver_stop(struct gateway *gw) { ticker_close(&gw->archiver->ticker); }

/* SPDX-License-Identifier: Apache-2.0 */
/* output_archive.c - moves the output of ended jobs from the store into blobs.
 *
 *   every second: list the due jobs -> read the output of each -> write one blob -> record the locations
 *
 * Many jobs share a blob, so the disk is synced once. Completed jobs get separate blobs, which are deleted first. The
 * store offers each job to one gateway, and again after a failure. Without a blob directory, the store only deletes old
 * output.
 */
#include "api/results/output_archive.h"

#include <stdio.h>
#include <string.h>

#include "api/gateway.h"
#include "api/results/output_text.h"
#include "common/blob/blob.h"
#include "common/log.h"
#include "common/ticker.h"

#define PERIOD_MS 1000
#define JOBS_MAX 200         /* SCAN_MAX of lua/job/output_archive.lua */
#define BLOB_BYTES (4 << 20) /* a blob of this size gets no more jobs */
#define BLOB_SHARE 8         /* nor does one of 1/8 of MILLRACE_OUTPUT_KEPT_MAX */
#define ALL_BYTES INT64_C(1000000000)

struct archiver {
    struct gateway     *gw;
    struct ticker       ticker;
    bool                is_completed; /* rounds alternate between completed jobs and the others */
    struct store_output outputs[JOBS_MAX];
    size_t              count, next; /* due jobs in outputs; the next one to read */
    size_t              added;       /* entries of outputs whose bytes are in text */
    struct buf          text;
    char                blob[JOB_ID_BYTES];
};

static void end_round(struct archiver *a)
{
    buf_free(&a->text);
    a->count = a->next = a->added = 0;
    ticker_done(&a->ticker);
}

static void on_recorded(void *ctx, const struct store_reply *reply)
{
    (void)reply;
    end_round(ctx);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct archiver           *a = ctx;
    const struct store_archive archive = {.blob = a->blob,
                                          .bytes = (int64_t)a->text.len,
                                          .all_max = a->gw->settings.output_kept_max,
                                          .outputs = a->outputs,
                                          .count = a->added};

    (void)info;
    if (e && !a->ticker.is_closed)
        log_event(EVENT_OUTPUT_NOT_KEPT, LOG_INT("jobs", (int64_t)a->added), LOG_TEXT("reason", why->detail));
    if (e || a->ticker.is_closed)
        end_round(a);
    else
        store_output_archive(a->gw->store, a->is_completed, &archive, on_recorded, a);
}

static void write_blob(struct archiver *a)
{
    struct blob_writer *writer = NULL;
    struct fault        why;
    enum err            e;

    if (!a->added || a->ticker.is_closed) {
        end_round(a);
        return;
    }
    job_id_new(a->blob);
    e = blob_begin(a->gw->blobs, a->blob, (int64_t)a->text.len, 0, &writer, &why);
    if (!e)
        e = blob_append(writer, a->text.data, a->text.len, &why);
    if (!e) {
        blob_seal(writer, NULL, NULL, NULL, on_sealed, a);
        return;
    }
    blob_abort(writer);
    on_sealed(a, e, &why, NULL);
}

/* Appends a job's output to the archive. */
static void add_output(struct archiver *a, const struct store_reply *reply)
{
    struct store_output *output = &a->outputs[a->added];
    const char          *at = reply->data, *end = at + reply->data_len;
    struct output_piece  piece;

    memcpy(output->id, reply->record->id, sizeof output->id);
    output->end = 0;
    while (output_next_piece(&at, end, &piece))
        output->end = piece.at + (int64_t)piece.len;
    if (!output->end)
        return;
    output->offset = (int64_t)a->text.len;
    output->len = (int64_t)reply->data_len;
    buf_append(&a->text, reply->data, reply->data_len);
    a->added++;
}

static bool is_full(const struct archiver *a)
{
    return a->text.len >= BLOB_BYTES || (int64_t)a->text.len >= a->gw->settings.output_kept_max / BLOB_SHARE;
}

static void on_output(void *ctx, const struct store_reply *reply);

static void read_next(struct archiver *a)
{
    if (a->next == a->count || a->ticker.is_closed || (a->added && is_full(a)))
        write_blob(a);
    else
        store_output_read(a->gw->store, a->outputs[a->next++].id, 0, ALL_BYTES, on_output, a);
}

static void on_output(void *ctx, const struct store_reply *reply)
{
    struct archiver *a = ctx;

    if (reply->answer == STORE_OK)
        add_output(a, reply);
    read_next(a);
}

static void on_due(void *ctx, const struct store_reply *reply)
{
    struct archiver *a = ctx;

    for (size_t i = 0; reply->answer == STORE_OK && i < reply->item_count && i < JOBS_MAX; i++)
        snprintf(a->outputs[a->count++].id, JOB_ID_BYTES, "%s", reply->items[i].id);
    read_next(a);
}

static void on_tick(void *ctx)
{
    struct archiver *a = ctx;

    if (!store_is_up(a->gw->store))
        return;
    a->ticker.is_busy = true;
    a->is_completed = !a->is_completed;
    store_output_due(a->gw->store, a->is_completed, a->gw->blobs ? JOBS_MAX : 0, on_due, a);
}

void archiver_start(struct gateway *gw)
{
    struct archiver *a = gw->archiver = xcalloc(1, sizeof *a);

    a->gw = gw;
    ticker_init(&a->ticker, gw->loop, a);
    ticker_every(&a->ticker, PERIOD_MS, PERIOD_MS, on_tick);
}

void archiver_stop(struct gateway *gw) { ticker_close(&gw->archiver->ticker); }

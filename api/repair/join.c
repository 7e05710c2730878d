/* SPDX-License-Identifier: Apache-2.0 */
/* join.c - concatenates many results in one blob: the input of a job with result_of, if a message cannot hold it.
 *
 *   take a job -> read a list of results -> copy them, STEP_BYTES at a time -> .. -> seal -> done
 *
 * One job at a time. If the gateway dies or loses the store, any gateway starts over (lua/repair/join.lua).
 */
#include "api/repair/join.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/input/spill.h"
#include "common/blob/reading.h"
#include "common/reclaim/reclaim.h"
#include "common/ticker.h"

#define PERIOD_MS 5000
#define STEP_BYTES (1 << 20)

struct source {
    char  *blob;  /* owned: its name; "" if the result is in bytes */
    char  *bytes; /* owned */
    size_t len;
};

struct joiner {
    struct gateway     *gw;
    struct ticker       ticker;
    char                id[JOB_ID_BYTES];
    char                cursor[STORE_CURSOR_BYTES];
    bool                is_last; /* sources holds the job's last results */
    struct source      *sources; /* owned */
    size_t              count, at;
    struct blob_reader *reader; /* owned: of the blob that is being copied, or NULL */
    int64_t             offset; /* in that blob */
    struct buf          step;   /* read, and not yet appended */
    struct spill       *spill;  /* owned */
    struct spilled     *target;
};

static void drop_sources(struct joiner *j)
{
    for (size_t i = 0; i < j->count; i++) {
        free(j->sources[i].blob);
        free(j->sources[i].bytes);
    }
    free(j->sources);
    j->sources = NULL;
    j->count = j->at = 0;
    blob_reader_free(j->reader);
    j->reader = NULL;
    j->offset = 0;
    buf_free(&j->step);
}

/* Ends the current join, successful or not. */
static void finish(struct joiner *j)
{
    drop_sources(j);
    spill_free(j->spill);
    j->spill = NULL;
    ticker_rest(&j->ticker, PERIOD_MS);
}

/* Fails the job, unless the gateway is busy or stopping, or the blobs are unreachable: then the join is retried. */
static void fail(struct joiner *j, const struct fault *why)
{
    if (why->err != ERR_BUSY && !blob_is_unreachable(why->err) && !j->ticker.is_closed)
        store_join(j->gw->store, &(struct store_join){.verb = "fail", .id = j->id, .reason = why->detail}, NULL, NULL);
    finish(j);
}

static void on_done(void *ctx, const struct store_reply *reply)
{
    struct joiner *j = ctx;

    if (reply->answer != STORE_GONE) /* after DOWN the job may own the blob; if not, the sweep removes it */
        spill_keep(j->spill);
    finish(j);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why)
{
    struct joiner *j = ctx;
    const char    *name;

    if (e) {
        fail(j, why);
    } else if (j->ticker.is_closed) {
        finish(j);
    } else {
        int64_t size = spill_info(j->spill, 0, &name)->size;

        store_join(j->gw->store, &(struct store_join){.verb = "done", .id = j->id, .blob = name, .size = size}, on_done,
                   j);
    }
}

/* Adds the next bytes of the current source to j->step. Advances at the end of the source. */
static enum err read_source(struct joiner *j, struct fault *why)
{
    const struct source *s = &j->sources[j->at];
    int64_t              left;
    size_t               len = STEP_BYTES - j->step.len;

    if (!*s->blob) {
        j->at++;
        buf_append(&j->step, s->bytes, s->len);
        return ERR_OK;
    }
    if (!j->reader && blob_reader_open(j->gw->blobs, s->blob, true, &j->reader, why))
        return why->err;
    left = blob_reader_info(j->reader)->size - j->offset;
    len = left < (int64_t)len ? (size_t)left : len;
    if (blob_reader_read(j->reader, j->offset, buf_reserve(&j->step, len), len, why))
        return why->err;
    j->step.len += len;
    j->offset += (int64_t)len;
    if ((int64_t)len < left)
        return ERR_OK;
    blob_reader_free(j->reader);
    j->reader = NULL;
    j->offset = 0;
    j->at++;
    return ERR_OK;
}

static enum err read_step(void *ctx, struct fault *why)
{
    struct joiner *j = ctx;
    enum err       e = ERR_OK;

    j->step.len = 0;
    while (!e && j->at < j->count && j->step.len < STEP_BYTES)
        e = read_source(j, why);
    return e;
}

static store_fn on_read, on_held;

static void continue_join(struct joiner *j)
{
    if (j->at < j->count)
        store_join(j->gw->store, &(struct store_join){.verb = "hold", .id = j->id}, on_held, j);
    else if (j->is_last)
        spill_seal(j->spill, NULL, on_sealed, j);
    else
        store_join(j->gw->store, &(struct store_join){.verb = "read", .id = j->id, .cursor = j->cursor}, on_read, j);
}

static void on_written(void *ctx, enum err e, const struct fault *why)
{
    if (e)
        fail(ctx, why);
    else
        continue_join(ctx);
}

static void on_step(void *ctx, enum err e, const struct fault *why)
{
    struct joiner *j = ctx;
    struct fault   own;

    if (e)
        fail(j, why);
    else if (spill_append(j->target, j->step.data, j->step.len, &own))
        fail(j, &own);
    else if (!spill_await(j->spill, on_written, j))
        continue_join(j);
}

static void copy_batch(struct joiner *j) { blob_try(j->gw->blobs, read_step, NULL, on_step, j); }

static void on_reclaimed(void *ctx, bool has_dropped)
{
    struct joiner *j = ctx;

    (void)has_dropped;
    if (j->ticker.is_closed)
        finish(j);
    else
        copy_batch(j);
}

/* STORE_OK means that the job still needs the join, and that its reservation was extended. */
static void on_held(void *ctx, const struct store_reply *reply)
{
    struct joiner *j = ctx;

    if (reply->answer != STORE_OK)
        finish(j);
    else if (blob_lack(j->gw->blobs, STEP_BYTES).with_reserve)
        reclaim(j->gw->store, j->gw->blobs, 0, STEP_BYTES, on_reclaimed, j);
    else
        copy_batch(j);
}

static void on_read(void *ctx, const struct store_reply *reply)
{
    struct joiner           *j = ctx;
    const struct store_item *items = reply->items;

    drop_sources(j);
    if (reply->answer == STORE_OK) {
        j->is_last = !reply->has_more;
        snprintf(j->cursor, sizeof j->cursor, "%s", reply->last_id);
        j->sources = xcalloc(reply->item_count, sizeof *j->sources);
        for (size_t i = 0; i < reply->item_count; i++)
            j->sources[j->count++] =
                (struct source){xstrdup(items[i].id), xmemdup(items[i].data, items[i].len), items[i].len};
    }
    on_held(j, reply);
}

static void on_taken(void *ctx, const struct store_reply *reply)
{
    struct joiner *j = ctx;
    struct fault   why;

    if (reply->answer != STORE_OK) {
        finish(j);
        return;
    }
    snprintf(j->id, sizeof j->id, "%s", reply->last_id);
    j->ticker.is_wanted = true; /* more jobs may wait */
    j->spill = spill_new(j->gw);
    if (spill_create(j->spill, NULL, -1, 0, &j->target, &why))
        fail(j, &why);
    else
        store_join(j->gw->store, &(struct store_join){.verb = "read", .id = j->id, .cursor = ""}, on_read, j);
}

static void on_tick(void *ctx)
{
    struct joiner *j = ctx;

    if (blob_dir_hangs(j->gw->blobs)) { /* another gateway may be able to join */
        ticker_after(&j->ticker, PERIOD_MS, on_tick);
        return;
    }
    j->ticker.is_busy = true;
    store_join(j->gw->store, &(struct store_join){.verb = "take"}, on_taken, j);
}

void joiner_kick(struct joiner *j) { ticker_kick(&j->ticker); }

void joiner_start(struct gateway *gw)
{
    struct joiner *j = gw->joiner = xcalloc(1, sizeof *j);

    j->gw = gw;
    ticker_init(&j->ticker, gw->loop, j);
    ticker_after(&j->ticker, PERIOD_MS, on_tick);
}

void joiner_stop(struct gateway *gw) { ticker_close(&gw->joiner->ticker); }

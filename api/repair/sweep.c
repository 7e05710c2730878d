/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.c - removes blobs that nobody needs: those that the store knows to be spent within seconds, and such that are
 * older than their time to live and that no job needs. Where the directory lacks its reserve, fetched results go too.
 *
 *   every minute: walk through the directory -> ask the store which of the old ones are needed -> remove the others
 *
 * Every gateway does so: what one has removed the next does not find. Without
 * an answer of the store nothing is removed. While its epoch is younger than the
 * retention, only much older blobs are: jobs that only the broker knows may wait for their inputs.
 */
#include "api/repair/sweep.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "common/blob/blob.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/reclaim/reclaim.h"
#include "common/ticker.h"

#define FIRST_MS 2000 /* behind the start: the store has answered by then */
#define PERIOD_MS 5000
#define WALK_MS 60000
#define CALL_MS 60000    /* longer than a call takes to reach the store */
#define BATCH 100        /* names that the store is asked about at one time */
#define ROUND_MAX 100000 /* names of one walk; the next one goes on behind them */

struct sweep {
    struct gateway *gw;
    struct ticker ticker;
    int64_t         walked_ms; /* mono: the last walk */
    int64_t         age_ms;    /* of the blobs that this walk may remove */
    char          **names;     /* owned, each: of this round */
    size_t          count, asked;
    int64_t         removed, removed_bytes;
    size_t          removing;        /* calls of blob_remove in flight */
    void (*then)(struct sweep *s); /* follows them */
    bool            is_unreachable;
    struct series  *blob_count, *blob_bytes;
};

static void round_end(struct sweep *s)
{
    struct blob_usage usage = blob_usage(s->gw->blobs);

    if (s->removed)
        log_event(EVENT_BLOBS_SWEPT, LOG_INT("removed", s->removed), LOG_INT("bytes", s->removed_bytes),
                  LOG_INT("left", usage.count), LOG_INT("left_bytes", usage.bytes));
    series_set(s->blob_count, (double)usage.count);
    series_set(s->blob_bytes, (double)usage.bytes);
    for (size_t i = 0; i < s->count; i++)
        free(s->names[i]);
    free(s->names);
    s->names = NULL;
    s->count = s->asked = 0;
    s->removed = s->removed_bytes = 0;
    ticker_done(&s->ticker);
}

static bool is_needed(const struct store_reply *reply, const char *name)
{
    for (size_t i = 0; i < reply->item_count; i++)
        if (!strcmp(reply->items[i].id, name))
            return true;
    return false;
}

struct removal {
    struct sweep *sweep;
    char         *name; /* owned */
};

static void begin_removals(struct sweep *s, void (*then)(struct sweep *s))
{
    s->removing = 1;
    s->then = then;
    s->is_unreachable = false;
}

static void end_removal(struct sweep *s)
{
    if (--s->removing)
        return;
    if (s->is_unreachable || s->ticker.is_closed)
        round_end(s);
    else
        s->then(s);
}

static void on_removed(void *ctx, enum err e, const struct fault *why, struct blob_usage removed)
{
    struct removal *r = ctx;
    struct sweep   *s = r->sweep;

    (void)why;
    s->removed += removed.count;
    s->removed_bytes += removed.bytes;
    s->is_unreachable |= blob_is_unreachable(e);
    if (removed.count)
        log_event(EVENT_BLOB_SWEPT, LOG_TEXT("blob", r->name), LOG_INT("bytes", removed.bytes));
    free(r->name);
    free(r);
    end_removal(s);
}

/* min_age_ms: looks at its age once more, as a job may have been given it as input meanwhile. */
static void remove_blob(struct sweep *s, const char *name, int64_t min_age_ms)
{
    struct removal *r = xmalloc(sizeof *r);

    *r = (struct removal){s, xstrdup(name)};
    s->removing++;
    blob_remove(s->gw->blobs, name, min_age_ms, on_removed, r);
}

static void ask(struct sweep *s);

static void on_needed(void *ctx, const struct store_reply *reply)
{
    struct sweep *s = ctx;
    size_t        end = s->asked + BATCH < s->count ? s->asked + BATCH : s->count;

    if (reply->answer != STORE_OK || s->ticker.is_closed) {
        round_end(s);
        return;
    }
    begin_removals(s, ask);
    for (; s->asked < end; s->asked++)
        if (!is_needed(reply, s->names[s->asked]))
            remove_blob(s, s->names[s->asked], s->age_ms);
    end_removal(s);
}

/* age_ms does not hold for an epoch that has begun during the walk. */
static void ask(struct sweep *s)
{
    size_t left = s->count - s->asked;

    if (left)
        store_blobs_needed(s->gw->store, (const char *const *)s->names + s->asked, left < BATCH ? left : BATCH,
                           mono_ms() - s->walked_ms + CALL_MS, on_needed, s);
    else
        round_end(s);
}

static void on_walked(void *ctx, enum err e, const char *const *names, size_t count)
{
    struct sweep *s = ctx;

    if (e && !s->ticker.is_closed)
        log_event(EVENT_SWEEP_FAILED, LOG_TEXT("error", err_code(e)));
    s->names = xcalloc(count + 1, sizeof *s->names);
    for (; s->count < count; s->count++)
        s->names[s->count] = xstrdup(names[s->count]);
    ask(s);
}

static void on_age(void *ctx, const struct store_reply *reply)
{
    struct sweep *s = ctx;

    if (reply->answer != STORE_OK || s->ticker.is_closed) {
        ticker_done(&s->ticker);
        return;
    }
    s->age_ms = strtoll(reply->data, NULL, 10);
    if (s->age_ms < s->gw->settings.blob_ttl_s * 1000)
        s->age_ms = s->gw->settings.blob_ttl_s * 1000;
    blob_sweep(s->gw->blobs, s->age_ms, ROUND_MAX, on_walked, s);
}

static store_fn on_spent;

static void ask_spent(struct sweep *s) { store_spent(s->gw->store, BATCH, on_spent, s); }

static void on_spent(void *ctx, const struct store_reply *reply)
{
    struct sweep *s = ctx;
    bool          is_due = !s->walked_ms || mono_ms() - s->walked_ms >= WALK_MS;

    if (reply->answer != STORE_OK || s->ticker.is_closed) {
        ticker_done(&s->ticker);
    } else if (reply->item_count) { /* there may be more */
        begin_removals(s, ask_spent);
        for (size_t i = 0; i < reply->item_count; i++)
            remove_blob(s, reply->items[i].id, 0);
        end_removal(s);
    } else if (is_due) {
        s->walked_ms = mono_ms();
        store_blobs_age(s->gw->store, s->gw->settings.retention_s * 1000, on_age, s);
    } else {
        ticker_done(&s->ticker);
    }
}

static void on_timer(void *ctx)
{
    struct sweep *s = ctx;

    if (!store_is_up(s->gw->store) || blob_dir_hangs(s->gw->blobs))
        return;
    if (blob_lack(s->gw->blobs, 0).with_reserve) /* others fill the disk, too: programs of jobs, the broker */
        reclaim(s->gw->store, s->gw->blobs, 0, 0, NULL, NULL);
    s->ticker.is_busy = true;
    ask_spent(s);
}

void sweep_start(struct gateway *gw)
{
    struct sweep *s;

    if (!gw->blobs)
        return;
    s = gw->sweep = xcalloc(1, sizeof *s);
    s->gw = gw;
    s->blob_count = metrics_series(gw->metrics, METRIC_BLOB_COUNT, "");
    s->blob_bytes = metrics_series(gw->metrics, METRIC_BLOB_BYTES, "");
    ticker_init(&s->ticker, gw->loop, s);
    ticker_every(&s->ticker, FIRST_MS, PERIOD_MS, on_timer);
}

void sweep_stop(struct gateway *gw)
{
    if (gw->sweep)
        ticker_close(&gw->sweep->ticker);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* join.c - concatenates many results in one blob: the input of a job with result_of, if a message cannot hold it.
 *
 *   take a job -> read a list of results -> copy them, STEP_BYTES in each loop iteration -> .. -> seal -> done
 *
 * One job at a time. If the gateway dies or loses the store, any gateway starts over (lua/repair/join.lua).
 */
#include "api/repair/join.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/gateway.h"
#include "api/input/spill.h"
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
    struct gateway *gw;
    struct ticker   ticker;
    char            id[JOB_ID_BYTES];
    char            cursor[STORE_CURSOR_BYTES];
    bool            is_last; /* sources holds the job's last results */
    struct source  *sources; /* owned */
    size_t          count, at;
    int             fd;    /* of the blob that is being copied, or -1 */
    struct spill   *spill; /* owned */
    struct spilled *target;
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
    if (j->fd >= 0)
        close(j->fd);
    j->fd = -1;
}

/* Ends the current join, successful or not. */
static void finish(struct joiner *j)
{
    drop_sources(j);
    spill_free(j->spill);
    j->spill = NULL;
    ticker_rest(&j->ticker, PERIOD_MS);
}

/* Fails the job, unless the gateway is busy or stopping: then the join is retried later. */
static void fail(struct joiner *j, const struct fault *why)
{
    if (why->err != ERR_BUSY && !j->ticker.is_closed)
        store_join(j->gw->store, (const char *const[]){"fail", j->id, why->detail, NULL}, NULL, NULL);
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
    char           size[24];

    if (e) {
        fail(j, why);
    } else if (j->ticker.is_closed) {
        finish(j);
    } else {
        snprintf(size, sizeof size, "%lld", (long long)spill_info(j->spill, 0, &name)->size);
        store_join(j->gw->store, (const char *const[]){"done", j->id, name, size, NULL}, on_done, j);
    }
}

/* Copies a block of the current source and adds its length to *copied. Advances at the end of the source. */
static enum err copy_block(struct joiner *j, size_t *copied, struct fault *why)
{
    const struct source *s = &j->sources[j->at];
    char                 bytes[64 << 10];
    struct blob_info     info;
    ssize_t              got;

    if (!*s->blob) {
        j->at++;
        *copied += s->len;
        return spill_append(j->target, s->bytes, s->len, why);
    }
    if (j->fd < 0 && blob_open(j->gw->blobs, s->blob, &j->fd, &info, why))
        return why->err;
    got = read(j->fd, bytes, sizeof bytes);
    if (got < 0)
        return fault_set(why, ERR_IO, "the blob %s cannot be read: %s", s->blob, strerror(errno));
    *copied += (size_t)got;
    if (got)
        return spill_append(j->target, bytes, (size_t)got, why);
    close(j->fd);
    j->fd = -1;
    j->at++;
    return ERR_OK;
}

static store_fn on_read, on_held;

static void copy_batch(struct joiner *j)
{
    struct fault why;
    enum err     e = ERR_OK;

    for (size_t copied = 0; !e && j->at < j->count && copied < STEP_BYTES;)
        e = copy_block(j, &copied, &why);
    if (e)
        fail(j, &why);
    else if (j->at < j->count)
        store_join(j->gw->store, (const char *const[]){"hold", j->id, NULL}, on_held, j);
    else if (j->is_last)
        spill_seal(j->spill, NULL, on_sealed, j);
    else
        store_join(j->gw->store, (const char *const[]){"read", j->id, j->cursor, NULL}, on_read, j);
}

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
        j->is_last = !strcmp(items->id, "over");
        snprintf(j->cursor, sizeof j->cursor, "%s", (const char *)items->data);
        j->sources = xcalloc(reply->item_count, sizeof *j->sources);
        for (size_t i = 1; i < reply->item_count; i++)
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
    snprintf(j->id, sizeof j->id, "%s", reply->items->id);
    j->ticker.is_wanted = true; /* more jobs may wait */
    j->spill = spill_new(j->gw);
    if (spill_create(j->spill, NULL, -1, 0, &j->target, &why))
        fail(j, &why);
    else
        store_join(j->gw->store, (const char *const[]){"read", j->id, "", NULL}, on_read, j);
}

static void on_tick(void *ctx)
{
    struct joiner *j = ctx;

    j->ticker.is_busy = true;
    store_join(j->gw->store, (const char *const[]){"take", NULL}, on_taken, j);
}

void joiner_kick(struct joiner *j) { ticker_kick(&j->ticker); }

void joiner_start(struct gateway *gw)
{
    struct joiner *j = gw->joiner = xcalloc(1, sizeof *j);

    j->gw = gw;
    j->fd = -1;
    ticker_init(&j->ticker, gw->loop, j);
    ticker_after(&j->ticker, PERIOD_MS, on_tick);
}

void joiner_stop(struct gateway *gw) { ticker_close(&gw->joiner->ticker); }

/* SPDX-License-Identifier: Apache-2.0 */
/* spares.c - puts each spare copy into Redis (lua/lib/copies.lua) or into a blob.
 *
 *   small, or the blobs are in a bucket:  Redis -> no room: a blob -> no room: none
 *   large:                                a blob -> no room, or slow: Redis -> no room: the slow blob, or none
 *   MILLRACE_DURABILITY=relaxed:          Redis -> no room: none, because a blob costs syncs
 *
 * The copies of one loop iteration share a call. It leaves in the same write as the accepts of their jobs, so it costs
 * no round trip of its own. It is a call of its own because the redo ring keeps accepts, and must keep no inputs.
 *
 * All calls of the gateway share a connection, and wait until Redis has read the copies before them. So only one call
 * with copies above SMALL_BYTES is in flight, and smaller copies pass those that wait for it.
 */
#include "api/queue/spares.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "api/gateway.h"
#include "common/blob/reading.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/member.h"

#define CALL_JOBS 256
#define CALL_BYTES (1u << 20)
#define SMALL_BYTES 2048 /* such copies delay other calls by little */
#define SLOW_MS 1000     /* for a blob, with its wait for a writer; then Redis is tried too */
#define PAUSE_MS 10000   /* without blobs after one has failed, so that submits do not wait for a bucket that is down */
#define TIDY_MS 5000
#define WARN_MS 60000

TAILQ_HEAD(spare_list, spare);

struct spare {
    TAILQ_ENTRY(spare) link;
    struct spare_list *list; /* that has it; NULL: it waits for spare_save */
    struct spares     *spares;
    struct msg        *msg;
    char               blob[BLOB_NAME_BYTES];
    int64_t            blob_bytes; /* 0 until the blob is sealed */
    int64_t            slow_at_ms; /* mono */
    bool               has_tried_blob, has_tried_redis, is_abandoned;
    bool               is_writing, is_slow; /* its blob */
    bool               is_sent_whole;       /* the call in flight has the message, not the blob's name */
    spare_fn          *fn;                  /* NULL before spare_save */
    void              *ctx;
};

struct spares {
    struct gateway   *gw;
    struct spare_list unwritten, writing, unsent, unsent_large;
    int               large_calls; /* in flight */
    int               writers, slow_writers;
    int64_t           paused_until_ms, warn_at_ms; /* mono */
    uv_idle_t         idle;
    uv_timer_t        timer, slow_timer;
    bool              is_stopped;
    char              cursor[24];
    struct series    *missing;
    int64_t           unlogged; /* jobs that were left without a copy since the last warning */
};

static void move(struct spare *spare, struct spare_list *to)
{
    if (spare->list)
        TAILQ_REMOVE(spare->list, spare, link);
    spare->list = to;
    if (to)
        TAILQ_INSERT_TAIL(to, spare, link);
}

static void spare_free(struct spare *spare)
{
    move(spare, NULL);
    msg_free(spare->msg);
    free(spare);
}

static void finish(struct spare *spare, enum store_answer answer)
{
    spare->fn(spare->ctx, answer);
    if (spare->is_sent_whole || spare->is_writing)
        spare_abandon(spare); /* nothing names its blob */
    else
        spare_free(spare);
}

static void count_missing(struct spares *all, int64_t jobs)
{
    series_add(all->missing, (double)jobs);
    all->unlogged += jobs;
    if (!all->unlogged || mono_ms() < all->warn_at_ms)
        return;
    log_event(EVENT_SPARES_MISSING, LOG_INT("jobs", all->unlogged));
    all->unlogged = 0;
    all->warn_at_ms = mono_ms() + WARN_MS;
}

static void on_idle(uv_idle_t *idle);

static void enqueue(struct spare *spare, struct spare_list *list)
{
    move(spare, list);
    uv_idle_start(&spare->spares->idle, on_idle);
}

/* Takes the next step for a copy that is to be saved. */
static void advance(struct spare *spare)
{
    struct spares *all = spare->spares;

    if (all->is_stopped) {
        finish(spare, STORE_DOWN);
    } else if (spare->blob_bytes || !spare->has_tried_redis) {
        enqueue(spare, spare->blob_bytes || spare->msg->body_len <= SMALL_BYTES ? &all->unsent : &all->unsent_large);
    } else if (spare->is_writing) {
        move(spare, &all->writing);
    } else if (!spare->has_tried_blob) {
        enqueue(spare, &all->unwritten);
    } else {
        count_missing(all, 1);
        finish(spare, STORE_OK);
    }
}

/* ---- blobs ---- */

static void after_blob(struct spare *spare)
{
    struct spares *all = spare->spares;

    spare->has_tried_blob = true;
    if (spare->list && spare->list != &all->unwritten && spare->list != &all->writing)
        return; /* it was slow, and the copy is on its way to Redis */
    move(spare, NULL);
    if (spare->is_abandoned)
        spare_abandon(spare);
    else if (spare->fn)
        advance(spare);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct spare  *spare = ctx;
    struct spares *all = spare->spares;

    (void)why;
    all->writers--;
    all->slow_writers -= spare->is_slow;
    spare->is_writing = false;
    if (e && e != ERR_BLOB_DIR_HANGS)
        all->paused_until_ms = mono_ms() + PAUSE_MS;
    if (!e)
        spare->blob_bytes = info->size;
    if (!all->is_stopped)
        uv_idle_start(&all->idle, on_idle);
    after_blob(spare);
}

/* The blob is named like a result of its job, so the sweep of every release keeps it while the job has a record. As
 * with an input, only its random name keeps it from the roles that may read all blobs. */
static bool begin_blob(struct spare *spare, const struct buf *packed)
{
    struct spares      *all = spare->spares;
    struct blob_store  *blobs = all->gw->blobs;
    struct blob_writer *writer;
    struct fault        why;
    char                random[COPY_BYTES];

    job_copy_new(random);
    random[15] = 0;
    snprintf(spare->blob, sizeof spare->blob, "%s" BLOB_SPARE_MARK "%lld", spare->msg->id, strtoll(random, NULL, 16));
    if (mono_ms() < all->paused_until_ms ||
        blob_lack(blobs, (int64_t)packed->len + all->gw->announced_bytes).with_reserve ||
        blob_begin(blobs, spare->blob, -1, 0, &writer, &why))
        return false;
    if (blob_append(writer, packed->data, packed->len, &why)) {
        blob_abort(writer);
        return false;
    }
    move(spare, &all->writing);
    spare->is_writing = true;
    all->writers++;
    blob_seal(writer, NULL, NULL, NULL, on_sealed, spare);
    return true;
}

static void write_blob(struct spare *spare)
{
    struct buf packed = {0};

    msg_pack(spare->msg, &packed);
    if (!begin_blob(spare, &packed))
        after_blob(spare);
    buf_free(&packed);
}

/* Turns the slow ones of this list to Redis. Returns whether others may still become slow. */
static bool divert_slow(struct spare_list *list)
{
    bool has_more = false;

    for (struct spare *spare = TAILQ_FIRST(list), *next; spare; spare = next) {
        next = TAILQ_NEXT(spare, link);
        if (spare->has_tried_redis)
            continue;
        if (mono_ms() < spare->slow_at_ms) {
            has_more = true;
            continue;
        }
        spare->is_slow = spare->is_writing;
        spare->spares->slow_writers += spare->is_slow;
        move(spare, NULL);
        if (spare->fn)
            advance(spare);
    }
    return has_more;
}

static void on_slow_timer(uv_timer_t *timer)
{
    struct spares *all = timer->data;
    bool           has_more = divert_slow(&all->unwritten);

    if (!divert_slow(&all->writing) && !has_more)
        uv_timer_stop(timer);
}

/* While one blob is slow, the next copies need not wait to find that out again. */
static bool prefers_blob(const struct spares *all, const struct msg *m)
{
    const struct blob_store *blobs = all->gw->blobs;

    return m->body_len > STORE_SPARE_BODY_MAX && !blob_has_bucket(blobs) && !blob_dir_hangs(blobs) &&
           !all->slow_writers && !all->is_stopped;
}

/* ---- the store ---- */

static void on_saved(void *ctx, const struct store_reply *reply)
{
    struct spare_list *sent = ctx;
    const char        *codes = reply->data;
    size_t             i = 0;

    for (struct spare *spare = TAILQ_FIRST(sent), *next; spare; spare = next, i++) {
        next = TAILQ_NEXT(spare, link);
        spare->has_tried_redis = true;
        if (reply->answer != STORE_OK || i >= reply->data_len)
            finish(spare, STORE_DOWN);
        else if (codes[i] == STORE_JOB_DONE)
            finish(spare, STORE_OK);
        else
            advance(spare);
    }
    free(sent);
}

static void on_large_saved(void *ctx, const struct store_reply *reply)
{
    struct spares *all = TAILQ_FIRST((struct spare_list *)ctx)->spares;

    all->large_calls--;
    on_saved(ctx, reply);
    spares_send_waiting(all);
}

static void send_some(struct spares *all, struct spare_list *list, store_fn *fn)
{
    struct store_spare copies[CALL_JOBS];
    struct spare_list *sent = xmalloc(sizeof *sent);
    struct spare      *spare;
    size_t             count = 0, bytes = 0;

    TAILQ_INIT(sent);
    while (count < CALL_JOBS && bytes < CALL_BYTES && (spare = TAILQ_FIRST(list))) {
        copies[count++] = (struct store_spare){spare->msg, spare->blob, spare->blob_bytes};
        spare->is_sent_whole = !spare->blob_bytes;
        bytes += spare->blob_bytes ? 0 : spare->msg->body_len;
        move(spare, sent);
    }
    store_spares_save(store_held(all->gw->store), copies, count, fn, sent);
}

/* During an outage every call is made at once, so that the time for which it is held starts now. */
static bool may_send_large(const struct spares *all)
{
    return !all->large_calls || !store_is_up(all->gw->store) || store_is_holding(all->gw->store);
}

static void on_idle(uv_idle_t *idle)
{
    struct spares *all = idle->data;

    uv_idle_stop(idle);
    while (all->writers < SPARE_WRITERS_MAX && !TAILQ_EMPTY(&all->unwritten))
        write_blob(TAILQ_FIRST(&all->unwritten)); /* NOLINT(clang-analyzer-unix.Malloc): a freed one leaves its list */
    while (!TAILQ_EMPTY(&all->unsent))
        send_some(all, &all->unsent, on_saved);
    while (!TAILQ_EMPTY(&all->unsent_large) && may_send_large(all)) {
        all->large_calls++;
        send_some(all, &all->unsent_large, on_large_saved);
    }
}

static void on_timer(uv_timer_t *timer);

static void on_tidied(void *ctx, const struct store_reply *reply)
{
    struct spares *all = ctx;
    json_t        *answer = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, NULL) : NULL;

    snprintf(all->cursor, sizeof all->cursor, "%s", text_or(answer, "cursor", "0"));
    count_missing(all, count_of(answer, "dropped"));
    if (!all->is_stopped)
        uv_timer_start(&all->timer, on_timer, json_is_true(json_object_get(answer, "has_more")) ? 1 : TIDY_MS, 0);
    json_decref(answer);
}

static void on_timer(uv_timer_t *timer)
{
    struct spares *all = timer->data;

    store_spares_tidy(all->gw->store, all->cursor, on_tidied, all);
}

/* ---- the interface ---- */

struct spare *spare_begin(struct gateway *gw, struct msg *m)
{
    bool          may_use_blob = gw->blobs && gw->settings.durability != DURABILITY_RELAXED;
    struct spare *spare;

    if (store_keeps_message(m))
        return NULL;
    spare = xmalloc(sizeof *spare);
    *spare = (struct spare){.spares = gw->spares, .msg = msg_ref(m), .has_tried_blob = !may_use_blob};
    if (!may_use_blob || !prefers_blob(gw->spares, m))
        return spare;
    spare->slow_at_ms = mono_ms() + SLOW_MS;
    enqueue(spare, &gw->spares->unwritten);
    if (!uv_is_active((uv_handle_t *)&gw->spares->slow_timer))
        uv_timer_start(&gw->spares->slow_timer, on_slow_timer, SLOW_MS / 10, SLOW_MS / 10);
    return spare;
}

void spare_save(struct spare *spare, spare_fn *fn, void *ctx)
{
    if (spare->spares->is_stopped) {
        spare_abandon(spare);
        fn(ctx, STORE_DOWN);
        return;
    }
    spare->fn = fn;
    spare->ctx = ctx;
    if (!spare->list)
        advance(spare);
}

void spare_abandon(struct spare *spare)
{
    if (!spare)
        return;
    spare->is_abandoned = true;
    move(spare, NULL);
    if (spare->is_writing)
        return;                                          /* until on_sealed */
    if (spare->blob_bytes && !spare->spares->is_stopped) /* otherwise the sweep finds it */
        blob_discard(spare->spares->gw->blobs, spare->blob);
    spare_free(spare);
}

void spares_send_waiting(struct spares *all)
{
    if (!all->is_stopped && !TAILQ_EMPTY(&all->unsent_large))
        uv_idle_start(&all->idle, on_idle);
}

bool spare_is_blob_name(const char *name)
{
    return !strncmp(name + JOB_ID_BYTES - 1, BLOB_SPARE_MARK, strlen(BLOB_SPARE_MARK));
}

void spares_start(struct gateway *gw)
{
    struct spares *all = gw->spares = xmalloc(sizeof *all);

    *all = (struct spares){.gw = gw, .cursor = "0", .missing = metrics_series(gw->metrics, METRIC_SPARES_MISSING, "")};
    TAILQ_INIT(&all->unwritten);
    TAILQ_INIT(&all->writing);
    TAILQ_INIT(&all->unsent);
    TAILQ_INIT(&all->unsent_large);
    uv_idle_init(gw->loop, &all->idle);
    uv_timer_init(gw->loop, &all->timer);
    uv_timer_init(gw->loop, &all->slow_timer);
    all->idle.data = all->timer.data = all->slow_timer.data = all;
    uv_timer_start(&all->timer, on_timer, TIDY_MS, 0);
}

static void fail_waiting(struct spare_list *list)
{
    for (struct spare *spare = TAILQ_FIRST(list), *next; spare; spare = next) {
        next = TAILQ_NEXT(spare, link);
        if (spare->fn) {
            spare->fn(spare->ctx, STORE_DOWN);
            spare_abandon(spare);
        }
    }
}

void spares_stop(struct gateway *gw)
{
    struct spares *all = gw->spares;

    all->is_stopped = true;
    fail_waiting(&all->unwritten);
    fail_waiting(&all->writing);
    fail_waiting(&all->unsent);
    fail_waiting(&all->unsent_large);
    uv_close((uv_handle_t *)&all->idle, NULL);
    uv_close((uv_handle_t *)&all->timer, NULL);
    uv_close((uv_handle_t *)&all->slow_timer, NULL);
}

void spares_free(struct gateway *gw) { free(gw->spares); }

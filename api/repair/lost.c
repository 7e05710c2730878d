/* SPDX-License-Identifier: Apache-2.0 */
/* lost.c - finds live jobs that have no message. For each work queue whose lanes are empty:
 *
 *   list the jobs that should have a message -> probe the queues -> wait for the workers' beats -> list again
 *
 * A job is a suspect if its mark (a summary of its record) did not change, and no queue or worker had a message. The
 * store republishes or fails a job that is a suspect twice, RECHECK_MS apart. All gateways do this; the first to settle
 * a job changes its mark, so the others skip it. tests/model/reconciler.py has the same steps.
 *
 * The message of a pool's job, or of one that may grow, can be in the queue of another pool: an older gateway sends it
 * to millrace.run, and Redis may lose a change of pool. To republish such a job is harmless. It is failed only by one
 * more search, which covers the queues of all pools at once.
 */
#include "api/repair/lost.h"

#include "api/gateway.h"
#include "api/queue/lanes.h"
#include "common/broker/browse.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/ticker.h"

#define SEARCHES_MAX (WORK_QUEUES_MAX + 1) /* numbered as the work queues; then that of all pools */
#define ROUND_MS 5000
#define RECHECK_MS 30000
#define SLACK_MS 1000 /* longest time from a queue to its worker */
#define BEATS_MS 2500 /* until each worker has sent a beat (one a second) after the slack */
#define BATCH 250     /* jobs that one script settles */

/* The wait after a failed probe doubles each time. A queue without a leader blocks the channel for a minute, and then
 * closes the connection. After such a probe the wait is long enough for both checks of the other queues. */
#define RETRY_FIRST_MS 10000
#define RETRY_BLOCKED_MS 120000
#define RETRY_MAX_MS 300000
#define BLOCKED_MS 5000 /* a probe that takes this long to fail has blocked the channel */

struct suspects {
    json_t *jobs;     /* owned: id -> mark; NULL: none */
    int64_t due_ms;   /* mono: the earliest next check */
    int64_t retry_ms; /* the wait after the last probe if that failed, else 0 */
};

struct losses {
    struct gateway *gw;
    struct series  *again, *failed;
    struct ticker   ticker;
    int             search;                                       /* in progress */
    int             queue;                                        /* being probed */
    int             first_search;                                 /* of the next round */
    int64_t         ready[SEARCHES_MAX], consumers[SEARCHES_MAX]; /* nonzero also if unknown */
    int64_t         asked_ms;                                     /* mono */
    int64_t         since_ms, until_ms;                           /* by the store's clock */
    json_t         *candidates;                                   /* owned: id -> mark, of this check */
    json_t         *lost;                                         /* owned: id -> mark, still to be settled */
    struct suspects suspects[SEARCHES_MAX];
};

static void next_search(struct losses *l);
static void settle_next(struct losses *l);
static void on_round(void *ctx);

static bool has_pools(const struct losses *l) { return l->gw->work_queue_count > KIND_COUNT; }

static int count_searches(const struct losses *l) { return l->gw->work_queue_count + has_pools(l); }

/* Returns the first work queue from this one on that the search covers, or -1. */
static int next_queue(const struct losses *l, int search, int queue)
{
    for (; queue < l->gw->work_queue_count; queue++)
        if (queue == search || (search == l->gw->work_queue_count && queues_kind(queue) == KIND_ID_run))
            return queue;
    return -1;
}

static void find(struct losses *l, int64_t since_ms, int64_t until_ms, store_fn *fn)
{
    struct buf names = {0};

    for (int queue = 0; (queue = next_queue(l, l->search, queue)) >= 0; queue++)
        buf_printf(&names, "%s%s", names.len ? " " : "", l->gw->queue_names[queue]);
    store_lost_find(l->gw->store, names.data, has_pools(l), since_ms, until_ms, fn, l);
    buf_free(&names);
}

static void drop(json_t **jobs)
{
    json_decref(*jobs);
    *jobs = NULL;
}

/* Returns the jobs that have the same mark in both objects; owned. */
static json_t *unchanged(json_t *before, const json_t *after)
{
    json_t     *same = json_object(), *mark;
    const char *id;

    json_object_foreach(before, id, mark)
    {
        if (json_equal(mark, json_object_get(after, id)))
            json_object_set(same, id, mark);
    }
    return same;
}

static void end_round(struct losses *l)
{
    drop(&l->candidates);
    drop(&l->lost);
    ticker_after(&l->ticker, ROUND_MS, on_round);
}

/* Continues with the next search, and skips this one for wait_ms. */
static void end_search(struct losses *l, int64_t wait_ms)
{
    drop(&l->candidates);
    l->suspects[l->search].due_ms = mono_ms() + wait_ms;
    next_search(l);
}

static void report(const struct losses *l, const json_t *ids, enum log_event event, const char *error,
                   struct series *count)
{
    for (size_t i = 0; i < json_array_size(ids); i++)
        log_event(event, LOG_JOB(json_string_value(json_array_get(ids, i)), kinds[queues_kind(l->queue)]->name, 0),
                  LOG_TEXT("error", error));
    series_add(count, (double)json_array_size(ids));
}

static void on_settled(void *ctx, const struct store_reply *reply)
{
    struct losses *l = ctx;
    json_t        *ended;

    if (reply->answer != STORE_OK) {
        end_round(l);
        return;
    }
    ended = json_loadb(reply->data, reply->data_len, 0, NULL);
    report(l, json_object_get(ended, "again"), EVENT_MESSAGE_LOST, "", l->again);
    report(l, json_object_get(ended, "failed"), EVENT_JOB_FAILED, err_code(ERR_MESSAGE_LOST), l->failed);
    json_decref(ended);
    settle_next(l);
}

static void settle_next(struct losses *l)
{
    struct store_mark marks[BATCH];
    size_t            count = 0;
    const char       *id;
    json_t           *mark;
    void             *next;

    json_object_foreach(l->lost, id, mark)
    {
        if (count < BATCH)
            marks[count++] = (struct store_mark){id, json_string_value(mark)};
    }
    if (!count) {
        drop(&l->lost);
        end_search(l, RECHECK_MS);
        return;
    }
    store_lost_end(l->gw->store, marks, count, on_settled, l);
    json_object_foreach_safe(l->lost, next, id, mark)
    {
        if (count-- == 0)
            break;
        json_object_del(l->lost, id);
    }
}

static void on_rechecked(void *ctx, const struct store_reply *reply)
{
    struct losses   *l = ctx;
    struct suspects *suspects = &l->suspects[l->search];
    json_t          *now, *still;

    if (reply->answer != STORE_OK) {
        end_round(l);
        return;
    }
    now = json_loadb(reply->data, reply->data_len, 0, NULL);
    if (!json_is_true(json_object_get(now, "is_quiet")) ||
        json_integer_value(json_object_get(now, "consumers")) != l->consumers[l->search]) {
        json_decref(now);
        end_search(l, 0); /* a consumer may hold a message that no beat reports */
        return;
    }
    still = unchanged(l->candidates, json_object_get(now, "jobs"));
    json_decref(now);
    l->lost = unchanged(suspects->jobs, still);
    json_decref(suspects->jobs);
    suspects->jobs = still;
    settle_next(l);
}

static void on_beats(void *ctx)
{
    struct losses *l = ctx;

    find(l, l->since_ms, l->until_ms, on_rechecked);
}

/* Leaves the remaining searches to the next round, because the channel may be blocked or gone. */
static void back_off(struct losses *l)
{
    struct suspects *suspects = &l->suspects[l->search];
    int64_t          least_ms = mono_ms() - l->asked_ms >= BLOCKED_MS ? RETRY_BLOCKED_MS : RETRY_FIRST_MS;
    int64_t          wait_ms = 2 * suspects->retry_ms > least_ms ? 2 * suspects->retry_ms : least_ms;

    suspects->retry_ms = wait_ms < RETRY_MAX_MS ? wait_ms : RETRY_MAX_MS;
    suspects->due_ms = mono_ms() + suspects->retry_ms;
    l->first_search = l->search + 1;
    end_round(l);
}

static browse_fn on_probed;

static void probe(struct losses *l, int queue)
{
    l->queue = queue;
    broker_probe(l->gw->broker, queue, kinds[queues_kind(queue)]->work_us ? l->gw->bundle_queues[queue] : -1, on_probed,
                 l);
}

static void on_probed(void *ctx, const struct browsed *queues)
{
    struct losses *l = ctx;
    int            next = next_queue(l, l->search, l->queue + 1);

    if (queues->outcome != BROWSE_OK) {
        back_off(l);
        return;
    }
    if (!queues->total && next >= 0) {
        probe(l, next);
        return;
    }
    l->suspects[l->search].retry_ms = 0;
    if (queues->total > 0) {
        end_search(l, 0);
        return;
    }
    l->until_ms = l->since_ms + mono_ms() - l->asked_ms + SLACK_MS;
    ticker_after(&l->ticker, BEATS_MS, on_beats);
}

static void on_candidates(void *ctx, const struct store_reply *reply)
{
    struct losses *l = ctx;
    json_t        *now;

    if (reply->answer != STORE_OK || l->gw->is_stopping) {
        end_round(l);
        return;
    }
    now = json_loadb(reply->data, reply->data_len, 0, NULL);
    l->since_ms = json_integer_value(json_object_get(now, "now"));
    l->candidates = json_incref(json_object_get(now, "jobs"));
    json_decref(now);
    if (json_object_size(l->candidates)) {
        probe(l, next_queue(l, l->search, 0));
    } else {
        drop(&l->suspects[l->search].jobs);
        l->suspects[l->search].retry_ms = 0;
        end_search(l, 0);
    }
}

static void next_search(struct losses *l)
{
    int64_t now_ms = mono_ms();

    do
        l->search++;
    while (l->search < count_searches(l) && (l->ready[l->search] || now_ms < l->suspects[l->search].due_ms));
    l->asked_ms = now_ms;
    if (l->search < count_searches(l))
        find(l, 0, 0, on_candidates);
    else
        end_round(l);
}

static void on_counted(void *ctx, const struct browsed *queues)
{
    struct losses *l = ctx;

    if (queues->outcome != BROWSE_OK || queues->delayed || queues->ready[l->gw->due_queue]) {
        end_round(l);
        return;
    }
    for (int i = 0; i < count_searches(l); i++) {
        l->ready[i] = l->consumers[i] = 0;
        for (int q = 0; (q = next_queue(l, i, q)) >= 0; q++) {
            l->ready[i] |= lanes_sum(l->gw, queues->ready, q) | lanes_sum_bundles(l->gw, queues->ready, q);
            l->consumers[i] += lanes_sum(l->gw, queues->consumers, q) + lanes_sum_bundles(l->gw, queues->consumers, q);
        }
    }
    l->search = l->first_search - 1;
    l->first_search = 0;
    next_search(l);
}

static void on_round(void *ctx)
{
    struct losses *l = ctx;

    if (store_is_up(l->gw->store) && broker_publisher_is_up(l->gw->broker) && !l->gw->is_stopping)
        broker_count(l->gw->broker, on_counted, l);
    else
        end_round(l);
}

void losses_start(struct gateway *gw)
{
    struct losses *l = gw->losses = xcalloc(1, sizeof *l);

    l->gw = gw;
    l->again = metrics_series(gw->metrics, METRIC_MESSAGES_LOST, "outcome=\"again\"");
    l->failed = metrics_series(gw->metrics, METRIC_MESSAGES_LOST, "outcome=\"failed\"");
    ticker_init(&l->ticker, gw->loop, l);
    end_round(l);
}

void losses_stop(struct gateway *gw)
{
    struct losses *l = gw->losses;

    end_round(l);
    for (int i = 0; i < count_searches(l); i++)
        drop(&l->suspects[i].jobs);
    ticker_close(&l->ticker);
}

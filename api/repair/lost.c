/* SPDX-License-Identifier: Apache-2.0 */
/* lost.c - ends jobs whose message is lost.
 *
 *   count messages -> kind by kind, where the queue is empty: note the jobs that should have one ->
 *   ask the queues for a message: there is none -> a moment later: no worker has had one since
 *
 * Jobs that stood still all the while have no message. Those of which this was
 * seen twice, with SEEN_MS between, the store ends: it publishes them again or
 * fails them. Every gateway looks; of a job that one has ended the others hold
 * a mark that is no longer right. tests/model/reconciler.py has the same steps.
 */
#include "api/repair/lost.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/queue/lanes.h"
#include "common/broker/browse.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/ticker.h"

#define ROUND_MS 5000
#define SEEN_MS 30000
#define UNKNOWN_MS 300000 /* a queue that nobody leads may cost the connection that asks it for a message */
#define SLACK_MS 1000     /* a message that has left its queue is with its worker by then */
#define MOMENT_MS 2500    /* until each worker has said how it was, a second apart, behind the slack */
#define PART 250          /* jobs that one script ends */

struct seen {
    json_t *jobs;   /* owned: id -> mark; NULL: none */
    int64_t due_ms; /* mono: not looked at again before */
};

struct losses {
    struct gateway *gw;
    struct series  *again, *failed;
    struct ticker ticker;
    int             kind;                                     /* being looked at */
    int64_t         ready[KIND_COUNT], consumers[KIND_COUNT]; /* as browse.h has them: not 0 where that is not known */
    int64_t         asked_ms;                                 /* mono */
    int64_t         since_ms, until_ms;                       /* by the store's clock */
    json_t         *noted;                                    /* owned: id -> mark, of this look */
    json_t         *ending;                                   /* owned: likewise, still to be ended */
    struct seen     seen[KIND_COUNT];
};

static void next_kind(struct losses *l);
static void on_round(void *ctx);

/* ---- what was noted ------------------------------------------------------------ */

static void drop(json_t **jobs)
{
    json_decref(*jobs);
    *jobs = NULL;
}

/* Those of both that have the same mark, owned by the caller. */
static json_t *unmoved(json_t *before, const json_t *after)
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

static void rest(struct losses *l)
{
    drop(&l->noted);
    drop(&l->ending);
    ticker_after(&l->ticker, ROUND_MS, on_round);
}

/* Goes on with another kind; this one is left alone for a while. */
static void leave(struct losses *l, int64_t wait_ms)
{
    drop(&l->noted);
    l->seen[l->kind].due_ms = mono_ms() + wait_ms;
    next_kind(l);
}

/* ---- the end --------------------------------------------------------------------- */

static void end_next(struct losses *l);

static void tell(const struct losses *l, const json_t *ids, enum log_event event, const char *error,
                 struct series *count)
{
    const json_t *id;
    size_t        i;

    json_array_foreach(ids, i, id)
    {
        log_event(event, LOG_JOB(json_string_value(id), kinds[l->kind]->name, 0), LOG_TEXT("error", error));
    }
    series_add(count, (double)json_array_size(ids));
}

static void on_ended(void *ctx, const struct store_reply *reply)
{
    struct losses *l = ctx;
    json_t        *ended;

    if (reply->answer != STORE_OK) {
        rest(l);
        return;
    }
    ended = json_loadb(reply->data, reply->data_len, 0, NULL);
    tell(l, json_object_get(ended, "again"), EVENT_MESSAGE_LOST, "", l->again);
    tell(l, json_object_get(ended, "failed"), EVENT_JOB_FAILED, err_code(ERR_MESSAGE_LOST), l->failed);
    json_decref(ended);
    end_next(l);
}

static void end_next(struct losses *l)
{
    struct store_mark marks[PART];
    size_t            count = 0;
    const char       *id;
    json_t           *mark;
    void             *next;

    json_object_foreach(l->ending, id, mark)
    {
        if (count < PART)
            marks[count++] = (struct store_mark){id, json_string_value(mark)};
    }
    if (!count) {
        drop(&l->ending);
        leave(l, SEEN_MS);
        return;
    }
    store_lost_end(l->gw->store, marks, count, on_ended, l);
    json_object_foreach_safe(l->ending, next, id, mark)
    {
        if (count-- == 0)
            break;
        json_object_del(l->ending, id);
    }
}

/* ---- a look at one kind ------------------------------------------------------------- */

static void on_looked(void *ctx, const struct store_reply *reply)
{
    struct losses *l = ctx;
    struct seen   *seen = &l->seen[l->kind];
    json_t        *now, *still;

    if (reply->answer != STORE_OK) {
        rest(l);
        return;
    }
    now = json_loadb(reply->data, reply->data_len, 0, NULL);
    if (!json_is_true(json_object_get(now, "is_quiet")) ||
        json_integer_value(json_object_get(now, "consumers")) != l->consumers[l->kind]) {
        json_decref(now);
        leave(l, 0); /* a message may be with somebody who says nothing of it */
        return;
    }
    still = unmoved(l->noted, json_object_get(now, "jobs"));
    json_decref(now);
    l->ending = unmoved(seen->jobs, still);
    json_decref(seen->jobs);
    seen->jobs = still;
    end_next(l);
}

static void on_moment(void *ctx)
{
    struct losses *l = ctx;

    store_lost_find(l->gw->store, kinds[l->kind]->name, l->since_ms, l->until_ms, on_looked, l);
}

static void on_probed(void *ctx, const struct browsed *queues)
{
    struct losses *l = ctx;

    if (queues->outcome != BROWSE_OK || queues->total > 0) {
        leave(l, queues->outcome == BROWSE_OK ? 0 : UNKNOWN_MS);
        return;
    }
    l->until_ms = l->since_ms + mono_ms() - l->asked_ms + SLACK_MS;
    ticker_after(&l->ticker, MOMENT_MS, on_moment);
}

static void on_noted(void *ctx, const struct store_reply *reply)
{
    struct losses *l = ctx;
    json_t        *now;

    if (reply->answer != STORE_OK || l->gw->is_stopping) {
        rest(l);
        return;
    }
    now = json_loadb(reply->data, reply->data_len, 0, NULL);
    l->since_ms = json_integer_value(json_object_get(now, "now"));
    l->noted = json_incref(json_object_get(now, "jobs"));
    json_decref(now);
    if (json_object_size(l->noted)) {
        broker_probe(l->gw->broker, l->kind, kinds[l->kind]->work_us ? l->gw->bundle_queues[l->kind] : -1, on_probed,
                     l);
    } else {
        drop(&l->seen[l->kind].jobs);
        leave(l, 0);
    }
}

static void next_kind(struct losses *l)
{
    int64_t now_ms = mono_ms();

    do
        l->kind++;
    while (l->kind < KIND_COUNT && (l->ready[l->kind] || now_ms < l->seen[l->kind].due_ms));
    l->asked_ms = now_ms;
    if (l->kind < KIND_COUNT)
        store_lost_find(l->gw->store, kinds[l->kind]->name, 0, 0, on_noted, l);
    else
        rest(l);
}

/* ---- rounds --------------------------------------------------------------------------- */

static void on_counted(void *ctx, const struct browsed *queues)
{
    struct losses *l = ctx;

    if (queues->outcome != BROWSE_OK || queues->delayed || queues->ready[l->gw->room_queue]) {
        rest(l);
        return;
    }
    for (int i = 0; i < KIND_COUNT; i++) {
        l->ready[i] = lanes_sum(l->gw, queues->ready, i);
        if (!l->ready[i])
            l->ready[i] = lanes_sum_bundles(l->gw, queues->ready, i);
        l->consumers[i] = lanes_sum(l->gw, queues->consumers, i) + lanes_sum_bundles(l->gw, queues->consumers, i);
    }
    l->kind = -1;
    next_kind(l);
}

static void on_round(void *ctx)
{
    struct losses *l = ctx;

    if (store_is_up(l->gw->store) && broker_publisher_is_up(l->gw->broker) && !l->gw->is_stopping)
        broker_count(l->gw->broker, on_counted, l);
    else
        rest(l);
}

void losses_start(struct gateway *gw)
{
    struct losses *l = gw->losses = xcalloc(1, sizeof *l);

    l->gw = gw;
    l->again = metrics_series(gw->metrics, METRIC_MESSAGES_LOST, "outcome=\"again\"");
    l->failed = metrics_series(gw->metrics, METRIC_MESSAGES_LOST, "outcome=\"failed\"");
    ticker_init(&l->ticker, gw->loop, l);
    rest(l);
}

void losses_stop(struct gateway *gw)
{
    struct losses *l = gw->losses;

    rest(l);
    for (int i = 0; i < KIND_COUNT; i++)
        drop(&l->seen[i].jobs);
    ticker_close(&l->ticker);
}

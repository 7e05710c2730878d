/* SPDX-License-Identifier: Apache-2.0 */
/* audit.c - GET /audit: whether every accepted job is accounted for.
 *
 *   read the counters, count messages, read the counters -> walk through the indexes, the
 *   outbox, the kept inputs, step by step -> name the oldest jobs, if there are fewer
 *   messages -> look ROUNDS times again at what was found, a second apart -> answer
 *
 * Each step is one script of a millisecond or two, however many jobs there are. Nothing is
 * changed. A gateway runs one audit at a time; who asks meanwhile gets the next one, which
 * begins after he has asked. The walk is shared by all gateways: audit.lua.
 */
#include "api/repair/audit.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/http/query.h"
#include "api/queue/lanes.h"
#include "api/repair/audit_impl.h"
#include "api/repair/tasks.h"
#include "common/broker/browse.h"
#include "common/clock.h"
#include "common/job/bundle.h"
#include "common/member.h"
#include "common/ticker.h"

#define PART 250       /* jobs that one script looks at again */
#define ROUNDS 3       /* looks at what was found, beyond the first */
#define ROUND_MS 1000  /* between two */
#define OLDEST_MAX 500 /* jobs of one queue that are candidates for having no message */
#define RESTARTS 3     /* by a store with a new epoch */
#define RECOUNTS 3     /* while a queue does not say how many messages it has */

/* ---- who asks ------------------------------------------------------------------ */

static void begin(struct audits *a);

/* Answers all who wait for this one, with a copy of body each, or the fault. */
static void answer_all(struct audits *a, const struct buf *body, enum err err, const char *detail)
{
    struct asker *each = a->running, *next;

    a->running = NULL;
    for (; each; each = next) {
        struct buf copy = {0};

        next = each->next;
        if (err) {
            request_fail(each->request, err, detail);
        } else {
            buf_append(&copy, body->data, body->len);
            request_answer(each->request, 200, "application/json", &copy);
        }
        free(each);
    }
}

static void forget(struct audits *a)
{
    findings_clear(&a->found);
    json_decref(a->before);
    json_decref(a->books);
    json_decref(a->walk);
    a->before = a->books = a->walk = NULL;
}

/* This audit is over. */
static void end(struct audits *a)
{
    forget(a);
    a->is_busy = false;
    if (a->waiting && !a->ticker.is_closed)
        begin(a);
}

static void fail(struct audits *a, enum err err, const char *detail)
{
    answer_all(a, NULL, err, detail);
    end(a);
}

static void answer(struct audits *a)
{
    struct buf body = {0};

    series_add(audit_to_json(a, &body) ? a->ok : a->wrong, 1);
    answer_all(a, &body, ERR_OK, NULL);
    buf_free(&body);
    end(a);
}

/* ---- asking the store --------------------------------------------------------------- */

/* What is to be done with a reply about the books: false, and all is done, when there is none to go on with. */
static bool go_on(struct audits *a, const struct store_reply *reply)
{
    if (reply->answer != STORE_OK || a->ticker.is_closed) {
        fail(a, ERR_STORE_DOWN, "Redis does not answer");
        return false;
    }
    if (a->epoch && reply->epoch != a->epoch) {
        findings_clear(&a->found);
        if (++a->restarts > RESTARTS)
            fail(a, ERR_BUSY, "Redis was restarted while the books were read; try again");
        else
            begin(a);
        return false;
    }
    a->epoch = reply->epoch;
    return true;
}

static int queue_named(const struct gateway *gw, const char *name)
{
    return *pool_of_queue(name) ? queues_find(gw, POOL_KIND, pool_of_queue(name)) : kind_find(name);
}

static struct finding finding_of(const struct audits *a, const json_t *each)
{
    struct finding f = {.queue = queue_named(a->gw, text_of(each, "kind")),
                        .since = (int64_t)json_number_value(json_object_get(each, "since"))};

    snprintf(f.id, sizeof f.id, "%s", text_of(each, "id"));
    snprintf(f.state, sizeof f.state, "%s", text_of(each, "state"));
    snprintf(f.mark, sizeof f.mark, "%s", text_of(each, "mark"));
    f.is_bare = json_is_true(json_object_get(each, "bare"));
    f.is_final = json_is_true(json_object_get(each, "final"));
    return f;
}

/* Adds what a part has found. */
static void take_found(struct audits *a, const json_t *part)
{
    const json_t *list = json_object_get(part, "found"), *each;
    size_t        i;

    json_array_foreach(list, i, each)
    {
        struct finding f = finding_of(a, each);

        if (f.queue >= 0 || f.is_final) /* an undeclared pool is reported as a whole */
            findings_add(&a->found, &f, text_of(each, "why"));
    }
}

static json_t *read_part(const struct store_reply *reply) { return json_loadb(reply->data, reply->data_len, 0, NULL); }

/* ---- looking again ---------------------------------------------------------------------- */

static void count_messages(struct audits *a);
static void check_next(struct audits *a);

static void finish(struct audits *a)
{
    findings_suspect(&a->found, &a->balance, a->has_broker ? a->missing : 0);
    answer(a);
}

static void on_round(void *ctx)
{
    struct audits *a = ctx;

    a->round++;
    count_messages(a);
}

static void next_round(struct audits *a)
{
    bool is_open = false;

    for (size_t i = 0; i < a->found.count; i++) /* where there are enough messages a bare job is none */
        is_open = is_open || (!a->found.each[i].is_final && (!a->found.each[i].is_bare || a->missing > 0));
    if (is_open && a->round < ROUNDS)
        ticker_after(&a->ticker, ROUND_MS, on_round);
    else
        finish(a);
}

static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct audits *a = ctx;
    json_t        *part, *each;
    size_t         i;

    if (!go_on(a, reply))
        return;
    part = read_part(reply);
    json_array_foreach(json_object_get(part, "found"), i, each)
        findings_see(&a->found, text_of(each, "id"), a->part, text_of(each, "mark"));
    json_decref(part);
    check_next(a);
}

/* Looks at the next findings, as many of one queue as one script may. */
static void check_next(struct audits *a)
{
    const char *ids[PART];
    size_t      count = 0;

    while (a->at < a->found.count && a->found.each[a->at].is_final)
        a->at++;
    if (a->at == a->found.count) {
        findings_keep(&a->found);
        next_round(a);
        return;
    }
    a->part = a->found.each[a->at].queue;
    while (a->at < a->found.count && count < PART && a->found.each[a->at].queue == a->part)
        ids[count++] = a->found.each[a->at++].id;
    store_audit_check(store_held(a->gw->store), a->gw->queue_names[a->part], ids, count, on_checked, a);
}

static void check_again(struct audits *a)
{
    findings_look(&a->found);
    a->at = 0;
    check_next(a);
}

/* ---- the oldest jobs ------------------------------------------------------------------------ */

/* Jobs whose messages the broker does not count any more, and that have no lease yet. Only a word said since the
 * audit began counts: a worker that has died is listed for some seconds more. */
static int64_t count_held(const struct audits *a, int queue)
{
    const json_t *worker;
    size_t        i;
    int64_t       count = 0;

    json_array_foreach(json_object_get(a->books, "workers"), i, worker)
    {
        const char *id = json_string_value(json_object_get(worker, "id"));

        if (count_of(json_object_get(a->books, "beats"), id) > a->since_ms)
            count += count_of(json_object_get(json_object_get(worker, "queues"), a->gw->queue_names[queue]), "held");
    }
    return count;
}

/* Of a bundle nobody but who reads it knows how many jobs it has: it may be the message of as many as one may hold. */
static int64_t ready_with_bundles(const struct audits *a, int queue)
{
    int64_t ready = a->balance.ready[queue], most = ready + a->bundles[queue] * BUNDLE_JOBS_MAX + count_held(a, queue);

    if (ready < 0 || a->balance.bare[queue] <= ready)
        return ready;
    return a->balance.bare[queue] < most ? a->balance.bare[queue] : most;
}

static const json_t *live_counts(const struct audits *a, int queue)
{
    const char *pool = queues_pool(a->gw, queue);

    return pool ? json_object_get(json_object_get(a->books, "pools"), pool) : audit_kind(a->books, queue);
}

/* Pools share this counter. */
static int64_t count_accepted(const json_t *books, int queue)
{
    return count_of(audit_kind(books, queues_kind(queue)), "accepted");
}

/* lost.lua also knows which jobs were overtaken, so it finds those that bundles and delayed messages hide here. */
static int64_t count_missing(struct audits *a)
{
    int64_t missing = balance_missing(&a->balance), all = 0;

    for (int i = 0; i < a->gw->work_queue_count; i++) {
        int64_t suspects = count_of(json_object_get(a->walk, "suspects"), a->gw->queue_names[i]);

        if (!suspects || a->balance.ready[i] < 0)
            continue;
        if (a->balance.bare[i] < suspects)
            a->balance.bare[i] = suspects;
        if (a->balance.ready[i] > a->balance.bare[i] - suspects)
            a->balance.ready[i] = a->balance.bare[i] - suspects;
        all += suspects;
    }
    return all > missing ? all : missing;
}

/* What came while the messages were counted may have its message behind the count: it is no bare job. Nor is one
 * whose outbox entry was sent meanwhile. */
static void set_bare(struct audits *a)
{
    int64_t sent = count_of(json_object_get(a->before, "outbox"), "count");
    bool    has_bare = false;

    for (int i = 0; i < a->gw->work_queue_count; i++) {
        const json_t *now = live_counts(a, i);
        int64_t       came = count_accepted(a->books, i) - count_accepted(a->before, i);
        int64_t       live = count_of(now, "pending") - count_of(now, "delayed") + count_of(now, "retrying");
        int64_t       bare = live + findings_lost(&a->found, i);

        a->balance.bare[i] = bare > came ? bare - came : 0;
        a->balance.ready[i] = ready_with_bundles(a, i);
        has_bare = has_bare || a->balance.bare[i];
        if (!a->balance.bare[i] && a->balance.ready[i] < 0)
            a->balance.ready[i] = 0; /* nobody waits for a message: as good as known */
    }
    if (!has_bare && a->balance.delayed < 0)
        a->balance.delayed = 0;
    a->balance.outbox = count_of(json_object_get(a->books, "outbox"), "count");
    if (a->balance.outbox < sent)
        a->balance.outbox = sent;
}

/* What is being claimed this very moment stands in front, so a few more than are missing. */
static int candidates(const struct audits *a, int queue)
{
    int64_t count = a->missing + a->consumers[queue];

    if (a->balance.ready[queue] < 0 || a->balance.bare[queue] <= a->balance.ready[queue])
        return 0;
    return (int)(count < OLDEST_MAX ? count : OLDEST_MAX);
}

static void ask_oldest(struct audits *a);

static void on_oldest(void *ctx, const struct store_reply *reply)
{
    struct audits *a = ctx;
    json_t        *part;

    if (!go_on(a, reply))
        return;
    part = read_part(reply);
    take_found(a, part);
    a->part++;
    json_decref(part);
    ask_oldest(a);
}

static void ask_oldest(struct audits *a)
{
    while (a->part < a->gw->work_queue_count && !candidates(a, a->part))
        a->part++;
    if (a->part < a->gw->work_queue_count)
        store_audit_oldest(store_held(a->gw->store), a->gw->queue_names[a->part], candidates(a, a->part), on_oldest, a);
    else
        next_round(a);
}

static void on_walked(struct audits *a)
{
    set_bare(a);
    a->missing = count_missing(a);
    a->part = a->has_broker && a->missing > 0 ? 0 : a->gw->work_queue_count;
    ask_oldest(a);
}

/* ---- the walk ------------------------------------------------------------------------------- */

static void next_step(struct audits *a);

static void on_rested(void *ctx) { next_step(ctx); }

static void on_step(void *ctx, const struct store_reply *reply)
{
    struct audits *a = ctx;
    json_t        *part;

    if (!go_on(a, reply))
        return;
    part = read_part(reply);
    a->since_ms = count_of(part, "since");
    if (!json_is_true(json_object_get(part, "is_over"))) {
        json_decref(part);
        ticker_after(&a->ticker, tasks_pause_ms(a->asked_ms), on_rested);
        return;
    }
    json_decref(a->walk);
    a->walk = part;
    take_found(a, part);
    a->found.more += count_of(part, "more");
    on_walked(a);
}

static void next_step(struct audits *a)
{
    a->asked_ms = mono_ms();
    store_audit_walk(store_held(a->gw->store), a->since_ms, on_step, a);
}

/* ---- the counters --------------------------------------------------------------------------- */

static void on_books(void *ctx, const struct store_reply *reply)
{
    struct audits *a = ctx;
    int64_t        missing;

    if (!go_on(a, reply))
        return;
    json_decref(a->books);
    a->books = read_part(reply);
    if (a->round == 0) {
        a->since_ms = 0;
        next_step(a);
        return;
    }
    set_bare(a);
    missing = count_missing(a);
    if (missing < a->missing)
        a->missing = missing;
    check_again(a);
}

static bool is_counted(const struct audits *a, const struct browsed *seen)
{
    bool is_known = seen->delayed >= 0;

    for (int i = 0; i < a->gw->work_queue_count; i++)
        is_known = is_known && seen->ready[i] >= 0;
    return is_known;
}

/* The counters again: a message that is taken before its job is counted was counted here. */
static void on_counted(void *ctx, const struct browsed *seen)
{
    struct audits *a = ctx;

    if (seen->outcome == BROWSE_OK && !is_counted(a, seen) && !a->ticker.is_closed && a->recounts++ < RECOUNTS) {
        count_messages(a);
        return;
    }
    a->has_broker = a->has_broker && seen->outcome == BROWSE_OK;
    for (int i = 0; i < a->gw->work_queue_count && a->has_broker; i++) {
        a->bundles[i] = lanes_sum_bundles(a->gw, seen->ready, i);
        a->balance.ready[i] = a->bundles[i] < 0 ? BROKER_NOT_KNOWN : lanes_sum(a->gw, seen->ready, i);
        a->consumers[i] = lanes_sum(a->gw, seen->consumers, i) + lanes_sum_bundles(a->gw, seen->consumers, i);
    }
    a->balance.delayed = a->has_broker ? seen->delayed : 0;
    store_stats(store_held(a->gw->store), STATS_BEATS, on_books, a);
}

static void on_before(void *ctx, const struct store_reply *reply)
{
    struct audits *a = ctx;

    if (!go_on(a, reply))
        return;
    json_decref(a->before);
    a->before = read_part(reply);
    broker_count(a->gw->broker, on_counted, a);
}

static void count_messages(struct audits *a) { store_stats(store_held(a->gw->store), STATS_BEATS, on_before, a); }

static void begin(struct audits *a)
{
    if (!a->running) {
        a->running = a->waiting;
        a->waiting = NULL;
        a->restarts = 0;
    }
    if (a->gw->is_stopping) {
        fail(a, ERR_BUSY, "the gateway stops");
        return;
    }
    a->is_busy = true;
    a->has_broker = true;
    a->epoch = 0;
    a->round = a->recounts = 0;
    count_messages(a);
}

/* ---- the call --------------------------------------------------------------------------------- */

static void audit_end(struct request *r)
{
    struct audits *a = request_gateway(r)->audits;
    struct asker  *asker;
    struct fault   why;

    if (query_only(r, &why)) {
        request_fail_why(r, &why);
        return;
    }
    asker = xcalloc(1, sizeof *asker);
    asker->request = r;
    asker->next = a->waiting;
    a->waiting = asker;
    if (!a->is_busy)
        begin(a);
}

const struct handler audit_handler = {NULL, NULL, audit_end, NULL};

void audits_start(struct gateway *gw)
{
    struct audits *a = gw->audits = xcalloc(1, sizeof *a);

    a->gw = gw;
    a->ok = metrics_series(gw->metrics, METRIC_AUDITS, "result=\"ok\"");
    a->wrong = metrics_series(gw->metrics, METRIC_AUDITS, "result=\"wrong\"");
    ticker_init(&a->ticker, gw->loop, a);
}

void audits_stop(struct gateway *gw)
{
    struct audits *a = gw->audits;

    ticker_close(&a->ticker);
    answer_all(a, NULL, ERR_BUSY, "the gateway stops");
    a->running = a->waiting;
    a->waiting = NULL;
    answer_all(a, NULL, ERR_BUSY, "the gateway stops");
    forget(a);
}

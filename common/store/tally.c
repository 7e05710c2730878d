/* SPDX-License-Identifier: Apache-2.0 */
/* tally.c - sums each sender's usage in memory, and adds it to the accounts in Redis once a second. */
#include "common/store/tally.h"

#include <jansson.h>
#include <stdlib.h>

#include "common/clock.h"
#include "common/store/internal.h"

#define FLUSH_MS 1000
#define SLACK_MS 100 /* a caller that flushes once a second comes before the timer */
#define DAY_CHARS 10

/* Sums that were taken from the tally, kept until the store confirms them. */
struct posting {
    struct posting *next;
    struct tally   *tally;
    char            id[JOB_ID_BYTES], day[WALL_TEXT_BYTES];
    char           *json; /* owned */
};

struct tally {
    struct store   *store;
    uv_timer_t      timer;
    json_t         *sums; /* sender -> array by enum use */
    struct posting *unsent;
    int             in_flight;
};

static void posting_free(struct posting *p)
{
    free(p->json);
    free(p);
}

static void on_added(void *ctx, const struct store_reply *reply)
{
    struct posting *p = ctx;

    p->tally->in_flight--;
    if (reply->answer == STORE_OK) {
        posting_free(p);
        return;
    }
    p->next = p->tally->unsent;
    p->tally->unsent = p;
}

static void post(struct posting *p)
{
    p->tally->in_flight++;
    CALL(p->tally->store, accounts, on_added, p, ARG_TEXT("verb", "add"), ARG_TEXT("posting", p->id),
         ARG_TEXT("day", p->day), ARG_TEXT("uses", p->json));
}

static void flush(struct tally *t)
{
    struct posting *p;

    p = t->unsent;
    t->unsent = NULL;
    for (struct posting *next; p; p = next) {
        next = p->next;
        post(p);
    }
    if (json_object_size(t->sums)) {
        p = xmalloc(sizeof *p);
        *p = (struct posting){.tally = t, .json = json_dumps(t->sums, JSON_COMPACT)};
        job_id_new(p->id);
        wall_format(wall_ms(), p->day);
        p->day[DAY_CHARS] = '\0';
        json_object_clear(t->sums);
        post(p);
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct tally *t = timer->data;

    if (store_is_up(t->store))
        flush(t);
}

bool store_tally_flush(struct store *s)
{
    struct tally *t = s->tally;

    if (!t || !store_is_up(s))
        return false;
    uv_timer_start(&t->timer, on_timer, FLUSH_MS + SLACK_MS, FLUSH_MS);
    flush(t);
    return t->in_flight;
}

static struct tally *tally_new(struct store *s)
{
    struct tally *t = xmalloc(sizeof *t);

    *t = (struct tally){.store = s, .sums = json_object()};
    uv_timer_init(s->loop, &t->timer);
    t->timer.data = t;
    uv_timer_start(&t->timer, on_timer, FLUSH_MS, FLUSH_MS);
    return t;
}

void store_tally(struct store *s, const char *sender, enum use use, int64_t amount)
{
    json_t *sums, *sum;

    if (!sender || !*sender || amount <= 0 || s->phase == PHASE_CLOSED)
        return;
    if (!s->tally)
        s->tally = tally_new(s);
    sums = json_object_get(s->tally->sums, sender);
    if (!sums) {
        sums = json_array();
        for (int i = 0; i < USE_COUNT; i++)
            json_array_append_new(sums, json_integer(0));
        if (json_object_set_new(s->tally->sums, sender, sums))
            return; /* the name is not UTF-8 */
    }
    sum = json_array_get(sums, use);
    json_integer_set(sum, json_integer_value(sum) + amount);
}

static void on_closed(uv_handle_t *timer) { free(timer->data); }

void tally_close(struct tally *t)
{
    if (!t)
        return;
    for (struct posting *p = t->unsent, *next; p; p = next) {
        next = p->next;
        posting_free(p);
    }
    json_decref(t->sums);
    uv_close((uv_handle_t *)&t->timer, on_closed);
}

void store_accounts(struct store *s, const char *period, const char *sender, store_fn *fn, void *ctx)
{
    CALL(s, accounts, fn, ctx, ARG_TEXT("verb", "get"), ARG_TEXT("period", period), ARG_TEXT("sender", sender));
}

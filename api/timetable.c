/* SPDX-License-Identifier: Apache-2.0 */
/* timetable.c - makes the jobs of schedules when they are due.
 *
 * Redis has the schedules in the order in which they are due. Any gateway takes what is due, for a while, and submits
 * the job with an Idempotency-Key that names the schedule and the time. So whatever becomes of the gateway, each time
 * has one job.
 */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/orders.h"
#include "api/query.h"
#include "api/schedule.h"
#include "api/submit.h"
#include "common/clock.h"
#include "common/log.h"

#define PERIOD_MS 500
#define BATCH "16"
#define MS_BYTES 24

struct timetable {
    struct gateway *gw;
    uv_timer_t      timer;
    bool            is_asking, is_stopped;
};

/* ---- making the job ---------------------------------------------------------------------- */

/* One that was due. */
struct turn {
    struct gateway  *gw;
    char             id[JOB_ID_BYTES];
    char            *sender; /* owned */
    struct schedule *schedule;
    int64_t          due_ms, next_ms;
};

static void turn_free(struct turn *t)
{
    schedule_free(t->schedule);
    free(t->sender);
    free(t);
}

/* note: why there is no job. */
static void turn_end(struct turn *t, const char *job, const char *note)
{
    char due[MS_BYTES], next[MS_BYTES];

    snprintf(due, sizeof due, "%lld", (long long)t->due_ms);
    if (t->next_ms < 0)
        snprintf(next, sizeof next, "inf");
    else
        snprintf(next, sizeof next, "%lld", (long long)t->next_ms);
    log_event(EVENT_SCHEDULE_DUE, LOG_TEXT("schedule", t->id), LOG_TEXT("job_id", job), LOG_TEXT("reason", note));
    store_schedule(t->gw->store, (const char *const[]){"done", t->id, due, next, job, note, NULL}, NULL, NULL);
    turn_free(t);
}

static void on_submitted(void *ctx, const struct outcome *outcome)
{
    struct turn *t = ctx;

    if (err_class(outcome->err) == ERR_CLASS_TRANSIENT || outcome->err == ERR_UNKNOWN_OUTCOME)
        t->next_ms = t->due_ms; /* it is taken again soon, with the same key */
    turn_end(t, outcome->err ? "" : outcome->id, outcome->err ? outcome->detail : "");
}

static void submit_turn(struct turn *t)
{
    char           key[80];
    struct order   order;
    struct fault   why;
    struct orders *orders = schedule_orders(t->schedule);

    snprintf(key, sizeof key, "schedule:%s:%lld", t->id, (long long)t->due_ms);
    if (orders_next(orders, &order, &why)) {
        turn_end(t, "", why.detail);
    } else {
        order.key = key;
        order.group = "";
        submit_for(t->gw, t->sender, &order, on_submitted, t);
    }
    orders_free(orders);
}

static void on_last_job(void *ctx, const struct store_reply *reply)
{
    struct turn *t = ctx;

    if (reply->answer == STORE_DOWN)
        turn_free(t);
    else if (reply->answer == STORE_OK && !job_state_is_terminal(reply->record->state))
        turn_end(t, "", "the job before had not ended");
    else
        submit_turn(t);
}

static const char *field(const json_t *fields, const char *name)
{
    const char *text = json_string_value(json_object_get(fields, name));

    return text ? text : "";
}

static void begin(struct timetable *all, const struct store_item *item)
{
    json_t      *fields = json_loadb(item->data, item->len, 0, NULL);
    const char  *text = field(fields, "text"), *last = field(fields, "job");
    struct turn *t = xcalloc(1, sizeof *t);
    struct fault why;

    t->gw = all->gw;
    snprintf(t->id, sizeof t->id, "%s", item->id);
    t->sender = xstrdup(field(fields, "sender"));
    t->due_ms = t->next_ms = strtoll(field(fields, "due"), NULL, 10);
    if (schedule_read(text, strlen(text), &t->schedule, &why))
        turn_end(t, "", why.detail); /* a newer gateway has made it */
    else if (!schedule_is_on(t->schedule, t->due_ms, wall_ms(), &t->next_ms))
        turn_end(t, "", "no gateway was there");
    else if (schedule_is_single(t->schedule) && *last)
        store_get(all->gw->store, last, false, on_last_job, t);
    else
        submit_turn(t);
    json_decref(fields);
}

static void on_taken(void *ctx, const struct store_reply *reply)
{
    struct timetable *all = ctx;

    all->is_asking = false;
    for (size_t i = 0; reply->answer == STORE_OK && !all->is_stopped && i < reply->item_count; i++)
        begin(all, &reply->items[i]);
}

static void on_timer(uv_timer_t *timer)
{
    struct timetable *all = timer->data;

    if (all->is_asking || all->gw->is_stopping || !store_is_up(all->gw->store))
        return;
    schedule_copy_update(all->gw->schedule_copy);
    all->is_asking = true;
    store_schedule(all->gw->store, (const char *const[]){"take", BATCH, NULL}, on_taken, all);
}

struct timetable *timetable_new(struct gateway *gw)
{
    struct timetable *all = xcalloc(1, sizeof *all);

    all->gw = gw;
    uv_timer_init(gw->loop, &all->timer);
    all->timer.data = all;
    uv_timer_start(&all->timer, on_timer, PERIOD_MS, PERIOD_MS);
    return all;
}

static void on_closed(uv_handle_t *timer) { free(timer->data); }

void timetable_stop(struct timetable *all)
{
    if (!all)
        return;
    all->is_stopped = true;
    uv_close((uv_handle_t *)&all->timer, on_closed);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* delayed.c - the waiting room: messages of jobs that may not start yet.
 *
 *   submit, relay -> millrace.due.<2^k> -> millrace.due -> here: not yet -> millrace.due.<2^k> -> ..
 *                                                                its time -> millrace.<kind>
 *
 * A message waits in a delay queue for the largest power of two seconds that it has time for, comes back, and waits in
 * a shorter one. A gateway keeps it for the last part of a second. It is acked when the broker has confirmed the next
 * one, so a gateway that dies loses nothing; what it had sent on already is a duplicate, which the claims of workers
 * sort out. All gateways read the queue.
 *
 * A job that comes after others is published anew when they have ended (common/store/lua/repair/tasks.lua). Its message
 * in the waiting room stays there until the job has ended: each time it comes back, the store looks at the job again,
 * or makes its record again after a loss of data.
 */
#include "api/queue/delayed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/queue/lane_router.h"
#include "common/clock.h"
#include "common/faultpoint.h"
#include "common/job/retry.h"
#include "common/ticker.h"

#define HELD_MS 1000 /* less than this a message waits here; the shortest delay queue takes as long */
#define AGAIN_MS 500 /* until the next try, while the broker or the store is away */

struct delayed {
    struct gateway *gw;
    struct guest   *guests;
};

struct guest {                   /* a message that came back */
    struct guest    *next, **at; /* at: where the pointer to it is */
    struct delayed  *room;
    struct delivery *taken; /* owned */
    struct ticker    ticker;
    bool             is_lost; /* its channel is gone: it comes again */
};

/* ---- in -------------------------------------------------------------------------- */

/* How long the message has to wait now. One whose job comes after others comes back when it has waited once more for as
 * long as so far. */
static int64_t wait_of(const struct msg *m)
{
    int64_t now_ms = wall_ms(), age_ms = now_ms - m->created_ms;

    if (m->options[JOB_OPTION_after])
        return age_ms > HELD_MS ? age_ms : HELD_MS;
    return msg_starts_ms(m) - now_ms;
}

void delayed_send(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx)
{
    int64_t wait_ms = wait_of(m), grace_ms = gw->settings.retention_s * 1000;

    if (*m->refs && wait_ms > grace_ms / 2) /* after a loss of data it must be back before sweeps remove blobs again */
        wait_ms = grace_ms / 2;
    if (wait_ms > 0)
        broker_publish(gw->broker, m, BROKER_TO_DUE, retry_rung_within(wait_ms), gw->settings.confirm_ms, done, ctx);
    else
        lane_router_send(gw->lane_router, m, to, done, ctx);
}

/* Ids with commas between; their letters become small ones. */
static enum err check_ids(char *ids, struct fault *why)
{
    for (char *at = ids;; at += JOB_ID_BYTES) {
        char id[JOB_ID_BYTES], end;

        job_id_lower(at);
        snprintf(id, sizeof id, "%s", at);
        end = strlen(id) == JOB_ID_BYTES - 1 ? at[JOB_ID_BYTES - 1] : '?';
        if (!job_id_is_valid(id) || (end && end != ','))
            return fault_set(why, ERR_PARAM,
                             "after and result_of take ids of jobs and groups with commas between, not '%.60s'", at);
        if (!end)
            return ERR_OK;
    }
}

/* It comes after those whose results it takes, too. */
static void add_sources(struct msg *m)
{
    char      **after = &m->options[JOB_OPTION_after];
    const char *sources = m->options[JOB_OPTION_result_of];
    struct buf  all = {0};

    if (!sources)
        return;
    buf_printf(&all, "%s%s%s", sources, *after ? "," : "", *after ? *after : "");
    free(*after);
    *after = buf_detach(&all);
}

static enum err check_others(struct msg *m, struct fault *why)
{
    char    *sources = m->options[JOB_OPTION_result_of];
    enum err e = sources ? check_ids(sources, why) : ERR_OK;

    add_sources(m);
    if (!e && m->options[JOB_OPTION_after])
        e = check_ids(m->options[JOB_OPTION_after], why);
    if (!e && m->options[JOB_OPTION_after])
        e = job_option_check(JOB_OPTION_after, m->options[JOB_OPTION_after], why);
    return e;
}

enum err delayed_check(struct msg *m, struct fault *why)
{
    int64_t starts_ms = msg_starts_ms(m);

    if (m->options[JOB_OPTION_delay] && m->options[JOB_OPTION_not_before])
        return fault_set(why, ERR_PARAM, "delay and not_before do not go together");
    if (starts_ms - m->created_ms > job_options[JOB_OPTION_delay].most * 1000)
        return fault_set(why, ERR_PARAM, "not_before is more than a year ahead");
    if (m->deadline_ms && starts_ms >= m->deadline_ms)
        return fault_set(why, ERR_PARAM, "the deadline is over before the job may start");
    return check_others(m, why);
}

/* ---- one that came back -------------------------------------------------------------- */

static ticker_fn look;

static void leave(struct guest *g)
{
    *g->at = g->next;
    if (g->next)
        g->next->at = g->at;
    delivery_free(g->taken);
    ticker_close(&g->ticker);
}

static void settle(struct guest *g)
{
    if (!g->is_lost)
        broker_ack(g->room->gw->broker, g->taken);
    leave(g);
}

static void on_sent(void *ctx, enum broker_outcome outcome)
{
    struct guest *g = ctx;

    FAULT_POINT("delayed-ack", 0);
    if (outcome == BROKER_CONFIRMED)
        settle(g);
    else
        ticker_after(&g->ticker, AGAIN_MS, look);
}

/* To the next delay queue, or to its workers. */
static void send_on(struct guest *g, int64_t epoch)
{
    struct gateway *gw = g->room->gw;
    struct msg     *m;

    if (!broker_publisher_is_up(gw->broker)) {
        ticker_after(&g->ticker, AGAIN_MS, look);
        return;
    }
    m = msg_dup(g->taken->msg);
    job_copy_new(m->copy);
    m->epoch = epoch;
    FAULT_POINT("delayed-publish", 0);
    delayed_send(gw, m, BROKER_TO_WORK, on_sent, g);
    msg_free(m);
}

static void on_looked(void *ctx, const struct store_reply *reply)
{
    struct guest *g = ctx;

    if (g->is_lost)
        leave(g);
    else if (reply->answer == STORE_TERMINAL || reply->answer == STORE_GONE)
        settle(g);
    else if (reply->answer == STORE_OK)
        send_on(g, reply->epoch);
    else if (wait_of(g->taken->msg) > 0)
        send_on(g, g->taken->msg->epoch); /* the store is not needed yet */
    else
        ticker_after(&g->ticker, AGAIN_MS, look);
}

static void look(void *ctx)
{
    struct guest   *g = ctx;
    struct gateway *gw = g->room->gw;
    int64_t         left_ms = wait_of(g->taken->msg);

    if (left_ms > 0 && left_ms < HELD_MS)
        ticker_after(&g->ticker, left_ms, look);
    else if (g->taken->bad.err)
        broker_bury(gw->broker, g->taken, g->taken->bad.detail, gw->settings.confirm_ms, on_sent, g);
    else {
        lane_router_expect(gw->lane_router, g->taken->msg, 0);
        store_due(gw->store, g->taken->msg, on_looked, g);
    }
}

void delayed_on_delivery(struct delayed *room, struct delivery *taken)
{
    struct guest *g = xcalloc(1, sizeof *g);

    *g = (struct guest){.next = room->guests, .at = &room->guests, .room = room, .taken = taken};
    if (g->next)
        g->next->at = &g->next;
    room->guests = g;
    ticker_init(&g->ticker, room->gw->loop, g);
    if (!taken->bad.err && kind_find(taken->msg->kind) < 0)
        (void)fault_set(&taken->bad, ERR_UNDECODABLE, "there is no kind '%s'", taken->msg->kind);
    look(g);
}

/* ---- all ---------------------------------------------------------------------------------- */

void delayed_on_idle(struct delayed *room) { broker_consume(room->gw->broker, DUE_CHANNEL, room->gw->room_queue); }

void delayed_on_lost(struct delayed *room)
{
    for (struct guest *g = room->guests; g; g = g->next)
        g->is_lost = true;
}

void delayed_start(struct gateway *gw)
{
    gw->delayed = xcalloc(1, sizeof *gw->delayed);
    gw->delayed->gw = gw;
}

void delayed_stop(struct gateway *gw)
{
    while (gw->delayed->guests)
        leave(gw->delayed->guests);
    free(gw->delayed);
}

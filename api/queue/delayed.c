/* SPDX-License-Identifier: Apache-2.0 */
/* delayed.c - passes messages through the delay queues until their jobs may start.
 *
 *   submit, relay -> millrace.due.<2^k> -> millrace.due -> any gateway: not due -> millrace.due.<2^k> -> ..
 *                                                                       due     -> millrace.<kind>
 *
 * A message waits for the largest power of two seconds that fits, returns, and waits again. A gateway holds it for the
 * last fraction of a second, and acks it after the next publish is confirmed. So a gateway that dies loses nothing; it
 * may leave a duplicate, which the workers' claims reject.
 *
 * A job with `after` is published anew when its dependencies have ended (lua/repair/tasks.lua). Its first message keeps
 * circulating until the job has ended. On each return the store rechecks the job, or recreates a lost record.
 */
#include "api/queue/delayed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "api/gateway.h"
#include "api/queue/lane_router.h"
#include "api/queue/placement.h"
#include "common/faultpoint.h"
#include "common/job/retry.h"
#include "common/ticker.h"

#define HELD_MS 1000 /* the shortest delay queue; a shorter wait is spent in memory */
#define RETRY_MS 500 /* while the broker or the store is down */

struct delayed {
    struct gateway *gw;
    LIST_HEAD(held_list, held) messages;
};

struct held { /* a message from millrace.due that is not acked yet */
    LIST_ENTRY(held) link;
    struct gateway  *gw;
    struct delivery *taken; /* owned */
    struct ticker    ticker;
    bool             is_lost; /* its channel closed, so the broker redelivers it */
};

/* Returns how long the message must wait. For a job with `after` that is its age, so the checks back off. */
static int64_t remaining_ms(const struct gateway *gw, const struct msg *m)
{
    int64_t now_ms = store_clock_now(&gw->clock), age_ms = now_ms - m->created_ms;

    if (m->options[JOB_OPTION_after])
        return age_ms > HELD_MS ? age_ms : HELD_MS;
    return msg_starts_ms(m) - now_ms;
}

/* Returns false, and publishes nothing, if the job may start. */
static bool delay(struct gateway *gw, struct msg *m, broker_publish_fn *done, void *ctx)
{
    int64_t wait_ms = remaining_ms(gw, m), grace_ms = gw->settings.retention_s * 1000;

    if (*m->refs && wait_ms > grace_ms / 2) /* if Redis loses data, return before sweeps resume */
        wait_ms = grace_ms / 2;
    if (wait_ms > 0)
        broker_publish(gw->broker, m, BROKER_TO_DUE, retry_rung_within(wait_ms), gw->settings.confirm_ms, done, ctx);
    return wait_ms > 0;
}

void publish_or_delay(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx)
{
    if (!delay(gw, m, done, ctx))
        lane_router_send(gw->lane_router, m, to, done, ctx);
}

void republish_or_delay(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx)
{
    if (!delay(gw, m, done, ctx))
        placement_send(gw, m, to, done, ctx);
}

/* Validates and lower-cases a comma-separated list of ids. */
static enum err check_ids(char *ids, struct fault *why)
{
    for (char *at = ids;; at += JOB_ID_BYTES) {
        char id[JOB_ID_BYTES], end;

        job_id_lower(at);
        snprintf(id, sizeof id, "%s", at);
        end = strlen(id) == JOB_ID_BYTES - 1 ? at[JOB_ID_BYTES - 1] : '?';
        if (!job_id_is_valid(id) || (end && end != ','))
            return fault_set(why, ERR_PARAM,
                             "after and result_of take ids of jobs and groups, or names of your groups, with commas "
                             "between them; not '%.60s'",
                             at);
        if (!end)
            return ERR_OK;
    }
}

static enum err check_dependencies(struct msg *m, struct fault *why)
{
    char     **after = &m->options[JOB_OPTION_after], *sources = m->options[JOB_OPTION_result_of];
    struct buf all = {0};

    if (sources && check_ids(sources, why))
        return ERR_PARAM;
    if (sources) { /* a job also waits for the jobs whose results it reads */
        buf_printf(&all, "%s%s%s", sources, *after ? "," : "", *after ? *after : "");
        free(*after);
        *after = buf_detach(&all);
    }
    if (!*after)
        return ERR_OK;
    return check_ids(*after, why) ? ERR_PARAM : job_option_check(JOB_OPTION_after, *after, why);
}

enum err delayed_check(struct msg *m, struct fault *why)
{
    int64_t starts_ms = msg_starts_ms(m);

    if (m->options[JOB_OPTION_delay] && m->options[JOB_OPTION_not_before])
        return fault_set(why, ERR_PARAM, "delay and not_before cannot be used together");
    if (starts_ms - m->created_ms > job_options[JOB_OPTION_delay].most * 1000)
        return fault_set(why, ERR_PARAM, "not_before is more than a year ahead");
    if (m->deadline_ms && starts_ms >= m->deadline_ms)
        return fault_set(why, ERR_PARAM, "the deadline passes before the job may start");
    return check_dependencies(m, why);
}

static ticker_fn check;

static void held_free(struct held *h)
{
    LIST_REMOVE(h, link);
    delivery_free(h->taken);
    ticker_close(&h->ticker);
}

static void settle(struct held *h)
{
    if (!h->is_lost)
        broker_ack(h->gw->broker, h->taken);
    held_free(h);
}

static void on_sent(void *ctx, enum broker_outcome outcome)
{
    struct held *h = ctx;

    FAULT_POINT("delayed-ack", 0);
    if (outcome == BROKER_CONFIRMED)
        settle(h);
    else
        ticker_after(&h->ticker, RETRY_MS, check);
}

/* Publishes a copy to the next delay queue, or to the work queue. */
static void forward(struct held *h, int64_t epoch)
{
    struct msg *m;

    if (!broker_publisher_is_up(h->gw->broker)) {
        ticker_after(&h->ticker, RETRY_MS, check);
        return;
    }
    m = msg_dup(h->taken->msg);
    job_copy_new(m->copy);
    m->epoch = epoch;
    FAULT_POINT("delayed-publish", 0);
    republish_or_delay(h->gw, m, BROKER_TO_WORK, on_sent, h);
    msg_free(m);
}

static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct held *h = ctx;

    memcpy(h->taken->msg->pool, reply->placing.placed, POOL_BYTES);
    if (h->is_lost)
        held_free(h);
    else if (reply->answer == STORE_TERMINAL || reply->answer == STORE_GONE)
        settle(h);
    else if (reply->answer == STORE_OK)
        forward(h, reply->epoch);
    else /* also if the job is not due: Redis may lack its record, which would be missing until the next return */
        ticker_after(&h->ticker, RETRY_MS, check);
}

static void check(void *ctx)
{
    struct held    *h = ctx;
    struct gateway *gw = h->gw;
    int64_t         left_ms = remaining_ms(gw, h->taken->msg);

    if (left_ms > 0 && left_ms < HELD_MS)
        ticker_after(&h->ticker, left_ms, check);
    else if (h->taken->bad.err)
        broker_bury(gw->broker, h->taken, h->taken->bad.detail, gw->settings.confirm_ms, on_sent, h);
    else {
        placement_guess(gw, h->taken->msg);
        lane_router_expect(gw->lane_router, h->taken->msg, 0);
        store_due(gw->store, h->taken->msg, on_checked, h);
    }
}

void delayed_on_delivery(struct delayed *d, struct delivery *taken)
{
    struct held *h = xcalloc(1, sizeof *h);

    *h = (struct held){.gw = d->gw, .taken = taken};
    LIST_INSERT_HEAD(&d->messages, h, link);
    ticker_init(&h->ticker, d->gw->loop, h);
    if (!taken->bad.err && kind_find(taken->msg->kind) < 0)
        (void)fault_set(&taken->bad, ERR_UNDECODABLE, "there is no kind '%s'", taken->msg->kind);
    check(h);
}

void delayed_on_idle(struct delayed *d) { broker_consume(d->gw->broker, DUE_CHANNEL, d->gw->due_queue); }

void delayed_on_lost(struct delayed *d)
{
    for (struct held *h = LIST_FIRST(&d->messages); h; h = LIST_NEXT(h, link))
        h->is_lost = true;
}

void delayed_start(struct gateway *gw)
{
    gw->delayed = xcalloc(1, sizeof *gw->delayed);
    gw->delayed->gw = gw;
}

void delayed_stop(struct gateway *gw)
{
    while (!LIST_EMPTY(&gw->delayed->messages))
        held_free(LIST_FIRST(&gw->delayed->messages));
    free(gw->delayed);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* depths.c - asks the broker for the queue depths, and keeps its answer. A caller waits at most WAIT_MS for it. */
#include "api/fleet/depths.h"

#include <stdlib.h>

#include "api/gateway.h"
#include "api/queue/lanes.h"
#include "common/ticker.h"

#define WAIT_MS 50

struct waiter {
    struct waiter *next;
    void (*then)(void *ctx);
    void *ctx;
};

struct depths {
    struct gateway *gw;
    int64_t         ready[WORK_QUEUES_MAX];       /* < 0: the broker did not say */
    int64_t         last_ready[WORK_QUEUES_MAX];  /* of its last answer, also a late one */
    bool            has_bundles[WORK_QUEUES_MAX]; /* among the ready messages */
    struct waiter  *waiters;
    struct ticker   ticker;
};

static void call_waiters(struct depths *d)
{
    struct waiter *each = d->waiters, *next;

    d->waiters = NULL;
    ticker_cancel(&d->ticker);
    for (; each; each = next) {
        next = each->next;
        each->then(each->ctx);
        free(each);
    }
}

static void on_no_answer(void *ctx)
{
    struct depths *d = ctx;

    for (int i = 0; i < d->gw->work_queue_count; i++)
        d->ready[i] = -1;
    call_waiters(d);
}

void depths_start(struct gateway *gw)
{
    struct depths *d = gw->depths = xcalloc(1, sizeof *d);

    d->gw = gw;
    ticker_init(&d->ticker, gw->loop, d);
    for (int i = 0; i < d->gw->work_queue_count; i++)
        d->ready[i] = -1;
}

void depths_stop(struct gateway *gw)
{
    struct depths *d = gw->depths;

    call_waiters(d);
    ticker_close(&d->ticker);
}

void depths_arrived(struct depths *d, const int64_t *ready)
{
    for (int i = 0; i < d->gw->work_queue_count; i++) {
        int64_t bundles = lanes_sum_bundles(d->gw, ready, i), single = lanes_sum(d->gw, ready, i);

        d->has_bundles[i] = bundles > 0;
        d->ready[i] = bundles < 0 || single < 0 ? -1 : single + bundles;
        d->last_ready[i] = d->ready[i] < 0 ? d->last_ready[i] : d->ready[i];
    }
    call_waiters(d);
}

void depths_then(struct depths *d, void (*then)(void *ctx), void *ctx)
{
    d->waiters = xmemdup(&(struct waiter){d->waiters, then, ctx}, sizeof(struct waiter));
    if (!broker_publisher_is_up(d->gw->broker) || d->gw->is_stopping) {
        on_no_answer(d);
        return;
    }
    if (!d->waiters->next)
        ticker_after(&d->ticker, WAIT_MS, on_no_answer);
    broker_ask_depths(d->gw->broker);
}

int64_t depths_messages(const struct depths *d, int queue)
{
    return broker_publisher_is_up(d->gw->broker) ? d->last_ready[queue] : -1;
}

int64_t depths_jobs(const struct depths *d, int queue, int64_t pending)
{
    int64_t ready = queue < 0 ? -1 : d->ready[queue];

    return ready < 0 || (d->has_bundles[queue] && ready < pending) ? pending : ready;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* linger.c - decides when waiting small jobs are published. No clock, no I/O. */
#include "api/queue/linger.h"

#define FEW 8

bool linger_is_due(const struct linger_state *l, size_t waiting, int64_t now_ms)
{
    if (!l->expected)
        return !l->unconfirmed;
    return !l->unanswered && (waiting >= l->expected || now_ms >= l->until_ms);
}

void linger_sent(struct linger_state *l, size_t count)
{
    l->unconfirmed += count;
    l->unanswered += count;
}

void linger_confirmed(struct linger_state *l, size_t count) { l->unconfirmed -= count; }

void linger_answered(struct linger_state *l, size_t count, size_t waiting, int64_t now_ms)
{
    size_t active = l->unanswered + waiting;

    l->expected = active > FEW ? active : 0;
    l->until_ms = now_ms + LINGER_MS;
    l->unanswered -= count;
}

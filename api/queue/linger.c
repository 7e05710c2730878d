/* SPDX-License-Identifier: Apache-2.0 */
/* linger.c - see the header. */
#include "api/queue/linger.h"

#define FEW 8

bool crowd_is_due(const struct crowd *c, size_t waiting, int64_t now_ms)
{
    if (!c->expected)
        return !c->unconfirmed;
    return !c->unanswered && (waiting >= c->expected || now_ms >= c->until_ms);
}

void crowd_left(struct crowd *c, size_t count)
{
    c->unconfirmed += count;
    c->unanswered += count;
}

void crowd_confirmed(struct crowd *c, size_t count) { c->unconfirmed -= count; }

void crowd_answered(struct crowd *c, size_t count, size_t waiting, int64_t now_ms)
{
    size_t here = c->unanswered + waiting;

    c->expected = here > FEW ? here : 0;
    c->until_ms = now_ms + CROWD_MS;
    c->unanswered -= count;
}

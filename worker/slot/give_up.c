/* SPDX-License-Identifier: Apache-2.0 */
/* give_up.c - lists the reasons for which a stopping worker keeps waiting for its servers. */
#include "worker/slot/give_up.h"

#include "worker/slot/attempt.h"
#include "worker/slot/bundle_impl.h"
#include "worker/slot/successor.h"

/* A redelivery counts as a loss. Only the store knows the earlier losses, but each of them has cost an attempt, unless
 * the job was split into tiles. */
static bool has_loss_left(const struct slot *s)
{
    return !s->lease.is_tiled && s->lease.attempt <= s->worker->settings->losses_max;
}

static bool can_drop_slot(const struct slot *s)
{
    if (attempt_is_at_work(s))
        return false;
    if (!s->claimed_ms)
        return true;
    if (s->staging.written && s->order.object_count)
        return false; /* the output may have replaced the input */
    return has_loss_left(s) && !s->delivery->msg->deadline_ms;
}

bool worker_may_give_up(const struct worker *w)
{
    if (store_is_up(w->store) && broker_publisher_is_up(w->broker))
        return false;
    if (successor_has_rescues(w))
        return false; /* their queue was deleted, so nothing would be redelivered */
    for (const struct slot *s = w->slots; s; s = s->next)
        if (!can_drop_slot(s))
            return false;
    for (const struct bundle *b = w->bundles; b; b = b->next)
        if (b->step == BUNDLE_RUN)
            return false;
    return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* outage.c - stops the clocks of attempts while the worker is frozen, or their transfers wait for the fleet.
 *
 * Without the store, a failed attempt would not free its slot any sooner, and its result would be lost.
 */
#include "worker/slot/outage.h"

#include "worker/contact.h"
#include "worker/slot/attempt.h"
#include "worker/slot/checkpoint.h"

/* A worker that is to stop, or to leave when idle, must do so even if its fleet is gone for good. */
static bool waits_for_fleet(const struct worker *w, int64_t now_ms)
{
    int64_t idle_ms = w->settings->leave_idle_s * 1000;

    return !store_is_up(w->store) && !worker_has_deadline(w) && (!idle_ms || now_ms - w->outage.store_up_ms < idle_ms);
}

void outage_tick(struct worker *w, int64_t now_ms)
{
    struct outage *o = &w->outage;
    int64_t        last_ms = o->tick_ms;
    bool           was_frozen = now_ms - last_ms > CONTACT_GAP_MS;

    o->tick_ms = now_ms;
    if (store_is_up(w->store))
        o->store_up_ms = now_ms;
    if (!was_frozen && !waits_for_fleet(w, now_ms))
        return;
    o->excused_ms = now_ms;
    for (struct slot *s = w->slots; s; s = s->next) {
        int64_t lost_ms = now_ms - (s->claimed_ms > last_ms ? s->claimed_ms : last_ms);

        if (!attempt_is_at_work(s))
            continue;
        if ((was_frozen || s->step != STEP_RUN) && s->limit_ms != INT64_MAX)
            s->limit_ms += lost_ms;
        checkpoints_on_outage(s, lost_ms);
    }
}

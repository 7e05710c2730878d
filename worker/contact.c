/* SPDX-License-Identifier: Apache-2.0 */
/* contact.c - finds breaks of the contact: lost connections, and gaps between heartbeats.
 *
 * Gaps are measured by the store's clock, which also ends the leases. A worker that is suspended together with its
 * servers loses no connection, and its monotonic clock shows no gap.
 */
#include "worker/contact.h"

/* The next heartbeat begins a new contact. */
static void end_contact(struct store_contact *c) { *c = (struct store_contact){.was_broken = true}; }

void contact_on_beat(struct worker *w, int64_t store_ms)
{
    struct store_contact *c = &w->contact;

    if (c->since_ms && (store_ms > c->due_ms || store_ms < c->since_ms)) /* the latter: the clock was set back */
        end_contact(c);
    if (!c->since_ms) {
        c->since_ms = store_ms;
        c->is_local = store_is_local(w->store);
    }
    c->due_ms = store_ms + CONTACT_GAP_MS;
}

void contact_on_store_lost(struct worker *w) { end_contact(&w->contact); }

/* Heartbeats go on without the broker, so its break is noted at its end. */
void contact_on_broker_up(struct worker *w)
{
    if (w->has_met_broker)
        end_contact(&w->contact);
    w->has_met_broker = true;
}

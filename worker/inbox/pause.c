/* SPDX-License-Identifier: Apache-2.0 */
/* pause.c - kinds that somebody has paused. Their messages stay in the queue: no channel consumes it.
 *
 * A worker hears of it with the answer to its beat, or when a claim is refused for that reason.
 */
#include "worker/inbox/pause.h"

#include <string.h>

#include "worker/inbox/consume.h"
#include "worker/inbox/prefetch.h"

/* What a channel holds of the kind goes on; it gets nothing more. Its slot stays ready: it waits for the resume. */
static void leave_queue(struct worker *w, int kind)
{
    for (struct channel *c = w->channels; c < w->channels + w->slot_count; c++) {
        if (c->kind != kind || (c->state != CHANNEL_STARTING && c->state != CHANNEL_CONSUMING))
            continue;
        c->state = CHANNEL_STOPPING;
        broker_unconsume(w->broker, c->number);
    }
}

void consumers_pause(struct worker *w, int kind, bool is_paused)
{
    if (w->is_paused[kind] == is_paused)
        return;
    w->is_paused[kind] = is_paused;
    if (is_paused)
        leave_queue(w, kind);
    prefetch_pause(w, kind, is_paused);
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        consumers_slot(s);
    if (!is_paused && broker_consumer_is_up(w->broker))
        consumers_on_up(w, true); /* idle consumers of other kinds look where work waits */
}

void consumers_heard_paused(struct worker *w, const char *names)
{
    for (int i = 0; i < w->kind_count; i++) {
        size_t      len = strlen(w->kind_names[i]);
        const char *at = names;
        bool        is_named = false;

        for (; *at && !is_named; at += strcspn(at, " "), at += strspn(at, " "))
            is_named = strcspn(at, " ") == len && memcmp(at, w->kind_names[i], len) == 0;
        consumers_pause(w, i, is_named);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* prefetch.c - consumers beside those of the slots: each holds at most one message, until a slot is free for it.
 *
 * A slot has a channel of its own (consume.c), and waits for a round of the broker between two messages. Where jobs are
 * short that is most of the time. So hands have the next one ready:
 *
 *   bundles       of each kind that has any, at all times
 *   single jobs   of the kind that had a short one last
 *
 * What came to the channel of a slot that is busy with something else waits in the same way. What cannot begin within
 * HOLD_MS goes back, and where all slots run something longer the hands shut until one is free. So no job waits behind
 * a long one while another worker idles.
 */
#include "worker/inbox/prefetch.h"

#include <stdlib.h>

#include "common/clock.h"
#include "common/job/bundle.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/slot/bundle.h"
#include "worker/slot/slot.h"
#include "worker/slot/successor.h"

#define HOLD_MS 20
#define REST_MS 1000 /* between two tries of a kind that has no executor now */
#define MOVE_MS 100  /* without a message for so long, a hand for single jobs may go to another kind */
#define SPARE 1      /* hands for bundles of a kind beyond one for each slot: while others settle, they have the next */
#define SINGLES 10   /* the same for single jobs: the broker writes the acks that come together with one sync */

static void on_held_long(uv_timer_t *timer);

void hands_open(struct worker *w)
{
    int each = w->slot_count + SPARE, bundled = 0;

    for (int i = 0; i < w->kind_count; i++)
        bundled += w->kinds[i]->work_us != NULL;
    w->hand_count = w->is_once ? 0 : bundled * each + w->slot_count + SINGLES;
    w->hands = xcalloc((size_t)w->hand_count + 1, sizeof *w->hands);
    for (int i = 0, hand = 0; i < w->kind_count && w->hand_count; i++)
        for (int k = 0; w->kinds[i]->work_us && k < each; k++)
            w->hands[hand++] = (struct hand){.kind = i, .number = k};
    for (int i = bundled * each; i < w->hand_count; i++)
        w->hands[i].is_single = true;
    uv_timer_init(w->loop, &w->hold_timer);
    w->hold_timer.data = w;
}

static int channel_of(const struct worker *w, const struct hand *h) { return w->slot_count + (int)(h - w->hands); }

/* ---- reaching out, and giving back ------------------------------------------------------ */

/* Slots that can take a bundle soon. */
static int count_open(const struct worker *w)
{
    int count = 0;

    for (const struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        count += s->step == STEP_FREE || s->step == STEP_BUNDLE;
    return count;
}

static void reach_out(struct worker *w, struct hand *h)
{
    bool is_wanted = h->is_single ? h->is_wanted : h->number < count_open(w) + SPARE;

    if (h->state != CHANNEL_IDLE || !is_wanted || w->is_prefetch_suspended || w->phase != PHASE_SERVING ||
        w->is_paused[h->kind] || lanes_in_use(w, h->kind) || mono_ms() < h->rest_ms)
        return;
    h->state = CHANNEL_STARTING;
    broker_consume(w->broker, channel_of(w, h), h->is_single ? h->kind : w->bundle_queues[h->kind]);
}

static void withdraw(struct worker *w, struct hand *h)
{
    if (h->state != CHANNEL_STARTING && h->state != CHANNEL_CONSUMING)
        return;
    h->state = CHANNEL_STOPPING;
    broker_unconsume(w->broker, channel_of(w, h));
}

/* The consumer goes first: or the message would come here again. */
static void give_back(struct worker *w, struct hand *h)
{
    withdraw(w, h);
    if (h->held) {
        worker_touch(w, h->kind);
        broker_nack(w->broker, h->held, true);
    }
    delivery_free(h->held);
    h->held = NULL;
    h->is_wanted = false;
}

void prefetch_suspend(struct worker *w)
{
    w->is_prefetch_suspended = true;
    uv_timer_stop(&w->hold_timer);
    for (int i = 0; i < w->hand_count; i++)
        give_back(w, &w->hands[i]);
    for (int i = 0; i < w->slot_count; i++)
        consumers_put_back(&w->slots[i]);
}

void prefetch_tick(struct worker *w)
{
    for (struct hand *h = w->hands; h < w->hands + w->hand_count; h++)
        reach_out(w, h);
}

void prefetch_pause(struct worker *w, int kind, bool is_paused)
{
    for (struct hand *h = w->hands; h < w->hands + w->hand_count; h++)
        if (h->kind == kind && is_paused)
            give_back(w, h);
    prefetch_tick(w);
}

void hands_abandon(struct worker *w, int queue)
{
    for (struct hand *h = w->hands; h < w->hands + w->hand_count; h++)
        if (queue == (h->is_single ? h->kind : w->bundle_queues[h->kind]))
            withdraw(w, h);
}

/* Hands for single jobs move to where short ones are. One that has just had a message stays. Each short job calls one
 * hand only: so a long job sends no more messages back than short ones have left the queue since the last. */
void prefetch_on_job_end(struct worker *w, int kind, int64_t run_ms)
{
    int64_t now_ms = mono_ms();

    for (struct hand *h = w->hands; h < w->hands + w->hand_count && run_ms < HOLD_MS; h++) {
        if (!h->is_single || (h->is_wanted && (h->kind == kind || now_ms - h->held_ms < MOVE_MS)))
            continue;
        give_back(w, h);
        h->kind = kind;
        h->is_wanted = true;
        reach_out(w, h);
        return;
    }
}

/* ---- dealing -------------------------------------------------------------------------------- */

/* A free slot with an executor for this kind. Where one is yet to start, the message waits for it: *may_wait. */
static struct slot *find_slot(struct worker *w, int kind, bool *may_wait)
{
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        struct child *c = slot_child(s, kind);

        if (s->step != STEP_FREE)
            continue;
        if (c->state == CHILD_READY)
            return s;
        *may_wait = *may_wait || (!child_is_held_back(c, mono_ms()) && child_start(c, mono_ms()));
    }
    return NULL;
}

/* The next hand after `after` by the time since when it holds something; NULL: the first of all. */
static struct hand *next_held(struct worker *w, const struct hand *after)
{
    struct hand *next = NULL;

    for (struct hand *h = w->hands; h < w->hands + w->hand_count; h++)
        if (h->held && (!after || h->held_ms > after->held_ms || (h->held_ms == after->held_ms && h > after)) &&
            (!next || h->held_ms < next->held_ms))
            next = h;
    return next;
}

/* What came to the channels of slots goes first: they have the kinds whose turn it is. */
static void deal_waiting(struct worker *w)
{
    bool may_wait = false;

    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        struct delivery *taken = s->waiting;
        struct slot     *idle = taken ? find_slot(w, lanes_kind(w, taken), &may_wait) : NULL;

        if (!idle)
            continue;
        s->waiting = NULL;
        if (lanes_is_bundle(w, taken))
            bundle_run(idle, lanes_kind(w, taken), taken);
        else
            slot_deliver(idle, taken);
    }
}

static bool is_any_held(struct worker *w)
{
    bool is_any = next_held(w, NULL) != NULL;

    for (int i = 0; i < w->slot_count; i++)
        is_any = is_any || w->slots[i].waiting;
    return is_any;
}

void hands_deal(struct worker *w)
{
    bool         may_wait = false;
    struct hand *h = NULL;

    if (w->phase == PHASE_SERVING)
        deal_waiting(w);
    while (w->phase == PHASE_SERVING && (h = next_held(w, h))) {
        struct slot     *s = find_slot(w, h->kind, &may_wait);
        struct delivery *taken = h->held;

        if (!s)
            continue;
        h->held = NULL;
        if (h->is_single)
            slot_deliver(s, taken);
        else
            bundle_run(s, h->kind, taken);
    }
    if (is_any_held(w) && !uv_is_active((uv_handle_t *)&w->hold_timer))
        uv_timer_start(&w->hold_timer, on_held_long, HOLD_MS, 0);
}

void prefetch_resume(struct worker *w)
{
    if (w->phase != PHASE_SERVING)
        return;
    w->is_prefetch_suspended = false;
    prefetch_tick(w);
    hands_deal(w);
}

/* ---- what waits for too long ------------------------------------------------------------------ */

/* A slot is free: this waits for an executor. Where none starts it goes back. h, or s: who has it. */
static void put_off(struct worker *w, struct hand *h, struct slot *s, int kind)
{
    bool may_wait = false;

    if (find_slot(w, kind, &may_wait) || may_wait)
        return;
    if (h) {
        give_back(w, h);
        h->rest_ms = mono_ms() + REST_MS;
    } else {
        consumers_put_back(s);
    }
}

static void on_held_long(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    int64_t        before_ms = mono_ms() - HOLD_MS;
    bool           is_late = false, has_free = false;

    hands_deal(w);
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        has_free = has_free || s->step == STEP_FREE;
        is_late = is_late || (s->waiting && s->waiting_ms <= before_ms);
    }
    for (struct hand *h = w->hands; h < w->hands + w->hand_count; h++)
        is_late = is_late || (h->held && h->held_ms <= before_ms);
    if (is_late && !has_free) {
        prefetch_suspend(w);
        return;
    }
    for (struct slot *s = w->slots; s < w->slots + w->slot_count && is_late; s++)
        if (s->waiting && s->waiting_ms <= before_ms)
            put_off(w, NULL, s, lanes_kind(w, s->waiting));
    for (struct hand *h = w->hands; h < w->hands + w->hand_count && is_late; h++)
        if (h->held && h->held_ms <= before_ms)
            put_off(w, h, NULL, h->kind);
    if (is_any_held(w))
        uv_timer_start(timer, on_held_long, HOLD_MS, 0);
}

/* ---- what the broker says ------------------------------------------------------------ */

void hands_on_ready(struct worker *w, int hand)
{
    w->hands[hand].state = CHANNEL_IDLE;
    reach_out(w, &w->hands[hand]);
}

void hands_on_lost(struct worker *w, int hand)
{
    struct hand *h = &w->hands[hand];

    h->state = CHANNEL_AWAY;
    delivery_free(h->held);
    h->held = NULL;
    bundles_channel_lost(w, channel_of(w, h));
    for (int i = 0; i < w->slot_count; i++)
        slot_channel_lost(&w->slots[i], channel_of(w, h));
}

void hands_on_confirmed(struct worker *w, int hand)
{
    if (w->hands[hand].state == CHANNEL_STARTING)
        w->hands[hand].state = CHANNEL_CONSUMING;
}

/* by_broker: the queue is gone, and with it what we have of it. Jobs that have no claim are computed as ever. */
void hands_on_idle(struct worker *w, int hand, bool by_broker)
{
    struct hand *h = &w->hands[hand];

    if (by_broker) {
        log_event(EVENT_QUEUE_GONE,
                  LOG_TEXT("kind", w->queue_names[h->is_single ? h->kind : w->bundle_queues[h->kind]]),
                  LOG_INT("channel", channel_of(w, h)));
        for (int i = 0; i < w->slot_count; i++)
            slot_queue_gone(&w->slots[i], channel_of(w, h));
        if (h->held && h->is_single) {
            successor_rescue(w, h->held->msg, h->held->msg->epoch, 0);
            delivery_free(h->held);
            h->held = NULL;
        }
    }
    h->state = CHANNEL_IDLE;
    reach_out(w, h);
}

void hands_on_delivery(struct worker *w, int hand, struct delivery *taken)
{
    struct hand *h = &w->hands[hand];

    worker_touch(w, h->kind);
    if (w->phase != PHASE_SERVING || h->state == CHANNEL_STOPPING || h->held) {
        broker_nack(w->broker, taken, true);
        delivery_free(taken);
        return;
    }
    h->held = taken;
    h->held_ms = mono_ms();
    hands_deal(w);
}

int hands_consuming(const struct worker *w, int kind)
{
    int count = 0;

    for (int i = 0; i < w->hand_count; i++)
        count += w->hands[i].kind == kind && w->hands[i].state == CHANNEL_CONSUMING;
    return count;
}

/* A bundle is not read before its turn: it counts as a full one. */
int hands_count_held(const struct worker *w, int kind)
{
    int count = 0;

    for (const struct hand *h = w->hands; h < w->hands + w->hand_count; h++)
        if (h->kind == kind && h->held)
            count += h->is_single ? 1 : BUNDLE_JOBS_MAX;
    for (const struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s->waiting && lanes_kind(w, s->waiting) == kind)
            count += lanes_is_bundle(w, s->waiting) ? BUNDLE_JOBS_MAX : 1;
    return count;
}

void hands_free(struct worker *w)
{
    for (int i = 0; i < w->hand_count; i++)
        delivery_free(w->hands[i].held);
    free(w->hands);
}

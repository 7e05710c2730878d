/* SPDX-License-Identifier: Apache-2.0 */
/* multislot.c - jobs that take several slots: their options cores and memory say how many (common/job/job_options.def).
 *
 * The slot that has the message waits in AWAIT until others are lent to it: those that are free, then each one that
 * becomes free, so that small jobs do not keep a large one from running. Only then it claims the job. One job gathers
 * at a time; two would wait for each other.
 *
 * Another worker may have as many slots free all the while. So the message goes back now and then, to the head of its
 * queue, where whoever is idle takes it; and later each time, as each time costs a delivery, and as jobs that run here
 * for long have to end some time. A worker that has too few slots at all passes the message on by a delay queue,
 * and so does one that serves another owner alone (programs.h).
 */
#include "worker/slot/multislot.h"

#include <string.h>

#include "common/clock.h"
#include "worker/slot/attempt.h"
#include "worker/slot/slot.h"

#define OFFER_MS 5000   /* and as long as the job is old */
#define LOOK_MS 3000    /* between two looks whether the job has ended: nobody tells of a cancel before the claim */
#define PASS_ON_MS 1000 /* a copy comes back to the queue behind so long */

static int slots_of(const struct worker *w, const struct msg *m)
{
    const char *cores = m->options[JOB_OPTION_cores], *memory = m->options[JOB_OPTION_memory];
    int64_t     count = cores || memory ? job_options_slots(cores, memory, w->settings->memory_max) : 1;

    return count > w->slot_count ? w->slot_count + 1 : (int)count;
}

static int count_held(const struct slot *s)
{
    const struct worker *w = s->worker;
    int                  count = 1;

    for (const struct slot *other = w->slots; other < w->slots + w->slot_count; other++)
        count += other->step == STEP_RESERVED && other->reserved_by == s;
    return count;
}

/* Lends those to s that nobody uses, `missing` of them. Returns how many are still missing. */
static int take_free(struct slot *s, int missing)
{
    struct worker *w = s->worker;

    for (struct slot *other = w->slots; other < w->slots + w->slot_count && missing > 0; other++) {
        if (other == s || !(other->step == STEP_FREE || (other->step == STEP_RESERVED && !other->reserved_by)))
            continue;
        other->reserved_by = s;
        if (other->step == STEP_FREE)
            slot_go(other, STEP_RESERVED);
        missing--;
    }
    return missing;
}

/* Whether this worker can ever run the job, which takes so many slots. Logs why not. */
static bool fits_here(struct slot *s, int count)
{
    const struct worker *w = s->worker;
    const struct msg    *m = s->delivery->msg;
    const char          *sender = m->options[JOB_OPTION_sender], *kind = attempt_kind(s)->name;

    if (w->programs.sandbox == SANDBOX_NONE && attempt_kind(s) == kinds[KIND_ID_run] &&
        (!sender || strcmp(sender, w->programs.sender) != 0)) {
        log_event(EVENT_JOB_OF_OTHER_OWNER, LOG_JOB(m->id, kind, 0), LOG_TEXT("worker", w->id),
                  LOG_TEXT("sender", sender));
        return false;
    }
    if (count > w->slot_count)
        log_event(EVENT_JOB_TOO_LARGE_HERE, LOG_JOB(m->id, kind, 0), LOG_TEXT("worker", w->id),
                  LOG_INT("slots", w->slot_count));
    return count <= w->slot_count;
}

/* The claim of a job that has ended does what is left to do. */
static void on_looked(void *ctx, const struct store_reply *reply)
{
    struct slot   *s = ctx;
    struct worker *w = s->worker;

    if (w->phase == PHASE_ENDED || w->reserver != s || reply->answer != STORE_OK ||
        !job_state_is_terminal(reply->record->state) || strcmp(reply->record->id, s->delivery->msg->id) != 0)
        return;
    w->reserver = NULL;
    slot_go(s, STEP_CLAIM);
}

enum step multislot_reserve(struct slot *s)
{
    struct worker *w = s->worker;
    int            count = slots_of(w, s->delivery->msg), missing;
    int64_t        now_ms, age_ms;
    bool           has_begun = w->reserver == s;

    if (!attempt_kind(s)->runs_programs)
        return STEP_CLAIM;
    if (!fits_here(s, count))
        return slot_defer(s, PASS_ON_MS);
    if (count == 1)
        return STEP_CLAIM;
    missing = count - count_held(s);
    if (missing > 0 && w->reserver && !has_begun)
        return STEP_RETURN;
    w->reserver = NULL; /* while it takes them itself */
    if (take_free(s, missing) <= 0)
        return STEP_CLAIM;
    now_ms = mono_ms();
    if (has_begun && now_ms >= s->requeue_ms)
        return STEP_RETURN;
    if (!has_begun) {
        age_ms = wall_ms() - s->delivery->msg->created_ms;
        s->requeue_ms = now_ms + OFFER_MS + (age_ms > 0 ? age_ms : 0);
    }
    w->reserver = s;
    s->again_ms = now_ms + LOOK_MS < s->requeue_ms ? now_ms + LOOK_MS : s->requeue_ms;
    if (has_begun)
        store_get(w->store, s->delivery->msg->id, false, on_looked, s);
    return STEP_AWAIT;
}

bool multislot_offer(struct slot *s)
{
    s->reserved_by = s->worker->phase == PHASE_SERVING ? s->worker->reserver : NULL;
    return s->reserved_by != NULL;
}

void multislot_on_reserved(struct worker *w)
{
    struct slot *s = w->reserver;

    if (s && count_held(s) >= slots_of(w, s->delivery->msg))
        slot_go(s, STEP_AWAIT);
}

void multislot_release(struct slot *s)
{
    struct worker *w = s->worker;

    if (w->reserver == s)
        w->reserver = NULL;
    for (struct slot *other = w->slots; other < w->slots + w->slot_count; other++)
        if (other->step == STEP_RESERVED && other->reserved_by == s) {
            other->reserved_by = NULL;
            w->needs_dispatch = true;
        }
}

/* Not at once: s is in the middle of a step, and may get the next message by what a free slot does. */
void multislot_free_released(struct worker *w)
{
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s->step == STEP_RESERVED && !s->reserved_by)
            slot_go(s, STEP_FREE);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* multislot.c - reserves slots before the claim.
 *
 * The slot with the message waits in AWAIT. It reserves the free slots, then each one that becomes free, so small jobs
 * cannot starve a large one. Only one job reserves at a time, because two would deadlock.
 *
 * The job is passed on as soon as the store knows a worker with enough free slots (fit.c). A busy worker may also get
 * them sooner than this one, so the message is requeued now and then. That interval grows with the job's age, because
 * the job must be able to outwait long jobs here.
 *
 * A job whose next loss would fail it reserves all slots, so that no other job can cause that loss.
 *
 * A worker that can never run the job claims with CLAIM_CANNOT_RUN. It then passes the message on, or acks it if the
 * job has ended.
 */
#include "worker/slot/multislot.h"

#include <string.h>

#include "common/clock.h"
#include "worker/slot/attempt.h"
#include "worker/slot/fit.h"
#include "worker/slot/in_place.h"
#include "worker/slot/kept.h"
#include "worker/slot/slot.h"

#define REQUEUE_MS 5000 /* plus the job's age */
#define POLL_MS 3000    /* for a free worker, and for a cancel, which nothing reports before the claim */

static int slots_needed(const struct slot *s)
{
    const struct worker *w = s->worker;
    const struct msg    *m = s->delivery->msg;
    const char          *cores = m->options[JOB_OPTION_cores], *memory = m->options[JOB_OPTION_memory];
    int64_t              count = cores || memory ? job_options_slots(cores, memory, w->slot_bytes) : 1;

    if (count > w->slot_count)
        return w->slot_count + 1;
    return s->is_alone ? w->slot_count : (int)count;
}

static int count_reserved(const struct slot *s)
{
    const struct worker *w = s->worker;
    int                  count = 1;

    for (const struct slot *other = w->slots; other < w->slots + w->slot_count; other++)
        count += other->step == STEP_RESERVED && other->reserved_by == s;
    return count;
}

/* Reserves up to `missing` unused slots for s. Returns how many are still missing. A reserved slot ends its kept
 * process, so such slots are taken only with is_any. */
static int reserve_free(struct slot *s, int missing, bool is_any)
{
    struct worker *w = s->worker;

    for (struct slot *other = w->slots; other < w->slots + w->slot_count && missing > 0; other++) {
        if (other == s || !(other->step == STEP_FREE || (other->step == STEP_RESERVED && !other->reserved_by)))
            continue;
        if (!is_any && kept_fit(other, s->delivery->msg) != KEPT_NONE)
            continue;
        other->reserved_by = s;
        if (other->step == STEP_FREE)
            slot_go(other, STEP_RESERVED);
        missing--;
    }
    return missing;
}

/* Logs why this worker cannot run the job: too few slots, or no sandbox and another sender's program. */
static bool fits_here(struct slot *s, int count)
{
    const struct worker *w = s->worker;
    const struct msg    *m = s->delivery->msg;
    const char          *sender = m->options[JOB_OPTION_sender], *kind = attempt_kind(s)->name;

    if (msg_is_in_place(m) && !in_place_is_allowed(w, m))
        return false;
    if (w->programs.sandbox == SANDBOX_NONE && attempt_kind(s) == kinds[KIND_ID_run] && !msg_is_in_place(m) &&
        (!sender || !*sender || strcmp(sender, w->programs.sender) != 0)) {
        log_event(EVENT_JOB_OF_OTHER_OWNER, LOG_JOB(m->id, kind, 0), LOG_TEXT("worker", w->id),
                  LOG_TEXT("sender", sender));
        return false;
    }
    if (count > w->slot_count)
        log_event(EVENT_JOB_TOO_LARGE_HERE, LOG_JOB(m->id, kind, 0), LOG_TEXT("worker", w->id),
                  LOG_INT("slots", w->slot_count));
    return count <= w->slot_count;
}

/* If the job has ended, the claim finds that out too, and leads to the ack. */
static void on_polled(void *ctx, const struct store_reply *reply)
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
    int            count = slots_needed(s), missing;
    int64_t        now_ms, age_ms;
    bool           has_begun = w->reserver == s, runs_programs = attempt_kind(s)->runs_programs;

    if (!runs_programs && !s->is_alone)
        return STEP_CLAIM;
    s->claim_mode = fits_here(s, count) ? CLAIM_UNLESS_PASSED : CLAIM_CANNOT_RUN;
    if (s->claim_mode == CLAIM_CANNOT_RUN || count == 1)
        return STEP_CLAIM;
    missing = count - count_reserved(s);
    if (missing > 0 && w->reserver && !has_begun)
        return STEP_RETURN;
    w->reserver = NULL; /* or reserve_free would re-enter this step */
    if (reserve_free(s, reserve_free(s, missing, false), true) <= 0)
        return STEP_CLAIM;
    if (runs_programs && !s->fit.may_try) /* waiting is useless on a worker that will pass the job on */
        return fit_before_claim(s, STEP_AWAIT);
    now_ms = mono_ms();
    if (has_begun && now_ms >= s->requeue_ms)
        return STEP_RETURN;
    if (!has_begun) {
        age_ms = wall_ms() - s->delivery->msg->created_ms;
        s->requeue_ms = now_ms + REQUEUE_MS + (age_ms > 0 ? age_ms : 0);
    }
    w->reserver = s;
    s->again_ms = now_ms + POLL_MS < s->requeue_ms ? now_ms + POLL_MS : s->requeue_ms;
    if (has_begun)
        store_get(w->store, s->delivery->msg->id, false, on_polled, s);
    if (has_begun && runs_programs)
        fit_poll(s);
    return STEP_AWAIT;
}

enum step multislot_run_alone(struct slot *s)
{
    log_event(EVENT_JOB_RUNS_ALONE, LOG_JOB(s->delivery->msg->id, attempt_kind(s)->name, 0),
              LOG_TEXT("worker", s->worker->id));
    s->is_alone = true;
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

    if (s && count_reserved(s) >= slots_needed(s))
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

void multislot_free_released(struct worker *w)
{
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s->step == STEP_RESERVED && !s->reserved_by)
            slot_go(s, STEP_FREE);
}

int multislot_count_waiting(const struct worker *w) { return w->reserver ? count_reserved(w->reserver) : 0; }

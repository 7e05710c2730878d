/* SPDX-License-Identifier: Apache-2.0 */
/* kept.c - an idle process holds on to as many slots as its last job had, until other work needs them. */
#include "worker/slot/kept.h"

#include <string.h>

#include "common/clock.h"

static struct child *keeper_of(struct slot *s) { return &s->children[PROGRAM_command]; }

bool kept_is_idle(struct slot *s) { return s->step == STEP_FREE && keeper_of(s)->keeping == KEEPING_PROCESS; }

enum kept_fit kept_fit(const struct slot *s, const struct msg *m)
{
    const struct child *c = &s->children[PROGRAM_command];
    const char         *sender = m->options[JOB_OPTION_sender], *token = m->options[JOB_OPTION_process];

    if (c->keeping != KEEPING_PROCESS)
        return KEPT_NONE;
    return token && strcmp(token, c->process.token) == 0 && strcmp(sender ? sender : "", c->process.sender) == 0
               ? KEPT_SAME
               : KEPT_OTHER;
}

/* Of two processes that may serve a job, the one used last is more likely to have imported what it needs. */
static bool fits_better(const struct slot *a, const struct slot *b, const struct msg *m)
{
    enum kept_fit fit_a = kept_fit(a, m), fit_b = kept_fit(b, m);

    return fit_a == KEPT_SAME && fit_b == KEPT_SAME ? a->kept.begun_ms > b->kept.begun_ms : fit_a > fit_b;
}

struct slot *kept_choose(struct slot *s, const struct delivery *d)
{
    struct worker *w = s->worker;

    if (!d->msg->options[JOB_OPTION_process] && kept_fit(s, d->msg) == KEPT_NONE)
        return s;
    for (struct slot *other = w->slots; other < w->slots + w->slot_count; other++)
        if (other->step == STEP_FREE && fits_better(other, s, d->msg) && !child_is_failing(slot_child(other, d->kind)))
            s = other;
    return s;
}

bool kept_can_spare(struct worker *w, int kind)
{
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s->step == STEP_FREE && !kept_is_idle(s) && slot_child(s, kind) != keeper_of(s) &&
            !child_is_failing(slot_child(s, kind)))
            return true;
    return false;
}

static void end_oversubscribed(struct worker *w)
{
    int64_t used = 0;

    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        used += kept_is_idle(s) ? s->kept.slots : s->step != STEP_FREE;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count && used > w->slot_count; s++)
        if (kept_is_idle(s)) {
            child_release(keeper_of(s));
            used -= s->kept.slots;
        }
}

bool kept_make_room(struct slot *s, const struct child *c)
{
    end_oversubscribed(s->worker);
    if (c == keeper_of(s))
        return true;
    child_release(keeper_of(s));
    return keeper_of(s)->keeping == KEEPING_NOTHING;
}

void kept_begin(struct slot *s)
{
    struct kept *k = &s->kept;
    char *const *options = s->delivery->msg->options;

    if (!s->order.is_kept)
        return;
    k->begun_ms = mono_ms();
    k->slots = job_options_slots(options[JOB_OPTION_cores], options[JOB_OPTION_memory], s->worker->slot_bytes);
}

void kept_tick(struct slot *s)
{
    if (s->worker->phase != PHASE_SERVING)
        child_release(keeper_of(s));
}

bool kept_end_idle(struct worker *w)
{
    bool is_any = false;

    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (kept_is_idle(s)) {
            child_release(keeper_of(s));
            is_any = true;
        }
    return is_any;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* kept.c - an idle process holds on to as many slots as its last job had, until other work needs them. */
#include "worker/slot/kept.h"

#include <string.h>

static struct child *keeper_of(struct slot *s) { return &s->children[PROGRAM_command]; }

static bool is_idle(struct slot *s) { return s->step == STEP_FREE && keeper_of(s)->keeping == KEEPING_PROCESS; }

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

struct slot *kept_choose(struct slot *s, const struct delivery *d)
{
    struct worker *w = s->worker;
    enum kept_fit  best = d->msg->options[JOB_OPTION_process] ? KEPT_SAME : KEPT_NONE;

    for (struct slot *other = w->slots; other < w->slots + w->slot_count && kept_fit(s, d->msg) < best; other++)
        if (other->step == STEP_FREE && kept_fit(other, d->msg) > kept_fit(s, d->msg) &&
            child_is_at_hand(slot_child(other, d->kind)))
            s = other;
    return s;
}

static void end_oversubscribed(struct worker *w)
{
    int64_t used = 0;

    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        used += is_idle(s) ? s->kept_slots : s->step != STEP_FREE;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count && used > w->slot_count; s++)
        if (is_idle(s)) {
            child_release(keeper_of(s));
            used -= s->kept_slots;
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

bool kept_end_idle(struct worker *w)
{
    bool is_any = false;

    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (is_idle(s)) {
            child_release(keeper_of(s));
            is_any = true;
        }
    return is_any;
}

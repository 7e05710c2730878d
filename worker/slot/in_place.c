/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.c - extends the permit with each renewal. It counts from when the call was sent, and the store from when it
 * arrived, so the permit always ends before the store lets another attempt start (in_place.lua). */
#include "worker/slot/in_place.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/job/retry.h"
#include "common/str.h"
#include "common/sys/environment.h"
#include "common/voucher/voucher.h"
#include "worker/slot/attempt.h"
#include "worker/slot/slot.h"

struct lookup { /* of the file that a guard leaves */
    uv_fs_t      request;
    struct slot *slot;
    char         attempt[ATTEMPT_NAME_BYTES];
};

enum err in_place_open(struct worker *w, struct fault *why)
{
    if (!w->settings->in_place)
        return ERR_OK;
    if (!w->lists[LIST_OF_ENVIRONMENTS])
        return fault_set(why, ERR_CONFIG, "MILLRACE_IN_PLACE needs the kind run, and so MILLRACE_ENVIRONMENTS_FILE");
    w->voucher_root = voucher_root();
    if (!w->voucher_root)
        return fault_set(why, ERR_CONFIG, "MILLRACE_IN_PLACE needs an absolute path in " VOUCHER_ROOT_VARIABLE);
    environment_put(&w->command_variables, xprintf(VOUCHER_ROOT_VARIABLE "=%s", w->voucher_root));
    for (char **own = environ; *own; own++)
        if (environment_is_allocation(*own))
            environment_put(&w->command_variables, xstrdup(*own));
    return ERR_OK;
}

void in_place_free(struct worker *w) { free(w->voucher_root); }

bool in_place_is_allowed(const struct worker *w, const struct msg *m)
{
    const char *sender = m->options[JOB_OPTION_sender];

    return w->settings->in_place && sender && !strcmp(sender, w->settings->in_place_owner);
}

/* ---- the permit ---- */

static struct in_place_permit *permit_of(struct slot *s) { return child_permit(slot_child(s, s->delivery->kind)); }

/* The time of a suspended machine counts, unless Redis was suspended with it. */
void in_place_on_claim(struct slot *s)
{
    struct slot_in_place *p = &s->in_place;

    p->has_permit = false;
    if (!msg_is_in_place(s->delivery->msg) || !in_place_is_allowed(s->worker, s->delivery->msg))
        return;
    s->lease.guard_ms = s->worker->settings->in_place_lease_s * 1000 + IN_PLACE_GRACE_MS;
    s->lease.killed = p->killed;
    p->clock = s->worker->contact.is_local ? CLOCK_MONOTONIC : CLOCK_BOOTTIME;
    p->sent_ms = p->confirmed_ms = in_place_now_ms(p->clock);
}

void in_place_on_renew(struct slot *s)
{
    if (s->lease.guard_ms && !s->renewals)
        s->in_place.sent_ms = in_place_now_ms(s->in_place.clock);
}

void in_place_on_renewed(struct slot *s)
{
    s->in_place.confirmed_ms = s->in_place.sent_ms;
    if (s->in_place.has_permit && s->step == STEP_RUN)
        atomic_store(&permit_of(s)->until_ms, s->in_place.confirmed_ms + s->lease.guard_ms);
}

void in_place_permit(struct slot *s)
{
    struct in_place_permit *permit = permit_of(s);

    s->in_place.has_permit = s->lease.guard_ms > 0;
    permit->attempt = 0;
    if (!s->in_place.has_permit)
        return;
    permit->attempt = s->lease.attempt > 0 ? s->lease.attempt : 1;
    permit->clock = s->in_place.clock;
    snprintf(permit->name, sizeof permit->name, "%s-%lld", s->delivery->msg->id, (long long)s->lease.fence);
    atomic_store(&permit->guard, 0);
    atomic_store(&permit->is_revoked, false);
    atomic_store(&permit->until_ms, s->in_place.confirmed_ms + s->lease.guard_ms);
}

/* A process that hangs in the kernel cannot be killed, so the wait ends when the permit would have. */
bool in_place_awaits_guard(struct slot *s)
{
    const struct slot_in_place *p = &s->in_place;
    pid_t                       guard;

    if (!p->has_permit)
        return false;
    atomic_store(&permit_of(s)->is_revoked, true);
    guard = atomic_load(&permit_of(s)->guard);
    if (guard <= 0 || kill(guard, 0) || in_place_now_ms(p->clock) > p->confirmed_ms + s->lease.guard_ms)
        return false;
    s->again_ms = mono_ms(); /* at the next tick */
    return true;
}

/* ---- an earlier attempt ---- */

static void on_looked_up(uv_fs_t *request)
{
    struct lookup *l = request->data;
    struct slot   *s = l->slot;

    s->is_asked = false;
    if (!request->result)
        memcpy(s->in_place.killed, l->attempt, sizeof l->attempt);
    if (s->worker->phase != PHASE_ENDED)
        slot_go(s, request->result ? STEP_COPY : STEP_CLAIM);
    uv_fs_req_cleanup(request);
    free(l);
}

bool in_place_on_held(struct slot *s, const struct store_reply *reply)
{
    static const char start[] = "\"set\":[\"" IN_PLACE_SEAL;
    const char       *seal = s->lease.guard_ms ? strstr(s->delivery->msg->params, start) : NULL;
    char              id[JOB_ID_BYTES], *path;
    struct lookup    *l;

    if (!seal || !seal_read(seal + strlen(start), id) || !reply->awaited || strchr(reply->awaited, '/') ||
        !strcmp(reply->awaited, s->in_place.killed))
        return false;
    l = xcalloc(1, sizeof *l);
    l->request.data = l;
    l->slot = s;
    snprintf(l->attempt, sizeof l->attempt, "%s", reply->awaited);
    path = voucher_end_path(s->worker->voucher_root, id, l->attempt);
    s->rung = retry_rung_within(reply->wait_ms);
    s->lease_epoch = reply->epoch;
    s->is_asked = !uv_fs_access(s->worker->loop, &l->request, path, F_OK, on_looked_up);
    free(path);
    if (!s->is_asked)
        free(l);
    return s->is_asked;
}

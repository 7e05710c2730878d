/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_round.c - passes a bundle's jobs to the executor in rounds, as many as fit into the shared memory. */
#include "worker/slot/bundle_impl.h"

#include <string.h>

#include "common/clock.h"
#include "common/job/bundle.h"
#include "common/store/tally.h"
#include "kinds/batch.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/slot/slot.h"
#include "worker/slot/kept.h"
#include "worker/slot/usage.h"

#define LIMIT_S INT64_C(5) /* for one round of jobs that take milliseconds */

void bundle_leave_slot(struct bundle *b)
{
    struct slot *s = b->slot;

    b->worker->worked_ms = mono_ms();
    b->run_ms = b->worker->worked_ms - b->began_ms;
    lanes_charge(b->worker, b->kind, b->delivery->msg->lane, b->run_ms);
    if (b->count)
        store_tally(b->worker->store, b->jobs[0]->options[JOB_OPTION_sender], USE_SLOT_MS, b->run_ms);
    b->owner = s->owner;
    b->slot_index = s->index;
    b->slot = NULL;
    s->bundle = NULL;
    child_recycle(slot_child(s, b->kind), mono_ms());
    consumers_after(s, false);
    slot_go(s, STEP_FREE);
}

/* The previous job, decoded. Most jobs of a bundle have the same params, and parsing JSON is slow. */
struct decoded_job {
    struct order order;
    const char  *params; /* borrowed from that job; NULL: not reusable */
};

/* Decodes a job into `last`. Returns true if the job is valid and small. */
static bool read_small(const struct bundle *b, struct msg *job, struct decoded_job *last)
{
    struct worker  *w = b->worker;
    struct delivery single = {.msg = job, .kind = b->kind};
    struct order   *o = &last->order;
    struct fault    why;
    bool            is_known = last->params && !*job->parent && !*job->refs && strcmp(last->params, job->params) == 0;
    bool            is_small;
    enum err        e;

    if (is_known)
        e = order_check(w->settings, w->lists, &w->share, w->kinds[b->kind], &single, o, &why);
    else
        e = order_read(w->settings, w->lists, &w->share, w->kinds[b->kind], &single, o, &why);
    is_small = !e && o->result_max <= BUNDLE_RESULT_MAX && !o->is_blob && o->member_count == 1 && !o->job.blob_count &&
               !o->has_output;
    order_free(o);
    last->params = is_small && !o->is_recut ? job->params : NULL;
    return is_small;
}

/* Adds the next job to the round, or to those that continue alone. Returns false if the round is full. */
static bool put_job(struct bundle *b, struct child *c, struct decoded_job *last, uint64_t *in, uint64_t *out)
{
    struct msg *job = b->jobs[b->next_job];
    uint64_t    capacity = c->config->inline_max - *in, bytes = 0, result;
    bool        is_small = read_small(b, job, last);

    result = is_small ? batch_round(sizeof(struct batch_done)) + batch_round(last->order.result_max) : 0;
    is_small = is_small && result <= child_output_max(c);
    if (is_small && *out + result <= child_output_max(c))
        bytes = batch_put((char *)child_input(c) + *in, capacity, &last->order.job.args, job->body, job->body_len);
    if (bytes) {
        b->round[b->round_count++] = job;
        *in += bytes;
        *out += result;
        return true;
    }
    if (is_small && b->round_count)
        return false;
    b->alone[b->alone_count++] = job; /* its own attempt will report any error */
    return true;
}

static void send_round(struct bundle *b)
{
    struct child      *c = slot_child(b->slot, b->kind);
    struct decoded_job last = {0};
    uint64_t           in = 0, out = 0;

    account_begin(b->slot, c, b->jobs[0]);
    while (b->next_job < b->count && put_job(b, c, &last, &in, &out))
        b->next_job++;
    b->limit_ms = mono_ms() + LIMIT_S * 1000;
    if (b->round_count)
        child_run_batch(c, b->worker->kind_ids[b->kind], (uint32_t)b->round_count, in, LIMIT_S);
}

void bundle_round(struct bundle *b)
{
    if (!kept_make_room(b->slot, slot_child(b->slot, b->kind))) {
        b->step = BUNDLE_AWAIT;
        bundle_stall(b); /* bundle_on_released comes sooner, unless the executor of that process dies */
        return;
    }
    b->step = BUNDLE_RUN;
    b->again_ms = 0;
    b->round_count = 0;
    if (slot_child(b->slot, b->kind)->state == CHILD_READY)
        send_round(b);
    else /* the executor has ended meanwhile */
        bundle_skip_rest(b);
    if (b->round_count)
        return;
    bundle_leave_slot(b);
    bundle_finish(b);
}

void bundle_on_released(struct slot *s)
{
    if (s->bundle->step == BUNDLE_AWAIT)
        bundle_round(s->bundle);
}

/* Copies a job's result. Returns false if it has no valid one. */
static bool copy_result(struct bundle *b, struct msg *job, const struct batch_done *part, const char *output,
                        uint64_t capacity)
{
    struct frame_done    done = {.output_len = part->output_len};
    struct result_bounds bounds = {.file_bytes = -1,
                                   .room_max = capacity < BUNDLE_RESULT_MAX ? capacity : BUNDLE_RESULT_MAX};
    struct fault         why;

    memcpy(done.verified, part->verified, sizeof done.verified);
    if (!part->is_done || outcome_of_done(&done, &bounds, &why))
        return false;
    b->results[b->done_count] = (struct store_done){
        .bytes = xmemdup(output, part->output_len), .len = part->output_len, .verified = xstrdup(part->verified)};
    b->done[b->done_count++] = job;
    return true;
}

void bundle_on_done(struct slot *s, const struct frame_done *done)
{
    struct bundle *b = s->bundle;
    const char    *out = child_output(slot_child(s, b->kind));
    uint64_t       at = 0, len = done->output_len, head = batch_round(sizeof(struct batch_done));
    uint64_t       most = child_output_max(slot_child(s, b->kind));

    if (b->step != BUNDLE_RUN || !b->round_count)
        return;
    account_cpu(s);
    if (len > most || done->err)
        len = 0;
    for (size_t i = 0; i < b->round_count; i++) {
        struct batch_done part = {0};

        if (len - at >= head)
            memcpy(&part, out + at, sizeof part);
        if (part.bytes < head || part.bytes > len - at ||
            !copy_result(b, b->round[i], &part, out + at + head, part.bytes - head))
            b->alone[b->alone_count++] = b->round[i];
        at = part.bytes < head || part.bytes > len - at ? len : at + part.bytes;
    }
    bundle_round(b);
}

/* Any job of the round may have ended the executor, so they all continue alone, and so do the later ones. */
void bundle_on_ended(struct slot *s, const struct child *c)
{
    struct bundle *b = s->bundle;

    if (b->step != BUNDLE_RUN || slot_child(s, b->kind) != c)
        return;
    for (size_t i = 0; i < b->round_count; i++)
        b->alone[b->alone_count++] = b->round[i];
    bundle_round(b);
}

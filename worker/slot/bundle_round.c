/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_round.c - the executor of a slot computes the jobs of a bundle, as many at once as its memory has room for. */
#include "worker/slot/bundle_impl.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/job/bundle.h"
#include "kinds/batch.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/slot/slot.h"
#include "worker/slot/usage.h"

#define LIMIT_S INT64_C(5) /* for one round of jobs that take milliseconds */

void bundle_leave_slot(struct bundle *b)
{
    struct slot *s = b->slot;

    b->run_ms = mono_ms() - b->began_ms;
    lanes_charge(b->worker, b->kind, b->delivery->msg->lane, b->run_ms);
    b->owner = s->owner;
    b->slot_index = s->index;
    b->slot = NULL;
    s->bundle = NULL;
    child_recycle(slot_child(s, b->kind), mono_ms());
    consumers_after(s, false); /* kinds take turns, also with this one */
    slot_go(s, STEP_FREE);
}

/* What the last job of a round asked for. Most have the params of the one before, and JSON is slow to read. */
struct reading {
    struct order order;
    const char  *params; /* borrowed from that job; NULL: it was no small one */
};

/* Whether the job is a small one; then last has its order. */
static bool read_small(const struct bundle *b, struct msg *job, struct reading *last)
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
    is_small = !e && o->result_max <= BUNDLE_RESULT_MAX && !o->is_blob && o->member_count == 1 && !o->job.blob_count;
    order_free(o);
    last->params = is_small && !o->is_recut ? job->params : NULL;
    return is_small;
}

/* Writes one more job for the executor. False: there is no room in this round. */
static bool put_job(struct bundle *b, struct child *c, struct reading *last, uint64_t *in, uint64_t *out)
{
    struct msg *job = b->jobs[b->next_job];
    uint64_t    room = c->config->inline_max - *in, bytes = 0, result;
    bool        is_small = read_small(b, job, last);

    result = is_small ? batch_round(sizeof(struct batch_done)) + batch_round(last->order.result_max) : 0;
    is_small = is_small && result <= child_output_max(c);
    if (is_small && *out + result <= child_output_max(c))
        bytes = batch_put((char *)child_input(c) + *in, room, &last->order.job.args, job->body, job->body_len);
    if (bytes) {
        b->round[b->round_count++] = job;
        *in += bytes;
        *out += result;
        return true;
    }
    if (is_small && b->round_count)
        return false;
    b->alone[b->alone_count++] = job; /* its mistake is found, and told, when it is alone */
    return true;
}

static void send_round(struct bundle *b)
{
    struct child  *c = slot_child(b->slot, b->kind);
    struct reading last = {0};
    uint64_t       in = 0, out = 0;

    account_begin(b->slot, c, b->jobs[0]);
    b->round_count = 0;
    while (b->next_job < b->count && put_job(b, c, &last, &in, &out))
        b->next_job++;
    b->limit_ms = mono_ms() + LIMIT_S * 1000;
    if (b->round_count)
        child_run_batch(c, b->worker->kind_ids[b->kind], (uint32_t)b->round_count, in, LIMIT_S);
}

void bundle_round(struct bundle *b)
{
    b->step = BUNDLE_RUN;
    b->again_ms = 0;
    if (slot_child(b->slot, b->kind)->state != CHILD_READY) { /* it ended meanwhile */
        while (b->next_job < b->count)
            b->alone[b->alone_count++] = b->jobs[b->next_job++];
        b->round_count = 0;
    } else {
        send_round(b);
    }
    if (b->round_count)
        return;
    bundle_leave_slot(b);
    bundle_finish(b);
}

/* Keeps the result of a job; false: there is none that makes sense. */
static bool keep_result(struct bundle *b, struct msg *job, const struct batch_done *part, const char *output,
                        uint64_t room)
{
    struct frame_done    done = {.output_len = part->output_len};
    struct result_bounds bounds = {.file_bytes = -1, .room_max = room < BUNDLE_RESULT_MAX ? room : BUNDLE_RESULT_MAX};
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
    account_cpu(s, b->jobs[0]);
    if (len > most || done->err)
        len = 0;
    for (size_t i = 0; i < b->round_count; i++) {
        struct batch_done part = {0};

        if (len - at >= head)
            memcpy(&part, out + at, sizeof part);
        if (part.bytes < head || part.bytes > len - at ||
            !keep_result(b, b->round[i], &part, out + at + head, part.bytes - head))
            b->alone[b->alone_count++] = b->round[i];
        at = part.bytes < head || part.bytes > len - at ? len : at + part.bytes;
    }
    bundle_round(b);
}

/* Nobody knows which of them it was: all that this round had go on alone, and so does the rest. */
void bundle_on_ended(struct slot *s, const struct child *c)
{
    struct bundle *b = s->bundle;

    if (b->step != BUNDLE_RUN || slot_child(s, b->kind) != c)
        return;
    for (size_t i = 0; i < b->round_count; i++)
        b->alone[b->alone_count++] = b->round[i];
    bundle_round(b);
}

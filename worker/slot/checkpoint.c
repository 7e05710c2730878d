/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint.c - requests, seals and deletes the blobs with a program's state.
 *
 *   tick -> child_wish -> create a blob -> the executor writes it -> seal -> renew the lease with its name
 *
 * The executor also asks for a blob by itself when the program has ended and the job will continue. A blob's name has
 * the job's id, its number and the fence, so the sweep keeps it while the record exists. The blob that the record names
 * is deleted only after the store has the name of the next one.
 *
 * The files that a completed program leaves take the same way. Their name goes to the store with the job's report.
 */
#include "worker/slot/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "worker/slot/attempt.h"
#include "worker/slot/disks.h"
#include "worker/slot/slot.h"

#define EVERY_MS 5000  /* bounds the work that is lost with a worker */
#define COST_FACTOR 20 /* the interval is at least 20 times the duration of the last checkpoint */
#define NEAR_MS 3000   /* this close to the time limit, or while the worker stops, .. */
#define OFTEN_MS 1000  /* .. the interval is shorter */

/* A job may have the checkpoint of those that it replaces, whose ids begin like its own (replace.lua). */
#define SHARED_ID_BYTES 24

/* A seal in flight. It may outlive its attempt. */
struct seal_call {
    struct slot *slot;
    int64_t      fence, number;
    uint64_t     files_bytes; /* 0: it is a checkpoint */
    char         name[CHECKPOINT_BYTES];
};

static struct blob_store *blobs_of(const struct slot *s) { return s->worker->blobs; }

const char *checkpoints_blob(const struct slot *s)
{
    const char *name = (const char *)s->lease.checkpoint.bytes, *id = s->delivery->msg->id;
    size_t      len = s->delivery->msg->options[JOB_OPTION_replaces] ? SHARED_ID_BYTES : strlen(id);

    if (!attempt_kind(s)->runs_programs || !blobs_of(s) || !s->lease.checkpoint.done ||
        !memchr(name, 0, CHECKPOINT_BYTES) || strncmp(name, id, len) != 0 || !blob_name_is_valid(name))
        return "";
    return name;
}

static void remove_blob(struct slot *s, const char *name)
{
    if (*name)
        blob_discard(blobs_of(s), name);
}

/* ---- when ---- */

void checkpoints_begin(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;

    checkpoints_end(s);
    if (!attempt_kind(s)->runs_programs || !blobs_of(s) || s->order.is_kept || s->lease.guard_ms)
        return;
    *k = (struct checkpoints){.fence = s->lease.fence, .number = s->lease.checkpoint.done, .requested_ms = mono_ms()};
    snprintf(k->stored, sizeof k->stored, "%s", checkpoints_blob(s));
    snprintf(k->sent, sizeof k->sent, "%s", k->stored);
}

void checkpoints_tick(struct slot *s, int64_t now_ms)
{
    struct checkpoints *k = &s->checkpoints;
    bool                is_near = worker_has_deadline(s->worker) || s->limit_ms - now_ms < NEAR_MS;
    int64_t             every_ms = is_near ? OFTEN_MS : EVERY_MS;

    if (every_ms < COST_FACTOR * k->took_ms)
        every_ms = COST_FACTOR * k->took_ms;
    if (!k->fence || s->step != STEP_RUN || k->is_requested || k->sealing || now_ms - k->requested_ms < every_ms)
        return;
    k->is_requested = true;
    k->requested_ms = now_ms;
    child_wish(slot_child(s, s->delivery->kind));
}

/* Or a checkpoint that has waited for a night would put off the next one for a week. */
void checkpoints_on_outage(struct slot *s, int64_t lost_ms)
{
    if (s->checkpoints.is_requested || s->checkpoints.sealing)
        s->checkpoints.requested_ms += lost_ms;
}

/* ---- a new checkpoint ---- */

static void refuse(struct slot *s, const struct fault *why)
{
    log_event(EVENT_STATE_NOT_KEPT, SLOT_JOB(s), LOG_TEXT("reason", why->detail));
    goods_drop(&s->checkpoints.draft);
    child_give_file(slot_child(s, s->delivery->kind), -1);
}

static void on_created(void *ctx, enum err e, const struct fault *why)
{
    struct slot *s = ctx;

    if (s->worker->phase == PHASE_ENDED || s->step != STEP_RUN)
        return;
    if (e)
        refuse(s, why);
    else
        child_give_file(slot_child(s, s->delivery->kind), goods_output(&s->checkpoints.draft));
}

bool checkpoints_create(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;
    struct fault        why;
    char                name[BLOB_NAME_BYTES];

    if (!k->fence)
        return false;
    goods_drop(&k->draft);
    k->number++;
    blob_name_result(name, s->delivery->msg->id, k->number, k->fence);
    if (strlen(name) >= CHECKPOINT_BYTES)
        return false;
    if (disks_blob_hang(s->worker))
        refuse(s, disks_blob_hang(s->worker));
    else if (goods_create(&k->draft, blobs_of(s), name, -1, on_created, s, &why))
        refuse(s, &why);
    return true;
}

void checkpoints_refuse(struct slot *s, const struct fault *why)
{
    if (s->step == STEP_RUN && slot_child(s, s->delivery->kind)->asked == FRAME_ROOM)
        refuse(s, why);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct seal_call   *call = ctx;
    struct slot        *s = call->slot;
    struct checkpoints *k = &s->checkpoints;
    bool                is_current = k->fence == call->fence && attempt_is_at_work(s);

    (void)info;
    if (s->worker->phase == PHASE_ENDED) {
        free(call);
        return;
    }
    if (is_current && k->sealing == call->number)
        k->sealing = 0;
    if (e) {
        log_event(EVENT_STATE_NOT_KEPT, LOG_TEXT("blob", call->name), LOG_TEXT("reason", why->detail));
    } else if (!is_current || call->number < s->lease.checkpoint.done) {
        remove_blob(s, call->name);
    } else if (call->files_bytes) {
        memcpy(k->files, call->name, sizeof k->files);
        k->files_bytes = call->files_bytes;
    } else {
        k->took_ms = mono_ms() - k->requested_ms;
        s->lease.checkpoint.done = call->number;
        memcpy(s->lease.checkpoint.bytes, call->name, sizeof call->name);
        attempt_renew(s, mono_ms());
    }
    free(call);
    if (is_current && s->step == STEP_CONCLUDE && !k->sealing)
        slot_go(s, STEP_CONCLUDE);
}

void checkpoints_on_written(struct slot *s, const struct frame_kept *kept)
{
    struct checkpoints *k = &s->checkpoints;
    struct blob_writer *writer = goods_detach_result(&k->draft);
    struct seal_call   *call;

    k->is_requested = false;
    if (writer && !kept->is_new)
        log_event(
            EVENT_STATE_NOT_KEPT, LOG_TEXT("blob", blob_writer_name(writer)),
            LOG_TEXT("reason", "it could not be written: the disk is full, or the folder too large or not readable"));
    if (!writer || !kept->is_new || !outcome_is_checksum(kept->sum)) {
        blob_abort(writer);
        return;
    }
    call = xcalloc(1, sizeof *call);
    *call = (struct seal_call){.slot = s, .fence = k->fence, .number = k->number};
    call->files_bytes = kept->is_files ? kept->bytes : 0;
    snprintf(call->name, sizeof call->name, "%s", blob_writer_name(writer));
    k->sealing = k->number;
    blob_seal(writer, NULL, kept->sum, NULL, on_sealed, call);
}

bool checkpoints_is_sealing(const struct slot *s) { return s->checkpoints.sealing > 0; }

bool checkpoints_use_directory(const struct slot *s)
{
    return checkpoints_is_sealing(s) || goods_use_directory(&s->checkpoints.draft);
}

bool checkpoints_is_sealed(const struct slot *s)
{
    return s->checkpoints.number > 0 && s->lease.checkpoint.done == s->checkpoints.number;
}

/* ---- old checkpoints ---- */

void checkpoints_on_renew(struct slot *s)
{
    if (s->checkpoints.fence)
        snprintf(s->checkpoints.sent, sizeof s->checkpoints.sent, "%s", checkpoints_blob(s));
}

void checkpoints_on_stored(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;

    if (!k->fence || strcmp(k->stored, k->sent) == 0)
        return;
    remove_blob(s, k->stored);
    strcpy(k->stored, k->sent);
}

void checkpoints_delete(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;

    if (!k->fence)
        return;
    remove_blob(s, k->stored);
    if (strcmp(k->stored, checkpoints_blob(s)) != 0)
        remove_blob(s, checkpoints_blob(s));
}

void checkpoints_end(struct slot *s)
{
    goods_drop(&s->checkpoints.draft);
    s->checkpoints = (struct checkpoints){0};
}

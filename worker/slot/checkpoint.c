/* SPDX-License-Identifier: Apache-2.0 */
/* checkpoint.c - the state that a program leaves in a folder, kept for the next attempt.
 *
 *   tick -> child_wish -> room: a blob is begun -> kept: it is sealed -> the checkpoint is its name, the lease is
 * renewed
 *
 * The executor begins at `room` by itself when the program has ended and the job will go on. A blob is called after the
 * job, its number and the fence, so it is needed as long as the job's record is there; the one that the record names
 * goes only when the store has the name of the next one.
 */
#include "worker/slot/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "worker/slot/attempt.h"
#include "worker/slot/slot.h"

#define EVERY_MS 5000 /* what a lost worker costs at most, and the time that a program takes for a state .. */
#define SHARE 20      /* .. unless it takes long: then so many times that */
#define NEAR_MS 3000  /* an end that is known to be so near .. */
#define OFTEN_MS 1000 /* .. makes it more often */

/* A seal under way: it may outlive its attempt. */
struct errand {
    struct slot *slot;
    int64_t      fence, number;
    char         name[CHECKPOINT_BYTES];
};

static struct blob_store *blobs_of(const struct slot *s) { return s->worker->blobs; }

const char *checkpoints_blob(const struct slot *s)
{
    const char *name = (const char *)s->lease.checkpoint.bytes, *id = s->delivery->msg->id;

    if (!attempt_kind(s)->runs_programs || !blobs_of(s) || !s->lease.checkpoint.done ||
        !memchr(name, 0, CHECKPOINT_BYTES) || strncmp(name, id, strlen(id)) != 0 || !blob_name_is_valid(name))
        return "";
    return name;
}

static void remove_blob(struct slot *s, const char *name)
{
    struct fault why;
    enum err     e = *name ? blob_delete(blobs_of(s), name, &why) : ERR_OK;

    if (e && e != ERR_NO_BLOB)
        log_event(EVENT_BLOB_LEFT, LOG_TEXT("blob", name), LOG_TEXT("reason", why.detail));
}

/* ---- when ------------------------------------------------------------------------- */

void checkpoints_begin(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;

    checkpoints_end(s);
    if (!attempt_kind(s)->runs_programs || !blobs_of(s))
        return;
    *k = (struct checkpoints){
        .fence = s->lease.fence, .number = s->lease.checkpoint.done, .asked_ms = mono_ms(), .took_ms = 0};
    snprintf(k->known, sizeof k->known, "%s", checkpoints_blob(s));
    snprintf(k->told, sizeof k->told, "%s", k->known);
}

void checkpoints_tick(struct slot *s, int64_t now_ms)
{
    struct checkpoints *k = &s->checkpoints;
    bool         is_near = s->worker->phase != PHASE_SERVING || s->limit_ms - now_ms < NEAR_MS;
    int64_t      every_ms = is_near ? OFTEN_MS : EVERY_MS;

    if (every_ms < SHARE * k->took_ms)
        every_ms = SHARE * k->took_ms;
    if (!k->fence || s->step != STEP_RUN || k->is_asked || k->sealing || now_ms - k->asked_ms < every_ms)
        return;
    k->is_asked = true;
    k->asked_ms = now_ms;
    child_wish(slot_child(s, s->delivery->kind));
}

/* ---- a new one ---------------------------------------------------------------------- */

int checkpoints_create(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;
    struct fault why;
    char         name[BLOB_NAME_BYTES];

    if (!k->fence || s->step != STEP_RUN)
        return -1;
    blob_abort(k->writer);
    k->writer = NULL;
    k->number++;
    blob_name_result(name, s->delivery->msg->id, k->number, k->fence);
    if (strlen(name) >= CHECKPOINT_BYTES)
        return -1;
    if (blob_create(blobs_of(s), name, -1, 0, &k->writer, &why)) {
        log_event(EVENT_STATE_NOT_KEPT, LOG_TEXT("blob", name), LOG_TEXT("reason", why.detail));
        return -1;
    }
    return blob_writer_fd(k->writer);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct errand *r = ctx;
    struct slot   *s = r->slot;
    struct checkpoints *k = &s->checkpoints;
    bool           is_ours = k->fence == r->fence && attempt_is_at_work(s);

    (void)info;
    if (s->worker->phase == PHASE_ENDED) {
        free(r);
        return;
    }
    if (is_ours && k->sealing == r->number)
        k->sealing = 0;
    if (e) {
        log_event(EVENT_STATE_NOT_KEPT, LOG_TEXT("blob", r->name), LOG_TEXT("reason", why->detail));
    } else if (!is_ours || r->number < s->lease.checkpoint.done) {
        remove_blob(s, r->name);
    } else {
        k->took_ms = mono_ms() - k->asked_ms;
        s->lease.checkpoint.done = r->number;
        memcpy(s->lease.checkpoint.bytes, r->name, sizeof r->name);
        attempt_renew(s, mono_ms());
    }
    free(r);
    if (is_ours && s->step == STEP_CHECKPOINT && !k->sealing)
        slot_go(s, STEP_CHECKPOINT);
}

void checkpoints_on_written(struct slot *s, const struct frame_kept *kept)
{
    struct checkpoints *k = &s->checkpoints;
    struct blob_writer *writer = k->writer;
    struct errand      *r;

    k->is_asked = false;
    k->writer = NULL;
    if (writer && !kept->is_new)
        log_event(
            EVENT_STATE_NOT_KEPT, LOG_TEXT("blob", blob_writer_name(writer)),
            LOG_TEXT("reason", "it could not be written: the disk is full, or the folder too large or not readable"));
    if (!writer || !kept->is_new || !outcome_is_checksum(kept->sum)) {
        blob_abort(writer);
        return;
    }
    r = xcalloc(1, sizeof *r);
    *r = (struct errand){.slot = s, .fence = k->fence, .number = k->number};
    snprintf(r->name, sizeof r->name, "%s", blob_writer_name(writer));
    k->sealing = k->number;
    blob_seal(writer, NULL, kept->sum, NULL, on_sealed, r);
}

bool checkpoints_is_sealing(const struct slot *s) { return s->checkpoints.sealing > 0; }

bool checkpoints_is_sealed(const struct slot *s)
{
    return s->checkpoints.number > 0 && s->lease.checkpoint.done == s->checkpoints.number;
}

/* ---- old ones -------------------------------------------------------------------------- */

void checkpoints_on_renew(struct slot *s)
{
    if (s->checkpoints.fence)
        snprintf(s->checkpoints.told, sizeof s->checkpoints.told, "%s", checkpoints_blob(s));
}

void checkpoints_on_stored(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;

    if (!k->fence || strcmp(k->known, k->told) == 0)
        return;
    remove_blob(s, k->known);
    strcpy(k->known, k->told);
}

void checkpoints_delete(struct slot *s)
{
    struct checkpoints *k = &s->checkpoints;

    if (!k->fence)
        return;
    remove_blob(s, k->known);
    if (strcmp(k->known, checkpoints_blob(s)) != 0)
        remove_blob(s, checkpoints_blob(s));
}

void checkpoints_end(struct slot *s)
{
    blob_abort(s->checkpoints.writer);
    s->checkpoints = (struct checkpoints){0};
}

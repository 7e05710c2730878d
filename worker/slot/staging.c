/* SPDX-License-Identifier: Apache-2.0 */
/* staging.c - the steps of an attempt that read and write s3:// objects.
 *
 *   BEGIN (pin) -> FETCH -> DOWNLOAD -> RUN -> UPLOAD -> FINISH
 *                       \-> LIST -> SPLIT -> JOIN ------/         a product whose tiles all have results
 */
#include "worker/slot/staging.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base64.h"
#include "kinds/bind.h"
#include "worker/objects/scratch.h"
#include "worker/slot/attempt.h"
#include "worker/slot/blob_wait.h"
#include "worker/slot/disks.h"
#include "worker/slot/slot.h"

struct objects *staging_objects(struct worker *w)
{
    if (!w->objects)
        w->objects = objects_new(w->loop, w->settings, &w->outage.excused_ms);
    return w->objects;
}

static enum err open_objects(struct worker *w, struct fault *why) { return objects_check(staging_objects(w), why); }

struct claim staging_claim(const struct slot *s)
{
    const struct msg *m = s->delivery->msg;
    struct claim      claim = {.fence = s->lease.fence};

    memcpy(claim.id, m->id, sizeof claim.id);
    memcpy(claim.copy, s->lease.copy, sizeof claim.copy);
    memcpy(claim.parent, m->parent, sizeof claim.parent);
    return claim;
}

/* The start of each callback. Returns whether the attempt goes on. */
static bool has_succeeded(struct slot *s, const struct object_outcome *outcome)
{
    s->staging.work = NULL;
    if (outcome->why.err)
        slot_go(s, attempt_fail(s, &outcome->why));
    return !outcome->why.err;
}

/* ---- inputs ---- */

/* The message changes, so that its successors and tiles have the versions too. */
static enum err bind_message(struct slot *s, const json_t *answer, struct fault *why)
{
    struct msg          *m = s->delivery->msg;
    const char          *pinned = json_string_value(json_object_get(answer, "input_versions"));
    struct input_objects inputs;
    struct buf           starts[INPUT_OBJECTS_MAX] = {0};
    struct args          args;
    enum err             e = args_from_json(attempt_kind(s), m->params, &args, why);

    if (!e && (!input_objects_read(pinned, &inputs) || !inputs.is_pinned))
        e = fault_set(why, ERR_IO, "the gateway's answer pins no versions");
    for (size_t i = 0; i < INPUT_OBJECTS_MAX; i++) {
        const char *text = json_string_value(json_array_get(json_object_get(answer, "starts"), i));

        if (!e && text && !base64_read(text, &starts[i]))
            e = fault_set(why, ERR_IO, "the gateway's answer has malformed base64");
    }
    if (!e)
        e = input_bind(attempt_kind(s), &inputs, starts, &args, &m->refs, why);
    if (!e) {
        free(m->options[JOB_OPTION_input_versions]);
        m->options[JOB_OPTION_input_versions] = xstrdup(pinned);
    }
    for (int i = 0; i < INPUT_OBJECTS_MAX; i++)
        buf_free(&starts[i]);
    return e;
}

static void on_pinned(void *ctx, const struct object_outcome *outcome)
{
    struct slot *s = ctx;
    struct fault why;

    if (has_succeeded(s, outcome))
        slot_go(s, bind_message(s, outcome->answer, &why) ? attempt_fail(s, &why) : STEP_FETCH);
}

enum step staging_pin(struct slot *s)
{
    const char          *versions = s->delivery->msg->options[JOB_OPTION_input_versions];
    struct input_objects inputs;
    struct claim         claim;
    struct fault         why;

    if (!versions || !input_objects_read(versions, &inputs) || inputs.is_pinned)
        return STEP_FETCH;
    if (open_objects(s->worker, &why))
        return attempt_fail(s, &why);
    claim = staging_claim(s);
    s->staging.work = objects_pin(s->worker->objects, &claim, on_pinned, s);
    return STEP_BEGIN;
}

static void on_downloaded(void *ctx, const struct object_outcome *outcome)
{
    struct slot  *s = ctx;
    struct goods *g = &s->goods;

    if (!has_succeeded(s, outcome))
        return;
    for (int i = 0; i < g->input_count; i++) {
        int index = input_object_index(s->order.job.blobs[i]);

        if (index < 0)
            continue;
        goods_take_local(g, i, fcntl(outcome->fds[index], F_DUPFD_CLOEXEC, 0), (uint64_t)s->staging.input_bytes[index]);
        if (g->inputs[i] < 0) {
            slot_go(s, attempt_fail(s, &(struct fault){ERR_IO, "the worker has no descriptor left for an object"}));
            return;
        }
    }
    slot_go(s, STEP_RUN);
}

enum step staging_download(struct slot *s)
{
    const struct msg    *m = s->delivery->msg;
    struct input_objects inputs;
    struct claim         claim;
    struct fault         why;

    if (!s->order.object_count && !s->order.has_output)
        return STEP_RUN;
    if (open_objects(s->worker, &why)) /* also for an output alone: the job would be computed in vain */
        return attempt_fail(s, &why);
    if (!s->order.object_count)
        return STEP_RUN;
    if (!input_objects_read(m->options[JOB_OPTION_input_versions], &inputs) || inputs.count < s->order.object_count)
        return attempt_fail(s, &(struct fault){ERR_UNDECODABLE, "the header input names objects that input_versions "
                                                                "lacks; upgrade all gateways, and submit it again"});
    inputs.count = s->order.object_count; /* any others are data */
    for (int i = 0; i < inputs.count; i++)
        s->staging.input_bytes[i] = inputs.versions[i].size;
    claim = staging_claim(s);
    s->staging.work = objects_download(s->worker->objects, &claim, &inputs, on_downloaded, s);
    return STEP_DOWNLOAD;
}

/* ---- the output ---- */

enum err staging_create_output(struct slot *s, int64_t bytes, struct fault *why)
{
    enum err e = scratch_open(bytes, &s->goods.scratch, NULL, why);

    s->goods.has_scratch = !e;
    return e;
}

static void on_uploaded(void *ctx, const struct object_outcome *outcome)
{
    struct slot *s = ctx;

    if (!has_succeeded(s, outcome))
        return;
    s->staging.written = json_dumps(outcome->answer, JSON_COMPACT);
    s->done.output_len = (uint64_t)json_integer_value(json_object_get(outcome->answer, "size"));
    slot_go(s, STEP_FINISH);
}

static void start_upload(struct slot *s, struct output_file *file)
{
    struct claim claim = staging_claim(s);

    file->address = s->delivery->msg->options[JOB_OPTION_output_object];
    file->content_type = s->done.media[0] ? s->done.media : attempt_kind(s)->result_type;
    file->fd = s->goods.scratch;
    s->staging.work = objects_upload(s->worker->objects, &claim, file, on_uploaded, s);
}

enum step staging_upload(struct slot *s)
{
    const struct child *c = slot_child(s, s->delivery->kind);
    struct fault        why;

    if (open_objects(s->worker, &why) || (!s->goods.has_scratch && staging_create_output(s, 0, &why)) ||
        (!s->order.is_blob && scratch_write(s->goods.scratch, 0, child_output(c), s->done.output_len, &why)))
        return attempt_fail(s, &why);
    start_upload(s, &(struct output_file){.size = (int64_t)s->done.output_len});
    return STEP_UPLOAD;
}

/* ---- a product in tiles ---- */

void staging_take_tiles(struct slot *s, const struct store_reply *reply)
{
    struct staging *t = &s->staging;

    t->tile_count = reply->fence_count;
    t->fences = xmemdup(reply->fences, t->tile_count * sizeof *t->fences);
    t->ends = xcalloc(t->tile_count, sizeof *t->ends);
    t->layout = xstrdup(reply->record->layout);
    s->done = (struct frame_done){0};
    snprintf(s->done.verified, sizeof s->done.verified, "%s", reply->record->verified);
}

static const struct rendering *raw_form(const struct kind_spec *kind)
{
    const struct rendering *form = kind->renderings;

    while (strcmp(form->content_type, kind->result_type) != 0)
        form++;
    return form;
}

static void join_next(struct slot *s);

static void on_tile_copied(void *ctx, const struct object_outcome *outcome)
{
    if (has_succeeded(ctx, outcome))
        join_next(ctx);
}

static void on_tile_fetched(void *ctx, enum err e, const struct fault *why)
{
    struct slot    *s = ctx;
    struct staging *t = &s->staging;
    int64_t         at = t->joined ? t->ends[t->joined - 1] : 0, size = (int64_t)s->goods.input_bytes[0];

    if (s->worker->phase == PHASE_ENDED)
        return;
    if (e) {
        slot_go(s, attempt_fail(s, why));
        return;
    }
    t->ends[t->joined++] = at + size;
    t->work = objects_copy(s->worker->objects, goods_detach_input(&s->goods, 0), size, s->goods.scratch, at,
                           on_tile_copied, s);
}

static void join_next(struct slot *s)
{
    const struct staging *t = &s->staging;
    char                  name[1][BLOB_NAME_BYTES];

    if (t->joined == t->tile_count) {
        start_upload(s, &(struct output_file){.form = raw_form(attempt_kind(s)),
                                              .layout = t->layout,
                                              .ends = t->ends,
                                              .tile_count = t->tile_count});
        return;
    }
    blob_name_result(name[0], s->delivery->msg->id, (int64_t)t->joined, t->fences[t->joined]);
    goods_fetch(&s->goods, s->worker->blobs, (const char(*)[BLOB_NAME_BYTES])name, 1, "", on_tile_fetched, s);
}

enum step staging_join(struct slot *s)
{
    struct fault why;

    if (disks_blob_hang(s->worker))
        return blob_wait_refuse(s);
    if (open_objects(s->worker, &why) || staging_create_output(s, (int64_t)s->order.result_max, &why))
        return attempt_fail(s, &why);
    join_next(s);
    return STEP_JOIN;
}

/* ---- the end ---- */

void staging_drop(struct slot *s)
{
    struct staging *t = &s->staging;

    objects_cancel(t->work);
    free(t->written);
    free(t->fences);
    free(t->ends);
    free(t->layout);
    *t = (struct staging){0};
}

void staging_tick(struct worker *w, int64_t now_ms)
{
    if (!w->objects)
        return;
    for (const struct slot *s = w->slots; s; s = s->next)
        if (s->delivery && *s->delivery->msg->parent)
            objects_keep(w->objects, s->delivery->msg->parent, now_ms);
    objects_expire(w->objects, now_ms);
}

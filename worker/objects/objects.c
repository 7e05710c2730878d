/* SPDX-License-Identifier: Apache-2.0 */
/* objects.c - starts and ends the work on objects. */
#include "worker/objects/objects.h"

#include <stdlib.h>
#include <unistd.h>

#include "worker/objects/objects_impl.h"

#define THREADS 512   /* only a bound: a slot has one piece of work at a time */
#define CLOSE_MS 2000 /* for cancelled work that reads the blob directory, which may hang */

struct objects *objects_new(uv_loop_t *loop, const struct settings *settings, const _Atomic int64_t *excused_ms)
{
    struct objects *o = xcalloc(1, sizeof *o);

    o->settings = settings;
    o->excused_ms = excused_ms;
    o->gateway = *settings->gateway_url ? settings->gateway_url : settings->blob_url;
    o->threads = s3_threads_new(loop, THREADS);
    if (uv_mutex_init(&o->lock) || uv_cond_init(&o->has_arrived))
        abort(); /* out of memory */
    return o;
}

enum err objects_check(const struct objects *o, struct fault *why)
{
    if (!*o->gateway)
        return fault_set(why, ERR_IO,
                         "the job has s3:// objects, and this worker knows no gateway that signs their URLs: set "
                         "MILLRACE_GATEWAY_URL");
    if (s3_load(why))
        return why->err = ERR_IO;
    return ERR_OK;
}

void objects_expire(struct objects *o, int64_t now_ms)
{
    uv_mutex_lock(&o->lock);
    operands_expire(o, now_ms);
    uv_mutex_unlock(&o->lock);
}

void objects_close(struct objects *o)
{
    if (!o)
        return;
    while (o->blob_readers)
        if (!s3_threads_wait(o->threads, CLOSE_MS)) {
            s3_threads_abandon(o->threads);
            return;
        }
    s3_threads_free(o->threads);
    objects_expire(o, INT64_MAX);
    uv_cond_destroy(&o->has_arrived);
    uv_mutex_destroy(&o->lock);
    free(o);
}

static void run_work(struct s3_task *task)
{
    struct object_work *w = (struct object_work *)task;

    w->outcome.why.err = w->run(w, &w->outcome.why);
}

static void end_work(struct s3_task *task)
{
    struct object_work *w = (struct object_work *)task;

    w->objects->blob_readers -= w->reads_blob;
    if (w->done)
        w->done(w->ctx, &w->outcome);
    for (int i = 0; i < INPUT_OBJECTS_MAX; i++)
        if (w->outcome.fds[i] >= 0)
            close(w->outcome.fds[i]);
    json_decref(w->outcome.answer);
    free(w);
}

struct object_work *work_start(struct object_work *w, struct objects *o, const struct claim *claim, objects_fn *done,
                               void *ctx)
{
    w->task.run = run_work;
    w->task.end = end_work;
    w->objects = o;
    w->claim = claim ? *claim : (struct claim){0};
    w->call = (struct s3_call){&w->task.is_cancelled, o->settings->blob_patience_s * 1000, o->excused_ms};
    for (int i = 0; i < INPUT_OBJECTS_MAX; i++)
        w->outcome.fds[i] = -1;
    w->done = done;
    w->ctx = ctx;
    o->blob_readers += w->reads_blob;
    s3_threads_start(o->threads, &w->task);
    return w;
}

void objects_cancel(struct object_work *work)
{
    if (!work)
        return;
    work->done = NULL;
    atomic_store(&work->task.is_cancelled, true);
}

static enum err pin(struct object_work *w, struct fault *why)
{
    return signer_ask(w, json_pack("{s:s}", "action", "pin"), &w->outcome.answer, why);
}

struct object_work *objects_pin(struct objects *o, const struct claim *claim, objects_fn *done, void *ctx)
{
    struct object_work *w = xcalloc(1, sizeof *w);

    w->run = pin;
    return work_start(w, o, claim, done, ctx);
}

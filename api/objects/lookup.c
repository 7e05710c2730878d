/* SPDX-License-Identifier: Apache-2.0 */
/* lookup.c - one HEAD for each object, or a ranged GET if its first bytes are needed. */
#include "api/objects/lookup.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum err lookup_locate(struct gateway *gw, const char *sender, struct lookup *l, struct fault *why)
{
    enum err e = ERR_OK;

    for (int i = 0; i < l->inputs.count && !e; i++)
        e = buckets_find(gw, sender, l->inputs.addresses[i], BUCKET_READ, &l->located[i], why);
    return e;
}

/* Keeps a version that was pinned before, if the bucket still has it and lets us read it. */
static enum err find_version(const struct located *at, const struct s3_call *call, struct object_version *version,
                             struct fault *why)
{
    enum err e = *version->id ? s3_find_version(at->bucket, call, at->key, version, why) : ERR_NO_OBJECT;

    return !e || e == ERR_BUCKET_DOWN ? e : s3_head(at->bucket, call, at->key, version, why);
}

/* A job gets an object's stored bytes, which is a surprise if only Content-Encoding shows that they are compressed. */
static enum err check_encoding(const char *address, const struct object_version *version, struct fault *why)
{
    static const char *const extensions[] = {".gz", ".gzip", ".tgz", ".bgz", ".svgz", ".zst", ".zstd", ".br", ".zz"};
    const char              *dot = strrchr(address, '.');

    if (!*version->encoding)
        return ERR_OK;
    for (size_t i = 0; dot && i < countof(extensions); i++)
        if (!strcasecmp(dot, extensions[i]))
            return ERR_OK;
    return fault_set(why, ERR_BODY,
                     "%.90s has Content-Encoding: %s, but jobs get the stored bytes; store it uncompressed, or under "
                     "a key such as NAME.gz if the program decompresses it",
                     address, version->encoding);
}

static enum err look_up(struct bucket_task *t, const struct s3_call *call)
{
    struct lookup *l = (struct lookup *)t;
    enum err       e = ERR_OK;

    for (int i = 0; i < l->inputs.count && !e; i++) {
        const struct located  *at = &l->located[i];
        struct object_version *version = &l->inputs.versions[i];

        e = l->start_bytes ? s3_read_start(at->bucket, call, at->key, l->start_bytes, &l->starts[i], version, &t->why)
                           : find_version(at, call, version, &t->why);
        if (!e)
            e = check_encoding(l->inputs.addresses[i], version, &t->why);
    }
    if (e || !l->output.bucket)
        return e;
    e = s3_head(l->output.bucket, call, l->output.key, &l->output_version, &t->why);
    return e == ERR_NO_OBJECT ? ERR_OK : e;
}

static void on_looked_up(struct bucket_task *t)
{
    struct lookup *l = (struct lookup *)t;

    l->inputs.is_pinned = !t->why.err;
    l->done(l->ctx, t->why.err, &t->why);
}

void lookup_start(struct lookup *l, lookup_fn *done, void *ctx)
{
    l->task.work = look_up;
    l->task.done = on_looked_up;
    l->task.patience_ms = BUCKET_PATIENCE_MS;
    l->done = done;
    l->ctx = ctx;
    buckets_run(l->inputs.count ? &l->located[0] : &l->output, &l->task);
}

void lookup_free(struct lookup *l)
{
    for (int i = 0; l && i < INPUT_OBJECTS_MAX; i++)
        buf_free(&l->starts[i]);
    free(l);
}

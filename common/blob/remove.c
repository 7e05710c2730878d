/* SPDX-License-Identifier: Apache-2.0 */
/* remove.c - deletes a blob wherever a gateway has it: in the directory, the bucket or both. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/blob/bucket.h"
#include "common/blob/reading.h"
#include "common/clock.h"

struct removal {
    struct blob_store *store;
    char               name[BLOB_NAME_BYTES + 1];
    int64_t            min_age_ms;
    struct blob_usage  removed;
    struct draft       file; /* a large file, whose space the pool frees */
    blob_removed_fn   *done;
    void              *ctx;
};

/* Reading the trailer shows that the object is a blob, and not somebody's file with such a name. */
enum err remove_object(struct bucket *k, const char *name, int64_t min_age_ms, struct blob_usage *removed,
                       struct fault *why)
{
    struct stored stored;
    struct marks  marks = {.name = name};
    enum err      e = bucket_find(k, name, 0, NULL, &stored, why);

    if (!e && min_age_ms)
        e = bucket_marks(k, &marks, why);
    if (e || (marks.used_ms && wall_ms() - marks.used_ms < min_age_ms))
        return e;
    e = bucket_delete(k, name, "", min_age_ms > 0, why);
    if (!e) {
        removed->bytes += stored.sum.size;
        removed->count++;
    }
    return e;
}

static enum err remove_file(struct removal *r, struct fault *why)
{
    struct blob_info info = {0};
    int              fd;
    enum err         e = r->min_age_ms ? dir_find(&r->store->dir, r->name, &fd, &info, why) : ERR_OK;

    if (!e && r->min_age_ms)
        close(fd);
    if (e || (r->min_age_ms && wall_ms() - info.sealed_ms < r->min_age_ms))
        return e;
    e = dir_take_away(&r->store->dir, r->name, &r->removed.bytes, &r->file, why);
    r->removed.count = !e;
    if (e)
        r->file = (struct draft){.fd = -1};
    return e;
}

static enum err remove_both(void *ctx, struct fault *why)
{
    struct removal *r = ctx;
    enum err        in_dir = remove_file(r, why), in_bucket;

    /* A submit renews only the directory's copy, so that copy's age also keeps the bucket's. */
    if (!r->store->bucket || (in_dir != ERR_NO_BLOB && !r->removed.count))
        return in_dir;
    in_bucket = remove_object(r->store->bucket, r->name, r->min_age_ms, &r->removed, why);
    return in_bucket == ERR_NO_BLOB ? in_dir : in_bucket;
}

static void on_removed(void *ctx, enum err e, const struct fault *why)
{
    struct removal *r = ctx;

    usage_drop(r->store, r->removed);
    discard(r->store, &r->file);
    if (r->done)
        r->done(r->ctx, e, why, r->removed);
    free(r);
}

void blob_remove(struct blob_store *b, const char *name, int64_t min_age_ms, blob_removed_fn *done, void *ctx)
{
    struct removal *r = xmalloc(sizeof *r);

    *r = (struct removal){.store = b, .min_age_ms = min_age_ms, .file = {.fd = -1}, .done = done, .ctx = ctx};
    snprintf(r->name, sizeof r->name, "%s", name); /* an overlong name stays invalid */
    blob_try(b, remove_both, on_removed, r);
}

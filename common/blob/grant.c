/* SPDX-License-Identifier: Apache-2.0 */
/* grant.c - the gateway's side of POST /blobs/NAME/urls; direct.c is the worker's.
 *
 *   {"step":"read"}                                   -> {"url","size","etag"} of the object, or {}: not in the bucket
 *   {"step":"begin","size":N,"parts":N}               -> {"url"} of part 1, with "upload" if there are more parts;
 *                                                        or {"size","sum"} of the blob that has this name already
 *   {"step":"part","upload":ID,"part":N}              -> {"url"}
 *   {"step":"complete","upload":ID,"etags":[..]}      -> {"size","sum"} of the blob that has the name now; after an
 *                                                        upload in one part, without "upload" and "etags"
 *   {"step":"abort","upload":ID}                      -> {}
 *   {"step":"delete"}                                 -> {}; for a checkpoint, which DELETE /blobs/NAME would keep
 *                                                        as long as its job has a record
 */
#include "common/blob/grant.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/blob/bucket.h"

struct blob_grant {
    struct blob_store *store;
    struct bucket     *bucket;
    char               name[BLOB_NAME_BYTES], key[BUCKET_KEY_BYTES];
    json_t            *request; /* owned */
    const struct step *step;
    json_int_t         size, parts, part;
    char               upload[S3_UPLOAD_ID_BYTES];
    json_t            *etags;
    struct blob_usage  added, removed;
    struct buf         answer;
    blob_worked_fn    *done;
    void              *ctx;
};

/* Appends the URL as the answer's last member. */
static enum err put_url(struct blob_grant *g, bool is_read, struct fault *why)
{
    struct bucket *k = g->bucket;
    struct buf     url = {0};
    enum err       e;

    if (is_read)
        e = s3_sign_get(k->s3, &k->call, g->key, "", &url, why);
    else if (*g->upload)
        e = s3_sign_part(k->s3, &k->call, g->key, g->upload, (int)g->part, &url, why);
    else
        e = s3_sign_put(k->s3, &k->call, g->key, &url, why);
    if (!e) {
        buf_text(&g->answer, "\"url\":");
        buf_json(&g->answer, url.data);
    }
    buf_free(&url);
    return bucket_result(k, e, why);
}

static enum err grant_read(struct blob_grant *g, struct fault *why)
{
    struct stored stored;
    enum err      e = bucket_find(g->bucket, g->name, 0, NULL, &stored, why);

    if (e)
        return e == ERR_NO_BLOB ? ERR_OK : e;
    buf_printf(&g->answer, "\"size\":%lld,\"etag\":", (long long)stored.sum.size + TRAILER_BYTES);
    buf_json(&g->answer, stored.etag);
    buf_text(&g->answer, ",");
    return put_url(g, true, why);
}

/* Answers with the blob that has the name, if there is one. */
static enum err describe(struct blob_grant *g, struct stored *stored, struct fault *why)
{
    enum err e = bucket_find(g->bucket, g->name, 0, NULL, stored, why);

    if (!e) {
        buf_printf(&g->answer, "\"size\":%lld,\"sum\":", (long long)stored->sum.size);
        buf_json(&g->answer, stored->sum.xxh3);
    }
    return e;
}

static enum err grant_begin(struct blob_grant *g, struct fault *why)
{
    struct bucket *k = g->bucket;
    struct stored  stored;
    enum err       e = describe(g, &stored, why);

    if (e != ERR_NO_BLOB)
        return e;
    *g->upload = '\0';
    if (g->parts > 1) {
        e = s3_upload_begin(k->s3, &k->call, g->key, "application/octet-stream", g->upload, why);
        if (e)
            return bucket_result(k, e, why);
        buf_text(&g->answer, "\"upload\":");
        buf_json(&g->answer, g->upload);
        buf_text(&g->answer, ",");
    }
    g->part = 1;
    return put_url(g, false, why);
}

static enum err grant_part(struct blob_grant *g, struct fault *why) { return put_url(g, false, why); }

static enum err join_parts(struct blob_grant *g, struct fault *why)
{
    size_t                count = json_array_size(g->etags);
    const char          **etags = xcalloc(count, sizeof *etags);
    struct object_version version;
    enum err              e;

    for (size_t i = 0; i < count; i++)
        etags[i] = json_string_value(json_array_get(g->etags, i));
    e = s3_upload_complete(g->bucket->s3, &g->bucket->call, g->key, g->upload, etags, count, &version, why);
    free((void *)etags);
    return bucket_result(g->bucket, e, why);
}

static enum err grant_abort(struct blob_grant *g, struct fault *why)
{
    return bucket_result(g->bucket, s3_upload_abort(g->bucket->s3, &g->bucket->call, g->key, g->upload, why), why);
}

/* A blob counts against the quota only from here on, because a worker may begin it many times. */
static enum err grant_complete(struct blob_grant *g, struct fault *why)
{
    struct stored stored;
    enum err      e = ERR_OK;

    if (*g->upload) {
        e = describe(g, &stored, why);
        if (e != ERR_NO_BLOB) /* a blob is never replaced */
            return e ? e : grant_abort(g, why);
        e = join_parts(g, why);
    }
    if (!e)
        e = describe(g, &stored, why);
    if (!e)
        g->added = (struct blob_usage){.bytes = stored.sum.size, .count = 1};
    return e;
}

static enum err grant_delete(struct blob_grant *g, struct fault *why)
{
    enum err e = remove_object(g->bucket, g->name, 0, &g->removed, why);

    return e == ERR_NO_BLOB ? ERR_OK : e;
}

static bool has_nothing(const struct blob_grant *g) { return !*g->upload; }
static bool has_size(const struct blob_grant *g) { return g->size >= 0 && g->parts > 0 && g->parts <= S3_PARTS_MAX; }
static bool has_part(const struct blob_grant *g) { return *g->upload && g->part > 0 && g->part <= S3_PARTS_MAX; }
static bool has_upload(const struct blob_grant *g) { return *g->upload; }

static bool has_etags(const struct blob_grant *g)
{
    size_t count = json_array_size(g->etags);

    for (size_t i = 0; i < count; i++)
        if (!json_is_string(json_array_get(g->etags, i)))
            return false;
    return *g->upload ? count && count <= S3_PARTS_MAX : !count;
}

static const struct step {
    const char *name;
    bool (*is_valid)(const struct blob_grant *g);
    enum err (*run)(struct blob_grant *g, struct fault *why);
} steps[] = {
    {"read", has_nothing, grant_read},       {"begin", has_size, grant_begin},   {"part", has_part, grant_part},
    {"complete", has_etags, grant_complete}, {"abort", has_upload, grant_abort}, {"delete", has_nothing, grant_delete},
};

static enum err read_request(struct blob_grant *g, struct fault *why)
{
    const char *step = "", *upload = "";

    g->size = -1;
    if (json_unpack(g->request, "{s:s, s?I, s?I, s?I, s?s, s?o}", "step", &step, "size", &g->size, "parts", &g->parts,
                    "part", &g->part, "upload", &upload, "etags", &g->etags) ||
        strlen(upload) >= sizeof g->upload)
        return fault_set(why, ERR_JSON, "the body must be a JSON object with a step and its fields");
    snprintf(g->upload, sizeof g->upload, "%s", upload);
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
        if (!strcmp(step, steps[i].name))
            g->step = &steps[i];
    if (!g->step || !g->step->is_valid(g))
        return fault_set(why, ERR_PARAM, "there is no step '%.20s', or a field of it is missing or out of range", step);
    if (g->step->run != grant_read && strlen(g->name) < JOB_ID_BYTES)
        return fault_set(why, ERR_PARAM, "'%s' is no name of a result; PUT /blobs gives an input its name", g->name);
    return ERR_OK;
}

enum err blob_grant_new(struct blob_store *b, const char *name, const char *text, size_t len, struct blob_grant **out,
                        int64_t *size, struct fault *why)
{
    struct blob_grant *g;
    enum err           e;

    if (!blob_name_is_valid(name))
        return fault_set(why, ERR_PARAM, "'%.100s' is no name of a blob", name);
    g = xmalloc(sizeof *g);
    *g = (struct blob_grant){.store = b, .bucket = b->bucket, .request = len ? json_loadb(text, len, 0, NULL) : NULL};
    snprintf(g->name, sizeof g->name, "%s", name);
    bucket_key(b->bucket, name, "", g->key);
    e = read_request(g, why);
    if (e) {
        blob_grant_free(g);
        return e;
    }
    *size = g->step->run == grant_begin ? g->size : 0;
    *out = g;
    return ERR_OK;
}

bool blob_grant_deletes(const struct blob_grant *g) { return g->step->run == grant_delete; }

static enum err run(void *ctx, struct fault *why)
{
    struct blob_grant *g = ctx;
    enum err           e;

    buf_text(&g->answer, "{");
    e = g->step->run(g, why);
    buf_text(&g->answer, "}\n");
    return e;
}

static void on_run(void *ctx, enum err e, const struct fault *why)
{
    struct blob_grant *g = ctx;

    if (g->added.count)
        usage_add(g->store, g->added.bytes);
    usage_drop(g->store, g->removed);
    g->done(g->ctx, e, why);
}

void blob_grant_run(struct blob_grant *g, blob_worked_fn *done, void *ctx)
{
    struct fault why;

    g->done = done;
    g->ctx = ctx;
    if (g->step->run == grant_begin && quota_check(g->store, g->size, &why))
        done(ctx, why.err, &why);
    else
        blob_run(g->store, run, on_run, g);
}

struct buf *blob_grant_answer(struct blob_grant *g) { return &g->answer; }

void blob_grant_free(struct blob_grant *g)
{
    if (!g)
        return;
    json_decref(g->request);
    buf_free(&g->answer);
    free(g);
}

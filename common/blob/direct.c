/* SPDX-License-Identifier: Apache-2.0 */
/* direct.c - a worker moves a blob to or from the gateway's bucket, with the signed URLs of grant.c. */
#include <errno.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/blob/bucket.h"
#include "common/member.h"

struct direct {
    struct remote     *remote;
    const char        *name;
    const atomic_bool *is_closing;
    bool               is_away;
    char               address[BLOB_NAME_BYTES + 8]; /* for faults; a worker does not know the bucket */
    json_t            *granted;                      /* owned: the answer to "read", "begin" or "complete" */
    bool               has_used_url;                 /* of that answer */
};

/* request is taken; *answer is owned. */
static enum err ask(struct direct *x, json_t *request, json_t **answer, struct fault *why)
{
    char      *text = json_dumps(request, JSON_COMPACT);
    struct buf body = {0};
    enum err   e = remote_grant(x->remote, x->name, text ? text : "", x->is_closing, &body, &x->is_away, why);

    if (!e && !(*answer = json_loadb(body.len ? body.data : "", body.len, 0, NULL)))
        e = fault_set(why, ERR_IO, "the gateway's answer about blob %s is not JSON", x->name);
    buf_free(&body);
    free(text);
    json_decref(request);
    return e;
}

static enum err sign(void *ctx, int part, struct buf *url, struct fault *why)
{
    struct direct *x = ctx;
    json_t        *answer = NULL;
    enum err       e = ERR_OK;

    /* An upload in one part has only one URL. If that expires, the next try begins anew. */
    if ((part <= 1 && !x->has_used_url) || (part && !*text_of(x->granted, "upload"))) {
        x->has_used_url = true;
        answer = json_incref(x->granted);
    } else if (part) {
        e = ask(x, json_pack("{s:s, s:s, s:i}", "step", "part", "upload", text_of(x->granted, "upload"), "part", part),
                &answer, why);
    } else {
        e = ask(x, json_pack("{s:s}", "step", "read"), &answer, why);
    }
    if (!e && !*text_of(answer, "url"))
        e = fault_set(why, ERR_NO_OBJECT, "blob %s was deleted while it was read", x->name);
    if (!e)
        buf_append(url, text_of(answer, "url"), strlen(text_of(answer, "url")) + 1);
    json_decref(answer);
    if (e && x->is_away)
        e = why->err = ERR_BUCKET_DOWN;
    return e;
}

static struct s3_transfer transfer_of(struct direct *x)
{
    snprintf(x->address, sizeof x->address, "blob %s", x->name);
    return (struct s3_transfer){{x->is_closing, BLOB_BUCKET_PATIENCE_MS, NULL}, x->address, sign, x};
}

/* Whatever the bucket refuses may go well later, or be explained by the gateway at the next try. */
static enum err end_transfer(struct direct *x, enum err e, struct fault *why)
{
    x->is_away = e == ERR_BUCKET_DOWN || e == ERR_BUCKET_DENIED || e == ERR_NO_OBJECT || e == ERR_OBJECT_CHANGED;
    if (x->is_away)
        e = why->err = ERR_IO;
    return e;
}

/* ---- download ---- */

/* Cuts the trailer off a downloaded object, and compares the rest with it. */
static enum err check_download(const struct direct *x, int fd, int64_t object_size, struct sum *s, struct fault *why)
{
    char     trailer[TRAILER_BYTES], hex[CHECKSUM_BYTES];
    enum err e = file_read(fd, x->name, object_size - TRAILER_BYTES, trailer, sizeof trailer, why);

    if (!e)
        e = trailer_read(trailer, object_size, x->name, s, why);
    if (!e && ftruncate(fd, s->size))
        e = io_fault(why, errno, "setting the size", x->name);
    if (!e)
        e = file_checksum(fd, x->name, s, x->is_closing, hex, why);
    if (!e && strcmp(hex, s->xxh3) != 0)
        e = fault_set(why, ERR_IO, "blob %s came damaged from the bucket: its checksum is %s, not %s", x->name, hex,
                      s->xxh3);
    return e;
}

static enum err download(struct direct *x, const struct dir *d, struct fault *why)
{
    const struct s3_transfer transfer = transfer_of(x);
    struct object_version    version = {.size = count_of(x->granted, "size")};
    struct draft             draft = {.fd = -1};
    struct sum               sum;
    int64_t                  idle_ms = CACHE_IDLE_MS;
    enum err                 e = cache_begin_copy(d, x->name, version.size, &idle_ms, x->is_closing, &draft, why);

    snprintf(version.etag, sizeof version.etag, "%s", text_of(x->granted, "etag"));
    if (!e)
        e = end_transfer(x, s3_download(&transfer, &version, draft.fd, why), why);
    if (!e)
        e = check_download(x, draft.fd, version.size, &sum, why);
    if (!e)
        e = cache_seal_copy(d, &draft, x->name, &sum, &idle_ms, x->is_closing, why);
    draft_drop(d, &draft);
    return e;
}

enum err direct_get(struct remote *r, const struct dir *d, const char *name, const atomic_bool *is_closing,
                    bool *is_away, struct fault *why)
{
    struct direct x = {.remote = r, .name = name, .is_closing = is_closing};
    enum err      e = ask(&x, json_pack("{s:s}", "step", "read"), &x.granted, why);

    if (!e)
        e = *text_of(x.granted, "url") ? download(&x, d, why) : ERR_NO_BLOBS;
    json_decref(x.granted);
    *is_away = x.is_away;
    return e;
}

/* ---- upload ---- */

/* The answer replaces that to "begin". */
static enum err end_upload(struct direct *x, json_t *request, struct fault *why)
{
    json_object_set(request, "upload", json_object_get(x->granted, "upload"));
    json_decref(x->granted);
    x->granted = NULL;
    return ask(x, request, &x->granted, why);
}

static enum err upload(struct direct *x, const struct http_body *source, size_t count, struct fault *why)
{
    const struct s3_transfer transfer = transfer_of(x);
    char(*etags)[OBJECT_ETAG_BYTES] = xcalloc(count, sizeof *etags);
    enum err e = s3_upload_parts(&transfer, source, etags, why);

    if (e && count > 1) /* if this fails too, the gateway's sweep aborts it */
        (void)end_upload(x, json_pack("{s:s}", "step", "abort"), &(struct fault){0});
    e = end_transfer(x, e, why);
    if (!e) {
        json_t *list = json_array();

        for (size_t i = 0; count > 1 && i < count; i++)
            json_array_append_new(list, json_string(etags[i]));
        e = end_upload(x, json_pack("{s:s, s:o}", "step", "complete", "etags", list), why);
    }
    free((void *)etags);
    return e;
}

enum err direct_put(struct remote *r, const char *name, int fd, const struct sum *s, const atomic_bool *is_closing,
                    bool *is_away, struct fault *why)
{
    struct direct          x = {.remote = r, .name = name, .is_closing = is_closing};
    struct object_bytes    bytes;
    const struct http_body source = trailer_source(&bytes, fd, s);
    size_t                 count = s3_part_count(source.size);
    char                   hex[CHECKSUM_BYTES];
    enum err               e = file_checksum(fd, name, s, is_closing, hex, why);

    if (!e && strcmp(hex, s->xxh3) != 0)
        e = fault_set(why, ERR_DIGEST, "the bytes of blob %s have the checksum %s, not %s", name, hex, s->xxh3);
    if (!e)
        e = ask(&x, json_pack("{s:s, s:I, s:i}", "step", "begin", "size", (json_int_t)s->size, "parts", (int)count),
                &x.granted, why);
    if (!e && *text_of(x.granted, "url"))
        e = upload(&x, &source, count, why);
    if (!e && strcmp(text_of(x.granted, "sum"), s->xxh3) != 0) /* else this try or an earlier one has stored it */
        e = fault_set(why, ERR_WRONG_STATE, "there is another blob %s in the bucket already", name);
    json_decref(x.granted);
    *is_away = x.is_away;
    return e;
}

enum err direct_delete(struct remote *r, const char *name, const atomic_bool *is_closing)
{
    struct direct x = {.remote = r, .name = name, .is_closing = is_closing};
    enum err      e = ask(&x, json_pack("{s:s}", "step", "delete"), &x.granted, &(struct fault){0});

    json_decref(x.granted);
    return e;
}

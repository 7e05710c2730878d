/* SPDX-License-Identifier: Apache-2.0 */
/* upload.c - writes a result to the job's output object: begin, upload the parts, complete.
 *
 * Even a small result is a multipart upload. A signed PUT would let a frozen worker overwrite the object when it wakes
 * up; parts change nothing until a gateway has checked the claim and completes them.
 */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "worker/objects/objects_impl.h"
#include "worker/objects/tiles.h"

#define ROUNDS_MAX 3

struct upload {
    struct object_work work;
    struct output_file file; /* its members are owned */
    char               id[S3_UPLOAD_ID_BYTES];
    json_t            *begun; /* owned: the answer to `begin`, until its URL is used */
};

static enum err sign(void *ctx, int part, struct buf *url, struct fault *why)
{
    struct upload *u = ctx;
    const char    *first = json_string_value(json_object_get(u->begun, "url"));

    if (part != 1 || !first)
        return signer_url(&u->work, json_pack("{s:s, s:s, s:i}", "action", "part", "upload", u->id, "part", part), url,
                          why);
    buf_append(url, first, strlen(first) + 1);
    json_object_del(u->begun, "url");
    return ERR_OK;
}

static enum err begin(struct upload *u, struct fault *why)
{
    json_t     *request = json_pack("{s:s, s:s, s:o}", "action", "begin", "upload", u->id, "content_type",
                                    json_string(u->file.content_type));
    const char *id;

    json_decref(u->begun);
    if (signer_ask(&u->work, request, &u->begun, why))
        return why->err;
    id = json_string_value(json_object_get(u->begun, "upload"));
    if (!id || strlen(id) >= sizeof u->id)
        return fault_set(why, ERR_IO, "the gateway's answer names no upload");
    memcpy(u->id, id, strlen(id) + 1);
    return ERR_OK;
}

static enum err send_and_complete(struct upload *u, const struct http_body *source, struct fault *why)
{
    const struct s3_transfer t = {u->work.call, u->file.address, sign, u};
    size_t                   count = s3_part_count(source->size);
    char(*etags)[OBJECT_ETAG_BYTES] = xcalloc(count, sizeof *etags);
    enum err e = s3_upload_parts(&t, source, etags, why);
    json_t  *list = json_array();

    for (size_t i = 0; i < count && !e; i++)
        json_array_append_new(list, json_string(etags[i]));
    free(etags);
    if (!e)
        e = signer_ask(&u->work,
                       json_pack("{s:s, s:s, s:I, s:O}", "action", "complete", "upload", u->id, "size",
                                 (json_int_t)source->size, "etags", list),
                       &u->work.outcome.answer, why);
    json_decref(list);
    return e;
}

/* An upload vanishes if the answer to `complete` got lost, or Redis has lost its id. Whose bytes the object has is
 * then unknown, so all is sent again. */
static enum err upload_source(struct upload *u, const struct http_body *source, struct fault *why)
{
    for (int round = 0; round < ROUNDS_MAX; round++) {
        if (begin(u, why))
            return why->err;
        if ((why->err = send_and_complete(u, source, why)) != ERR_NO_OBJECT)
            return why->err;
    }
    return fault_set(why, ERR_BUCKET_DOWN, "the multipart upload of %s vanished %d times before it was complete",
                     u->file.address, ROUNDS_MAX);
}

static enum err upload_file(struct object_work *w, struct fault *why)
{
    struct upload   *u = (struct upload *)w;
    struct http_body source = s3_file_source(&u->file.fd, u->file.size);
    struct tiles     tiles;
    enum err         e = u->file.form ? tiles_open(&tiles, &u->file, &source, why) : ERR_OK;

    if (!e) {
        e = upload_source(u, &source, why);
        if (u->file.form)
            tiles_close(&tiles);
    }
    json_decref(u->begun);
    close(u->file.fd);
    free((void *)u->file.address);
    free((void *)u->file.content_type);
    free((void *)u->file.layout);
    free((void *)u->file.ends);
    return e;
}

struct object_work *objects_upload(struct objects *o, const struct claim *claim, const struct output_file *file,
                                   objects_fn *done, void *ctx)
{
    struct upload *u = xcalloc(1, sizeof *u);

    u->work.run = upload_file;
    u->file = *file;
    u->file.address = xstrdup(file->address);
    u->file.content_type = xstrdup(file->content_type);
    u->file.fd = fcntl(file->fd, F_DUPFD_CLOEXEC, 0);
    if (file->form) {
        u->file.layout = xstrdup(file->layout);
        u->file.ends = xmemdup(file->ends, file->tile_count * sizeof *file->ends);
    }
    return work_start(&u->work, o, claim, done, ctx);
}

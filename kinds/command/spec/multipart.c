/* SPDX-License-Identifier: Apache-2.0 */
/* multipart.c - buffers a form's files, and moves them all to a blob once they exceed inline_max. */
#include "kinds/command/spec/multipart.h"

#include <jansson.h>
#include <stdlib.h>

struct multipart {
    size_t            inline_max;
    struct blobs_face blobs;
    struct buf        body;       /* used while the input fits into the message */
    void             *blob;       /* NULL until the input exceeds inline_max */
    const char       *name;       /* of the blob; borrowed */
    uint64_t          size;       /* of all files */
    uint64_t          file_start; /* offset of the current file */
    json_t           *files;      /* owned: [[name, size], ..] */
};

void *multipart_begin(const struct limits *limits, const struct blobs_face *blobs)
{
    struct multipart *m = xcalloc(1, sizeof *m);

    m->inline_max = limits->inline_max;
    m->blobs = *blobs;
    m->files = json_array();
    return m;
}

static void end_file(struct multipart *m)
{
    size_t count = json_array_size(m->files);

    if (count)
        json_array_append_new(json_array_get(m->files, count - 1), json_integer((json_int_t)(m->size - m->file_start)));
    m->file_start = m->size;
}

static enum err append(struct multipart *m, const char *bytes, size_t len, struct fault *why)
{
    enum err e = ERR_OK;

    if (!m->blob && m->size > m->inline_max) {
        e = m->blobs.create(m->blobs.ctx, 0, &m->blob, &m->name, why);
        if (!e)
            e = m->blobs.append(m->blob, m->body.data, m->body.len, why);
        buf_free(&m->body);
    }
    if (e || m->blob)
        return e ? e : m->blobs.append(m->blob, bytes, len, why);
    buf_append(&m->body, bytes, len);
    return ERR_OK;
}

enum err multipart_feed(void *ctx, const char *part, bool is_first, const char *bytes, size_t len, struct fault *why)
{
    struct multipart *m = ctx;

    if (is_first) {
        json_t *name = json_string(part ? part : "");

        if (!name)
            return fault_set(why, ERR_BODY, "the name of a part is not UTF-8");
        end_file(m);
        json_array_append_new(m->files, json_pack("[o]", name));
    }
    if (!len)
        return ERR_OK;
    m->size += len;
    return append(m, bytes, len, why);
}

enum err multipart_end(void *ctx, struct args *args, struct taken *out, struct fault *why)
{
    struct multipart *m = ctx;
    json_t           *refs = json_pack("{s:O}", "files", m->files);
    char             *text;

    (void)args, (void)why;
    end_file(m);
    if (m->blob) {
        json_object_set_new(refs, "blobs", json_pack("[s]", m->name));
        json_object_set_new(refs, "size", json_integer((json_int_t)m->size));
    }
    text = json_dumps(refs, JSON_COMPACT);
    buf_text(&out->refs, text);
    out->body = m->body;
    m->body = (struct buf){0};
    free(text);
    json_decref(refs);
    multipart_abort(m);
    return ERR_OK;
}

void multipart_abort(void *ctx)
{
    struct multipart *m = ctx;

    buf_free(&m->body);
    json_decref(m->files);
    free(m);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* multipart.c - see the header. What is beyond inline_max goes to a blob, all of it. */
#include "kinds/command/spec/multipart.h"

#include <jansson.h>
#include <stdlib.h>

struct bundle {
    size_t            inline_max;
    struct blobs_face blobs;
    struct buf        body;  /* while it may travel in the message */
    void             *blob;  /* NULL: there is none */
    const char       *name;  /* of the blob; borrowed */
    uint64_t          size;  /* of all files */
    uint64_t          begun; /* where the last one begins */
    json_t           *files; /* owned: [[name, size], ..] */
};

void *bundle_begin(const struct limits *limits, const struct blobs_face *blobs)
{
    struct bundle *b = xcalloc(1, sizeof *b);

    b->inline_max = limits->inline_max;
    b->blobs = *blobs;
    b->files = json_array();
    return b;
}

/* The size of the last file is known when the next one begins. */
static void end_file(struct bundle *b)
{
    size_t count = json_array_size(b->files);

    if (count)
        json_array_append_new(json_array_get(b->files, count - 1), json_integer((json_int_t)(b->size - b->begun)));
    b->begun = b->size;
}

static enum err append(struct bundle *b, const char *bytes, size_t len, struct fault *why)
{
    enum err e = ERR_OK;

    if (!b->blob && b->size > b->inline_max) {
        e = b->blobs.create(b->blobs.ctx, 0, &b->blob, &b->name, why);
        if (!e)
            e = b->blobs.append(b->blob, b->body.data, b->body.len, why);
        buf_free(&b->body);
    }
    if (e || b->blob)
        return e ? e : b->blobs.append(b->blob, bytes, len, why);
    buf_append(&b->body, bytes, len);
    return ERR_OK;
}

enum err bundle_feed(void *ctx, const char *part, bool is_first, const char *bytes, size_t len, struct fault *why)
{
    struct bundle *b = ctx;

    if (is_first) {
        json_t *name = json_string(part ? part : "");

        if (!name)
            return fault_set(why, ERR_BODY, "the name of a part is not UTF-8");
        end_file(b);
        json_array_append_new(b->files, json_pack("[o]", name));
    }
    if (!len)
        return ERR_OK;
    b->size += len;
    return append(b, bytes, len, why);
}

enum err bundle_end(void *ctx, struct args *args, struct taken *out, struct fault *why)
{
    struct bundle *b = ctx;
    json_t        *refs = json_pack("{s:O}", "files", b->files);
    char          *text;

    (void)args, (void)why;
    end_file(b);
    if (b->blob) {
        json_object_set_new(refs, "blobs", json_pack("[s]", b->name));
        json_object_set_new(refs, "size", json_integer((json_int_t)b->size));
    }
    text = json_dumps(refs, JSON_COMPACT);
    buf_text(&out->refs, text);
    out->body = b->body;
    b->body = (struct buf){0};
    free(text);
    json_decref(refs);
    bundle_abort(b);
    return ERR_OK;
}

void bundle_abort(void *ctx)
{
    struct bundle *b = ctx;

    buf_free(&b->body);
    json_decref(b->files);
    free(b);
}

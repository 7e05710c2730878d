/* SPDX-License-Identifier: Apache-2.0 */
/* patch.c - cuts a tar into pieces, and looks them up in the cached index of the last one.
 *
 * A piece ends after the time and checksum of a header, or after PIECE_BYTES. Those two fields change in every header
 * if the order of the files' times does, so the index has each piece with and without them. It may be stale or damaged:
 * only the id in the gateway's answer counts. */
#include "cli/program/patch.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cli/cache.h"
#include "cli/client/calls.h"
#include "cli/client/fetch.h"
#include "common/checksum.h"
#include "common/sha256.h"
#include "common/sys/tar.h"

#define CACHE_FOLDER "programs"
#define TAR_BYTES_MIN ((size_t)256 << 10) /* a smaller one is not worth an index */
#define PATCH_BYTES_MAX ((size_t)8 << 20) /* the gateway's limit */
#define PIECE_BYTES ((size_t)64 << 10)
#define KEY_DIGITS 16
#define SIZE_AT 124 /* in a header; the time and the checksum follow */
#define SIZE_BYTES 12
#define TIME_BYTES 20

struct patching {
    const struct buf *tar;
    const json_t     *known;  /* offsets in the base, by key; NULL: there is no base */
    json_t           *pieces; /* owned: the same for this tar */
    struct buf        patch;
    size_t            start, new_bytes, offset, length; /* of the step that is not written yet; start: in the tar */
};

static void end_step(struct patching *p)
{
    if (p->known && p->patch.len <= PATCH_BYTES_MAX) {
        buf_printf(&p->patch, "%zu %zu %zu\n", p->new_bytes, p->offset, p->length);
        buf_append(&p->patch, p->tar->data + p->start, p->new_bytes);
    }
    p->start += p->new_bytes + p->length;
    p->new_bytes = p->offset = p->length = 0;
}

static void add_new(struct patching *p, size_t len)
{
    if (p->length && len)
        end_step(p);
    p->new_bytes += len;
}

static void add_known(struct patching *p, size_t offset, size_t len)
{
    if (p->length && offset != p->offset + p->length)
        end_step(p);
    if (!p->length)
        p->offset = offset;
    p->length += len;
}

/* Adds these bytes of the tar to its index. Returns their offset in the base, or NULL. */
static const json_t *index_bytes(struct patching *p, size_t at, size_t len)
{
    struct checksum *sum = checksum_new();
    char             key[CHECKSUM_BYTES];

    checksum_add(sum, p->tar->data + at, len);
    checksum_hex(sum, key);
    checksum_free(sum);
    key[KEY_DIGITS] = '\0';
    json_object_set_new(p->pieces, key, json_integer((json_int_t)at));
    return json_object_get(p->known, key);
}

/* time_len: TIME_BYTES if these follow the len bytes, else 0. */
static void add_piece(struct patching *p, size_t at, size_t len, size_t time_len)
{
    const json_t *whole = index_bytes(p, at, len + time_len), *start = time_len ? index_bytes(p, at, len) : NULL;
    size_t        known_len = whole ? len + time_len : start ? len : 0;

    if (known_len)
        add_known(p, (size_t)json_integer_value(whole ? whole : start), known_len);
    add_new(p, len + time_len - known_len);
}

/* The tar is our own, and ends with empty headers. */
static void add_pieces(struct patching *p)
{
    size_t at = 0;

    for (size_t header = 0; header + TAR_BLOCK <= p->tar->len;) {
        size_t time_at = header + SIZE_AT + SIZE_BYTES;
        char   size[SIZE_BYTES + 1] = "";

        for (; time_at - at > PIECE_BYTES; at += PIECE_BYTES)
            add_piece(p, at, PIECE_BYTES, 0);
        add_piece(p, at, time_at - at, TIME_BYTES);
        at = time_at + TIME_BYTES;
        memcpy(size, p->tar->data + header + SIZE_AT, SIZE_BYTES);
        header += TAR_BLOCK + (strtoull(size, NULL, 8) + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK;
    }
    add_new(p, p->tar->len - at);
    end_step(p);
}

/* ---- uploading ---- */

/* The gateway may lack the base or fail to read it, or be short of space. Then the upload of the whole tar
 * either succeeds or gives the reason. */
static enum outcome put_patch(struct cli *cli, const struct buf *patch, const char *base, const char *id,
                              bool *is_stored)
{
    struct transfer t;
    json_t         *stored;
    enum outcome    o;

    transfer_init(&t, "PUT", "/programs?base=%s", base);
    t.content_type = "application/octet-stream";
    t.idempotency = id;
    t.body = patch->data;
    t.body_len = patch->len;
    o = fetch_shown(cli->http, &t, "sent", &t.sent, t.body_len);
    stored = o ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    *is_stored = !strcmp(text_of(stored, "id"), id);
    if (o == EXIT_REFUSED || t.status == 500 || t.status == 507)
        o = EXIT_OK;
    else if (o)
        complain("%s", t.reason);
    json_decref(stored);
    transfer_free(&t);
    return o;
}

static void name_index(char out[SHA256_HEX_BYTES])
{
    struct sha256 *sum = sha256_new();
    char          *here = realpath(".", NULL);

    if (here)
        sha256_add(sum, here, strlen(here));
    sha256_hex(sum, out);
    sha256_free(sum);
    free(here);
}

static bool is_id(const char *text) { return strspn(text, "0123456789abcdef") == 64 && !text[64]; }

enum outcome patch_upload(struct cli *cli, const struct buf *tar, const char *id, patch_fallback_fn *fallback,
                          const void *ctx)
{
    struct patching p = {.tar = tar};
    char            name[SHA256_HEX_BYTES];
    json_t         *last, *index;
    bool            is_stored = false;
    enum outcome    o = EXIT_OK;

    if (tar->len < TAR_BYTES_MIN)
        return fallback(cli, tar, ctx);
    name_index(name);
    last = cache_load(CACHE_FOLDER, name);
    p.known = is_id(text_of(last, "id")) ? json_object_get(last, "pieces") : NULL;
    p.pieces = json_object();
    add_pieces(&p);
    if (p.known && p.patch.len <= MIN(tar->len / 2, PATCH_BYTES_MAX))
        o = put_patch(cli, &p.patch, text_of(last, "id"), id, &is_stored);
    if (!o && !is_stored)
        o = fallback(cli, tar, ctx);
    index = json_pack("{s:s, s:o}", "id", id, "pieces", p.pieces);
    if (!o)
        cache_store(CACHE_FOLDER, name, index);
    json_decref(index);
    json_decref(last);
    buf_free(&p.patch);
    return o;
}

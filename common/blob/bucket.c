/* SPDX-License-Identifier: Apache-2.0 */
/* bucket.c - a gateway's requests for the blobs and marks in its bucket. */
#include "common/blob/bucket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/str.h"

/* ---- open and close ---- */

static enum err read_address(struct bucket *k, const char *text, struct object_address *out, struct fault *why)
{
    struct fault inner;

    k->address = xprintf("%s%s", text, text[strlen(text) - 1] == '/' ? "" : "/");
    if (object_read_prefix(k->address, out, &inner))
        return fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_BUCKET: %s", inner.detail);
    k->prefix = out->key;
    return ERR_OK;
}

static enum err connect_bucket(struct bucket *k, const struct blob_bucket_config *config, struct fault *why)
{
    struct object_address address;
    struct fault          inner;

    if (read_address(k, config->address, &address, why))
        return ERR_CONFIG;
    if (!*config->region)
        return fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_BUCKET needs its region: set MILLRACE_BLOB_BUCKET_REGION");
    if (!*config->credentials || !strcmp(config->credentials, "none"))
        return fault_set(why, ERR_CONFIG,
                         "MILLRACE_BLOB_BUCKET needs a source of credentials: set MILLRACE_BLOB_BUCKET_CREDENTIALS");
    if (s3_credentials_open(config->credentials, &k->credentials, &inner))
        return fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_BUCKET_CREDENTIALS: %s", inner.detail);
    if (s3_bucket_open(&(struct s3_bucket_config){address.bucket, config->region, config->endpoint, k->credentials},
                       &k->s3, &inner))
        return fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_BUCKET: %s", inner.detail);
    return ERR_OK;
}

enum err bucket_open(const struct blob_bucket_config *config, const atomic_bool *is_closing, struct bucket **out,
                     struct fault *why)
{
    struct bucket *k = xcalloc(1, sizeof *k);
    enum err       e = connect_bucket(k, config, why);

    k->call = (struct s3_call){is_closing, BLOB_BUCKET_PATIENCE_MS, NULL};
    if (e)
        bucket_close(k);
    else
        *out = k;
    return e;
}

void bucket_close(struct bucket *k)
{
    if (!k)
        return;
    s3_bucket_close(k->s3);
    s3_credentials_close(k->credentials);
    free(k->address);
    free(k);
}

void bucket_key(const struct bucket *k, const char *name, const char *mark, char out[BUCKET_KEY_BYTES])
{
    snprintf(out, BUCKET_KEY_BYTES, "%s%s%s", k->prefix, name, mark);
}

/* ---- errors ---- */

enum err bucket_result(struct bucket *k, enum err e, struct fault *why)
{
    struct fault inner;

    if (!e)
        return ERR_OK;
    inner = *why;
    atomic_store(&k->down_ms, mono_ms());
    return fault_set(why, ERR_BUCKET_DOWN, "the blob store (MILLRACE_BLOB_BUCKET) is not available: %s", inner.detail);
}

enum err bucket_check_wait(const struct bucket *k, int64_t queued_ms, struct fault *why)
{
    if (mono_ms() - queued_ms < BLOB_BUCKET_PATIENCE_MS / 2 || atomic_load(&k->down_ms) < queued_ms)
        return ERR_OK;
    return fault_set(why, ERR_BUCKET_DOWN, "the blob store (MILLRACE_BLOB_BUCKET) does not answer; try again later");
}

/* ---- reading ---- */

static enum err read_range(struct bucket *k, const char *name, int64_t offset, size_t len, struct buf *out,
                           struct object_version *version, struct fault *why)
{
    char     key[BUCKET_KEY_BYTES];
    enum err e;

    if (!blob_name_is_valid(name))
        return fault_set(why, ERR_NO_BLOB, "there is no blob of such a name");
    bucket_key(k, name, "", key);
    e = s3_read_range(k->s3, &k->call, key, offset, len, out, version, why);
    if (e == ERR_NO_OBJECT)
        return fault_set(why, ERR_NO_BLOB, "there is no blob %s", name);
    return bucket_result(k, e, why);
}

enum err bucket_find(struct bucket *k, const char *name, size_t tail_len, struct buf *tail, struct stored *out,
                     struct fault *why)
{
    struct object_version version = {0};
    struct buf            end = {0};
    char                  trailer[TRAILER_BYTES] = "";
    enum err              e = read_range(k, name, S3_FROM_END, tail_len + TRAILER_BYTES, &end, &version, why);

    if (!e && end.len >= TRAILER_BYTES) {
        end.len -= TRAILER_BYTES;
        memcpy(trailer, end.data + end.len, TRAILER_BYTES);
    }
    if (!e)
        e = trailer_read(trailer, version.size, name, &out->sum, why);
    if (!e)
        memcpy(out->etag, version.etag, sizeof out->etag);
    if (!e && tail && end.len)
        buf_append(tail, end.data, end.len);
    buf_free(&end);
    return e;
}

enum err bucket_read(struct bucket *k, const char *name, int64_t offset, size_t len, struct buf *out, struct fault *why)
{
    struct object_version version;
    size_t                before = out->len;
    enum err              e = read_range(k, name, offset, len, out, &version, why);

    if (!e && out->len - before != len)
        e = fault_set(why, ERR_IO, "blob %s is shorter in the bucket than it was", name);
    return e;
}

/* ---- writing ---- */

struct upload {
    struct bucket *bucket;
    char           key[BUCKET_KEY_BYTES];
    char           id[S3_UPLOAD_ID_BYTES]; /* "": the object is sent in one request */
};

static enum err sign(void *ctx, int part, struct buf *url, struct fault *why)
{
    const struct upload *u = ctx;
    struct bucket       *k = u->bucket;

    return *u->id ? s3_sign_part(k->s3, &k->call, u->key, u->id, part, url, why)
                  : s3_sign_put(k->s3, &k->call, u->key, url, why);
}

static enum err complete(const struct upload *u, char (*etags)[OBJECT_ETAG_BYTES], size_t count, struct fault *why)
{
    const char          **list = xcalloc(count, sizeof *list);
    struct object_version version;
    enum err              e;

    for (size_t i = 0; i < count; i++)
        list[i] = etags[i];
    e = s3_upload_complete(u->bucket->s3, &u->bucket->call, u->key, u->id, list, count, &version, why);
    free((void *)list);
    return e;
}

static enum err put_object(struct bucket *k, const char *name, const char *mark, const struct http_body *source,
                           struct fault *why)
{
    struct upload u = {.bucket = k};
    struct buf    address = {0};
    size_t        count = s3_part_count(source->size);
    char(*etags)[OBJECT_ETAG_BYTES] = xcalloc(count, sizeof *etags);
    struct fault ignored;
    enum err     e = ERR_OK;

    bucket_key(k, name, mark, u.key);
    buf_printf(&address, "%s%s%s", k->address, name, mark);
    if (count > 1)
        e = s3_upload_begin(k->s3, &k->call, u.key, "application/octet-stream", u.id, why);
    if (!e)
        e = s3_upload_parts(&(struct s3_transfer){k->call, address.data, sign, &u}, source, etags, why);
    if (!e && *u.id)
        e = complete(&u, etags, count, why);
    if (e && e != ERR_BUCKET_DOWN && *u.id) /* otherwise the sweep aborts it */
        (void)!s3_upload_abort(k->s3, &k->call, u.key, u.id, &ignored);
    free((void *)etags);
    buf_free(&address);
    return e == ERR_IO ? e : bucket_result(k, e, why);
}

enum err bucket_put(struct bucket *k, const char *name, int fd, const struct sum *s, struct fault *why)
{
    struct object_bytes    bytes;
    const struct http_body source = trailer_source(&bytes, fd, s);

    return put_object(k, name, "", &source, why);
}

/* Any other name is a new UUID. Two seals of one result at the same moment come from one attempt, with equal bytes. */
enum err bucket_seal(struct bucket *k, const char *name, int fd, const struct sum *s, struct blob_info *info,
                     struct fault *why)
{
    struct stored there;
    enum err      e = strlen(name) < JOB_ID_BYTES ? ERR_NO_BLOB : bucket_find(k, name, 0, NULL, &there, why);

    if (e != ERR_NO_BLOB)
        return e ? e : fault_set(why, ERR_WRONG_STATE, "there is a blob %s already", name);
    sum_describe(s, wall_ms(), info);
    return bucket_put(k, name, fd, s, why);
}

enum err bucket_mark(struct bucket *k, const char *name, const char *mark, struct fault *why)
{
    const int              none = -1;
    const struct http_body empty = s3_file_source(&none, 0);

    return put_object(k, name, mark, &empty, why);
}

enum err bucket_renew(struct bucket *k, const char *name, struct fault *why)
{
    struct stored stored;
    enum err      e = bucket_mark(k, name, MARK_USED, why);

    return e ? e : bucket_find(k, name, 0, NULL, &stored, why);
}

enum err bucket_delete(struct bucket *k, const char *name, const char *mark, bool is_single, struct fault *why)
{
    char key[BUCKET_KEY_BYTES];

    bucket_key(k, name, mark, key);
    return bucket_result(k, s3_delete(k->s3, &k->call, key, is_single, why), why);
}

/* ---- listing ---- */

static bool is_hex_mark(const char *mark, const char *start, size_t digits)
{
    size_t len = strlen(start);

    return !strncmp(mark, start, len) && strspn(mark + len, "0123456789abcdef") == digits && !mark[len + digits];
}

static bool is_ours(const char *name, const char *mark, int64_t size)
{
    if (!blob_name_is_valid(name))
        return false;
    if (!*mark)
        return size >= TRAILER_BYTES;
    return !size && (!strcmp(mark, MARK_USED) || is_hex_mark(mark, MARK_SENDER, CHECKSUM_BYTES - 1) ||
                     is_hex_mark(mark, MARK_SHA256, SHA256_BYTES - 1));
}

static enum err visit(const struct bucket *k, const struct s3_entry *entry, bucket_entry_fn *fn, void *ctx,
                      struct fault *why)
{
    const char *rest, *mark;
    char        name[BLOB_NAME_BYTES + 1]; /* one spare byte, so that an overlong name stays invalid */

    if (!starts_with(entry->key, k->prefix))
        return ERR_OK;
    rest = entry->key + strlen(k->prefix);
    mark = rest + strcspn(rest, "!");
    snprintf(name, sizeof name, "%.*s", (int)(mark - rest), rest);
    return is_ours(name, mark, entry->size) ? fn(ctx, name, mark, entry, why) : ERR_OK;
}

enum err bucket_each(struct bucket *k, const char *start, bucket_entry_fn *fn, void *ctx, struct fault *why)
{
    char     prefix[BUCKET_KEY_BYTES], token[S3_TOKEN_BYTES] = "";
    enum err e;

    bucket_key(k, start, "", prefix);
    do {
        struct s3_page page = {0};

        e = bucket_result(k, s3_list(k->s3, &k->call, prefix, token, S3_PAGE_MAX, &page, why), why);
        for (size_t i = 0; !e && i < page.count; i++)
            e = visit(k, &page.entries[i], fn, ctx, why);
        memcpy(token, page.next, sizeof token);
        s3_page_free(&page);
    } while (!e && *token);
    return e;
}

static enum err note_mark(void *ctx, const char *name, const char *mark, const struct s3_entry *entry,
                          struct fault *why)
{
    struct marks *m = ctx;

    (void)why;
    if (strcmp(name, m->name) != 0)
        return ERR_OK;
    if (!*mark || !strcmp(mark, MARK_USED))
        m->used_ms = entry->modified_ms > m->used_ms ? entry->modified_ms : m->used_ms;
    else if (starts_with(mark, MARK_SHA256))
        snprintf(m->sha256, sizeof m->sha256, "%s", mark + strlen(MARK_SHA256));
    else if (m->sender && !strcmp(mark, m->sender))
        m->has_sender = true;
    return ERR_OK;
}

enum err bucket_marks(struct bucket *k, struct marks *m, struct fault *why)
{
    return bucket_each(k, m->name, note_mark, m, why);
}

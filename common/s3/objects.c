/* SPDX-License-Identifier: Apache-2.0 */
/* objects.c - the operations of s3.h on objects and listings. */
#include <stdio.h>
#include <string.h>

#include "common/s3/bucket.h"
#include "common/s3/xml.h"

static bool read_version(void *out, const struct http_answer *a)
{
    return s3_answer_version(a, out) && ((const struct object_version *)out)->size >= 0;
}

struct start {
    struct object_version version;
    struct buf            bytes;
    size_t                wanted;
    bool                  is_cut; /* the server ignores Range, so we ended the answer */
};

static enum err receive_start(void *ctx, const struct http_answer *a, int64_t offset, const char *bytes, size_t len,
                              struct fault *why)
{
    struct start *s = ctx;
    size_t        room = s->wanted - (size_t)offset;

    s->bytes.len = (size_t)offset;
    buf_append(&s->bytes, bytes, len < room ? len : room);
    if (len <= room)
        return ERR_OK;
    s->is_cut = read_version(&s->version, a);
    return fault_set(why, ERR_BUCKET_DENIED, "the bucket's server sends more than the requested range");
}

static bool read_start(void *ctx, const struct http_answer *a)
{
    struct start *s = ctx;

    if (!read_version(&s->version, a))
        return false;
    if (!s->version.size)
        s->bytes.len = 0;
    return s->bytes.len == s->wanted || (int64_t)s->bytes.len == s->version.size;
}

/* An empty object has no range, so S3 answers 416. */
static enum err get_start(struct s3_bucket *b, const struct s3_call *call, const char *key, struct start *s,
                          struct fault *why)
{
    char              range[48], code[S3_CODE_BYTES] = "";
    struct http_pair  headers[] = {{"range", range}, {0}};
    struct s3_request r = {"GET", key, .headers = headers, .receive = receive_start, .read = read_start, .ctx = s};
    long              status;
    enum err          e;

    r.code = code;
    snprintf(range, sizeof range, "bytes=0-%zu", s->wanted - 1);
    e = s3_request(b, call, &r, &status, why);
    if (status == 416) {
        r.headers = NULL;
        e = s3_request(b, call, &r, &status, why);
    }
    if (e && status == 403 && why && !strcmp(code, "AccessDenied")) {
        size_t len = strlen(why->detail);

        snprintf(why->detail + len, sizeof why->detail - len,
                 "; without the permission s3:ListBucket, a missing object is also denied");
    }
    return s->is_cut ? ERR_OK : e;
}

enum err s3_read_start(struct s3_bucket *b, const struct s3_call *call, const char *key, size_t len, struct buf *bytes,
                       struct object_version *out, struct fault *why)
{
    struct start s = {.wanted = len ? len : 1};
    enum err     e = get_start(b, call, key, &s, why);

    if (!e && len)
        buf_append(bytes, s.bytes.data, s.bytes.len);
    if (!e)
        *out = s.version;
    buf_free(&s.bytes);
    return e;
}

enum err s3_head(struct s3_bucket *b, const struct s3_call *call, const char *key, struct object_version *out,
                 struct fault *why)
{
    struct object_version version = {0};
    long                  status;
    enum err              e =
        s3_request(b, call, &(struct s3_request){"HEAD", key, .read = read_version, .ctx = &version}, &status, why);

    /* An answer to HEAD has no body. The answer to GET names the cause, such as a token that must be renewed. */
    if (e == ERR_BUCKET_DENIED && status)
        return s3_read_start(b, call, key, 0, NULL, out, why);
    if (!e)
        *out = version;
    return e;
}

/* A server without versions may ignore the id, so the ETag decides. */
enum err s3_find_version(struct s3_bucket *b, const struct s3_call *call, const char *key,
                         const struct object_version *version, struct fault *why)
{
    const struct http_pair  query[] = {{"versionId", version->id}, {0}};
    struct object_version   found = {0};
    const struct s3_request request = {"HEAD", key, query, .read = read_version, .ctx = &found};
    enum err                e = s3_request(b, call, &request, NULL, why);

    if (!e && strcmp(found.etag, version->etag) != 0)
        return fault_set(why, ERR_NO_OBJECT, "%s no longer has the version %s", key, version->id);
    return e;
}

enum err s3_delete(struct s3_bucket *b, const struct s3_call *call, const char *key, bool is_single, struct fault *why)
{
    enum err e = s3_request(b, call, &(struct s3_request){"DELETE", key, .is_single = is_single}, NULL, why);

    return e == ERR_NO_OBJECT ? ERR_OK : e;
}

enum err s3_sign_get(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *version_id,
                     struct buf *url, struct fault *why)
{
    const struct http_pair query[] = {{"versionId", *version_id ? version_id : NULL}, {0}};

    return s3_sign(b, call, &(struct s3_request){"GET", key, .query = query}, url, why);
}

enum err s3_sign_put(struct s3_bucket *b, const struct s3_call *call, const char *key, struct buf *url,
                     struct fault *why)
{
    return s3_sign(b, call, &(struct s3_request){.method = "PUT", .key = key}, url, why);
}

static bool read_page(void *out, const struct http_answer *a) { return s3_xml_page(&a->body, out); }

enum err s3_list(struct s3_bucket *b, const struct s3_call *call, const char *prefix, const char *token, size_t limit,
                 struct s3_page *out, struct fault *why)
{
    char                   most[24];
    const struct http_pair query[] = {{"list-type", "2"},
                                      {"encoding-type", "url"},
                                      {"max-keys", most},
                                      {"prefix", prefix},
                                      {"continuation-token", *token ? token : NULL},
                                      {0}};
    struct s3_page         page = {0};
    enum err               e;

    snprintf(most, sizeof most, "%zu", limit);
    e = s3_check_key(b, call, prefix, why);
    if (!e)
        e = s3_request(b, call, &(struct s3_request){"GET", "", query, .read = read_page, .ctx = &page}, NULL, why);
    if (e)
        return e;
    *out = page;
    return ERR_OK;
}

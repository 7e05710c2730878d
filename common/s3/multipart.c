/* SPDX-License-Identifier: Apache-2.0 */
/* multipart.c - the operations of s3.h on multipart uploads. */
#include <stdio.h>
#include <string.h>

#include "common/s3/bucket.h"
#include "common/s3/source.h"
#include "common/s3/xml.h"

static bool read_upload(void *upload, const struct http_answer *a)
{
    return s3_xml_find(&a->body, "InitiateMultipartUploadResult/UploadId", upload, S3_UPLOAD_ID_BYTES);
}

enum err s3_upload_begin(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *content_type,
                         char upload[S3_UPLOAD_ID_BYTES], struct fault *why)
{
    const struct http_pair query[] = {{"uploads", ""}, {0}};
    struct http_pair       headers[S3_OBJECT_HEADERS];

    s3_object_headers(b, content_type, headers);
    return s3_request(b, call, &(struct s3_request){"POST", key, query, headers, .read = read_upload, .ctx = upload},
                      NULL, why);
}

/* The ETags come from workers, so they are escaped. */
static void put_parts(struct buf *xml, const char *const *etags, size_t count)
{
    buf_text(xml, "<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (size_t i = 0; i < count; i++) {
        buf_printf(xml, "<Part><PartNumber>%zu</PartNumber><ETag>\"", i + 1);
        for (const char *c = etags[i]; *c; c++)
            buf_printf(xml, strchr("<>&", *c) ? "&#%d;" : "%c", *c);
        buf_text(xml, "\"</ETag></Part>");
    }
    buf_text(xml, "</CompleteMultipartUpload>");
}

static bool read_completed(void *ctx, const struct http_answer *a)
{
    struct object_version *out = ctx, in_headers;
    char                   etag[OBJECT_ETAG_BYTES + 2];

    if (!s3_xml_find(&a->body, "CompleteMultipartUploadResult/ETag", etag, sizeof etag) ||
        !s3_read_etag(etag, out->etag))
        return false;
    s3_answer_version(a, &in_headers);
    memcpy(out->id, in_headers.id, sizeof out->id);
    return true;
}

static bool read_put(void *ctx, const struct http_answer *a) { return s3_answer_version(a, ctx); }

/* Garage accepts no empty part, so an upload that is still open is replaced with a PutObject. */
static enum err complete_empty(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *upload,
                               struct object_version *out, struct fault *why)
{
    struct http_pair headers[S3_OBJECT_HEADERS];
    enum err         e;

    s3_object_headers(b, NULL, headers);
    e = s3_request(b, call, &(struct s3_request){"PUT", key, NULL, headers, .read = read_put, .ctx = out}, NULL, why);
    out->size = 0;
    return e ? e : s3_upload_abort(b, call, key, upload, why);
}

enum err s3_upload_complete(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *upload,
                            const char *const *etags, size_t count, struct object_version *out, struct fault *why)
{
    const struct http_pair query[] = {{"uploadId", upload}, {0}};
    struct buf             xml = {0};
    struct http_body       body;
    long                   status;
    enum err               e;

    put_parts(&xml, etags, count);
    body = http_body_of(xml.data, xml.len);
    e = s3_request(b, call, &(struct s3_request){"POST", key, query, .body = &body, .read = read_completed, .ctx = out},
                   &status, why);
    buf_free(&xml);
    if (e == ERR_BUCKET_DENIED && status == 400 && count == 1 && !strcmp(etags[0], S3_EMPTY_ETAG))
        return complete_empty(b, call, key, upload, out, why);
    return e;
}

enum err s3_upload_abort(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *upload,
                         struct fault *why)
{
    const struct http_pair query[] = {{"uploadId", upload}, {0}};
    enum err               e;

    if (!*upload) /* a server might take the request for DeleteObject */
        return ERR_OK;
    e = s3_request(b, call, &(struct s3_request){"DELETE", key, .query = query}, NULL, why);
    return e == ERR_NO_OBJECT ? ERR_OK : e;
}

enum err s3_sign_part(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *upload, int number,
                      struct buf *url, struct fault *why)
{
    char                   text[16];
    const struct http_pair query[] = {{"partNumber", text}, {"uploadId", upload}, {0}};

    if (!*upload) /* a server might take the request for PutObject */
        return fault_set(why, ERR_NO_OBJECT, "the multipart upload has not begun");
    snprintf(text, sizeof text, "%d", number);
    return s3_sign(b, call, &(struct s3_request){"PUT", key, .query = query}, url, why);
}

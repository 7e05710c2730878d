/* SPDX-License-Identifier: Apache-2.0 */
/* s3.h - a client for one S3 bucket, for the process that holds the credentials. transfer.h moves an object's bytes.
 *
 * A function that takes a `struct s3_call` blocks, and may be called from any thread but the loop's. It repeats what
 * may pass (no connection, a stalled transfer, 5xx, SlowDown) with backoff, and fails with:
 *
 *   ERR_NO_OBJECT       the object, the bucket or the multipart upload does not exist
 *   ERR_BUCKET_DENIED   the server refuses the credentials, the action or the request
 *   ERR_BUCKET_DOWN     the patience has run out, or the call was cancelled
 *
 * A fault names the object and the server's error code, and never contains a signed URL or a credential.
 */
#ifndef MILLRACE_S3_H
#define MILLRACE_S3_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "common/job/object.h"

#define S3_UPLOAD_ID_BYTES 1024
#define S3_TOKEN_BYTES 2048
#define S3_PAGE_MAX 1000
#define S3_PARTS_MAX 10000

struct s3_call {
    const atomic_bool *is_cancelled; /* once it is set, the call ends within a second */
    int64_t            patience_ms;  /* how long it goes on without progress, whether the server is down or silent */

    const _Atomic int64_t *excused_ms; /* mono; time before it costs no patience. May be NULL */
};

/* ---- the loop's thread; nothing here uses the network ---- */

struct s3_credentials;
struct s3_bucket;

/* source: as the operator names it. ERR_CONFIG: no such source, or a variable or file that it needs is missing. */
enum err s3_credentials_open(const char *source, struct s3_credentials **out, struct fault *why) MUST_CHECK;
void     s3_credentials_close(struct s3_credentials *c); /* accepts NULL */

struct s3_bucket_config {
    const char            *name, *region; /* copied */
    const char            *endpoint;      /* copied; NULL or "": AWS */
    struct s3_credentials *credentials;   /* borrowed; several buckets may share them */
};

/* ERR_CONFIG. */
enum err s3_bucket_open(const struct s3_bucket_config *config, struct s3_bucket **out, struct fault *why) MUST_CHECK;
void     s3_bucket_close(struct s3_bucket *b); /* accepts NULL */

/* Requests server-side encryption for the objects of multipart uploads; call it before the first request. algorithm and
 * kms_key are copied, and "" leaves their header out. The URLs of s3_sign_put do not request it. */
void s3_bucket_set_encryption(struct s3_bucket *b, const char *algorithm, const char *kms_key);

/* ---- objects ---- */

enum err s3_head(struct s3_bucket *b, const struct s3_call *call, const char *key, struct object_version *out,
                 struct fault *why) MUST_CHECK;

/* ERR_OK if this version, which has an id, can still be read. */
enum err s3_find_version(struct s3_bucket *b, const struct s3_call *call, const char *key,
                         const struct object_version *version, struct fault *why) MUST_CHECK;

/* Appends the first `len` bytes of the object, or all of a shorter or empty one. out->size is that of the whole. */
enum err s3_read_start(struct s3_bucket *b, const struct s3_call *call, const char *key, size_t len, struct buf *bytes,
                       struct object_version *out, struct fault *why) MUST_CHECK;

#define S3_FROM_END (-1)

/* Appends up to len (> 0) bytes from offset on, or with S3_FROM_END the last ones. ERR_NO_OBJECT only if the server
 * says that the key is missing; a missing bucket is ERR_BUCKET_DENIED. why must not be NULL. */
enum err s3_read_range(struct s3_bucket *b, const struct s3_call *call, const char *key, int64_t offset, size_t len,
                       struct buf *bytes, struct object_version *out, struct fault *why) MUST_CHECK;

/* ERR_OK also if there is no such object. is_single: no repeats, for a decision that is soon out of date. */
enum err s3_delete(struct s3_bucket *b, const struct s3_call *call, const char *key, bool is_single,
                   struct fault *why) MUST_CHECK;

struct s3_entry {
    char   *key; /* owned; decoded, with the prefix */
    char    etag[OBJECT_ETAG_BYTES];
    int64_t size, modified_ms;
};

struct s3_page {
    struct s3_entry *entries;              /* owned */
    size_t           count;                /* may be 0 although more pages follow */
    char             next[S3_TOKEN_BYTES]; /* "": this is the last page */
};

/* Lists at most `limit` (1 to S3_PAGE_MAX) keys that begin with prefix. token: "" or `next` of the page before. */
enum err s3_list(struct s3_bucket *b, const struct s3_call *call, const char *prefix, const char *token, size_t limit,
                 struct s3_page *out, struct fault *why) MUST_CHECK;
void     s3_page_free(struct s3_page *page);

/* ---- multipart uploads: the object changes only at s3_upload_complete ---- */

enum err s3_upload_begin(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *content_type,
                         char upload[S3_UPLOAD_ID_BYTES], struct fault *why) MUST_CHECK;

/* etags: of the parts 1 to count. Fills out->etag and out->id. ERR_NO_OBJECT: the upload was aborted, or was completed
 * by a request whose answer got lost. */
enum err s3_upload_complete(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *upload,
                            const char *const *etags, size_t count, struct object_version *out,
                            struct fault *why) MUST_CHECK;

/* ERR_OK also if there is no such upload. */
enum err s3_upload_abort(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *upload,
                         struct fault *why) MUST_CHECK;

/* begun_ms: wall; -1 if the server does not say. An error ends the listing. */
typedef enum err s3_upload_fn(void *ctx, const char *key, const char *upload, int64_t begun_ms, struct fault *why);

/* Calls fn for each open upload whose key begins with prefix. */
enum err s3_each_upload(struct s3_bucket *b, const struct s3_call *call, const char *prefix, s3_upload_fn *fn,
                        void *ctx, struct fault *why) MUST_CHECK;

/* ---- signed URLs, valid for some minutes. Signing blocks only to fetch credentials, or for a key with ".." ---- */

/* Appends the URL and a NUL. version_id: "" for the current version. */
enum err s3_sign_get(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *version_id,
                     struct buf *url, struct fault *why) MUST_CHECK;

/* For the whole object in one request. s3_upload_parts can send it, as the only part. */
enum err s3_sign_put(struct s3_bucket *b, const struct s3_call *call, const char *key, struct buf *url,
                     struct fault *why) MUST_CHECK;

/* number: from 1. */
enum err s3_sign_part(struct s3_bucket *b, const struct s3_call *call, const char *key, const char *upload, int number,
                      struct buf *url, struct fault *why) MUST_CHECK;

#endif

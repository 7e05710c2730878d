/* SPDX-License-Identifier: Apache-2.0 */
/* transfer.h - downloads and uploads an object through signed URLs, so the caller needs no credentials.
 *
 * The calls block and fail like those of s3.h. A large object moves in several parts at a time, a failed part is
 * repeated alone, and memory does not grow with the object. The parts have threads of their own, which call `sign` and
 * `read` one at a time.
 */
#ifndef MILLRACE_S3_TRANSFER_H
#define MILLRACE_S3_TRANSFER_H

#include "common/net/exchange.h"
#include "common/s3/s3.h"

/* Appends a signed URL and a NUL. part: its number from 1, or 0 for a download. It is called when a URL is first needed
 * and again before each repeat, because the last one may have expired. ERR_BUCKET_DOWN is repeated like an error of
 * the bucket; any other error ends the transfer. */
typedef enum err s3_sign_fn(void *ctx, int part, struct buf *url, struct fault *why);

struct s3_transfer {
    struct s3_call call;
    const char    *address; /* s3://BUCKET/KEY, for faults */
    s3_sign_fn    *sign;
    void          *ctx; /* for sign */
};

/* Loads libcurl, once; from the loop's thread. s3_bucket_open does it too. ERR_CONFIG. */
enum err s3_load(struct fault *why) MUST_CHECK;

/* Writes the object into fd at the offsets 0 to version->size. Also ERR_OBJECT_CHANGED: any answer has another ETag or
 * size than `version`; ERR_DISK_FULL, ERR_IO: of fd. */
enum err s3_download(const struct s3_transfer *t, const struct object_version *version, int fd,
                     struct fault *why) MUST_CHECK;

/* A source that reads *fd, which is borrowed. */
struct http_body s3_file_source(const int *fd, int64_t size);

/* Into how many parts an upload of this size is divided: 1 to S3_PARTS_MAX. */
size_t s3_part_count(int64_t size);

/* Uploads all parts of a multipart upload, and sends a part again if its ETag shows that it arrived damaged. etags:
 * s3_part_count(source->size) of them. */
enum err s3_upload_parts(const struct s3_transfer *t, const struct http_body *source, char (*etags)[OBJECT_ETAG_BYTES],
                         struct fault *why) MUST_CHECK;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* bucket.h - blobs as objects of a bucket. Private to this folder; all calls but open and close block.
 *
 *   PREFIX/NAME             the blob's bytes, then TRAILER_BYTES with what NAME.sum says in a directory
 *   PREFIX/NAME!used        empty marks: the blob's time to live began anew when this one was written,
 *   PREFIX/NAME!by-HASH     a sender of the blob,
 *   PREFIX/NAME!sha256-HEX  its digest, if that was computed after the seal
 *
 * With a trailer, one request returns a blob's size and checksum and all of a small one, on any server. "!" sorts
 * before every character of a name, so a listing has each blob's marks directly after it.
 */
#ifndef MILLRACE_BLOB_BUCKET_H
#define MILLRACE_BLOB_BUCKET_H

#include "common/blob/blob_impl.h"
#include "common/s3/transfer.h"

#define TRAILER_BYTES 256
#define MARK_USED "!used"
#define MARK_SENDER "!by-"
#define MARK_SHA256 "!sha256-"
#define BUCKET_KEY_BYTES (OBJECT_KEY_MAX + 1)
#define BLOB_BUCKET_PATIENCE_MS 8000 /* of one call; less than a stopping gateway waits for its requests */

/* ---- trailer.c: also for workers ---- */

/* ERR_IO: the object, of object_size bytes, is not a blob. */
enum err trailer_read(const char trailer[TRAILER_BYTES], int64_t object_size, const char *name, struct sum *out,
                      struct fault *why) MUST_CHECK;

/* The object for the blob in a file. */
struct object_bytes {
    int     fd;
    int64_t blob_size;
    char    trailer[TRAILER_BYTES];
};

/* Fills o, which the source borrows. */
struct http_body trailer_source(struct object_bytes *o, int fd, const struct sum *s);

/* ---- bucket.c ---- */

struct bucket {
    struct s3_credentials *credentials;
    struct s3_bucket      *s3;
    char                  *address; /* s3://BUCKET/PREFIX/ */
    const char            *prefix;  /* points into address; "" or ends with a slash */
    struct s3_call         call;
    _Atomic int64_t        down_ms; /* mono: when a call last failed */
};

/* ERR_CONFIG. */
enum err bucket_open(const struct blob_bucket_config *config, const atomic_bool *is_closing, struct bucket **out,
                     struct fault *why) MUST_CHECK;
void     bucket_close(struct bucket *k); /* accepts NULL */

/* mark: "" for the blob itself. */
void bucket_key(const struct bucket *k, const char *name, const char *mark, char out[BUCKET_KEY_BYTES]);

/* Turns the result of an S3 call into ERR_OK or ERR_BUCKET_DOWN: refused credentials and a missing bucket are the
 * operator's to repair, and say nothing about a blob. */
enum err bucket_result(struct bucket *k, enum err e, struct fault *why);

/* ERR_BUCKET_DOWN for work that has waited for a thread since queued_ms (mono), longer than a call may take, while
 * other calls failed. This keeps the queue short while the bucket is silent. */
enum err bucket_check_wait(const struct bucket *k, int64_t queued_ms, struct fault *why) MUST_CHECK;

struct stored {
    struct sum sum;
    char       etag[OBJECT_ETAG_BYTES];
};

/* Also appends the blob's last tail_len bytes, or all of a shorter one, to tail, which is NULL if tail_len is 0.
 * ERR_NO_BLOB, ERR_IO, ERR_BUCKET_DOWN. */
enum err bucket_find(struct bucket *k, const char *name, size_t tail_len, struct buf *tail, struct stored *out,
                     struct fault *why) MUST_CHECK;

/* Appends exactly len (> 0) bytes. The same errors. */
enum err bucket_read(struct bucket *k, const char *name, int64_t offset, size_t len, struct buf *out,
                     struct fault *why) MUST_CHECK;

/* Uploads the blob in fd, replacing any of that name. ERR_BUCKET_DOWN, ERR_IO. */
enum err bucket_put(struct bucket *k, const char *name, int fd, const struct sum *s, struct fault *why) MUST_CHECK;

/* The same unless the name is that of a result which exists: ERR_WRONG_STATE. Fills info. */
enum err bucket_seal(struct bucket *k, const char *name, int fd, const struct sum *s, struct blob_info *info,
                     struct fault *why) MUST_CHECK;

/* mark: "" deletes the blob. is_single: as for s3_delete. */
enum err bucket_delete(struct bucket *k, const char *name, const char *mark, bool is_single,
                       struct fault *why) MUST_CHECK;

/* Restarts the time to live of a blob that was just found, and then finds it again: a sweep may have deleted it before
 * the mark was written. Errors as of bucket_find. */
enum err bucket_renew(struct bucket *k, const char *name, struct fault *why) MUST_CHECK;

enum err bucket_mark(struct bucket *k, const char *name, const char *mark, struct fault *why) MUST_CHECK;

/* name and mark are borrowed; mark is "" for a blob. */
typedef enum err bucket_entry_fn(void *ctx, const char *name, const char *mark, const struct s3_entry *entry,
                                 struct fault *why);

/* Calls fn for each blob and mark whose key begins so after the prefix, in order. Other objects are skipped. */
enum err bucket_each(struct bucket *k, const char *start, bucket_entry_fn *fn, void *ctx, struct fault *why) MUST_CHECK;

struct marks {
    const char *name;   /* in: of the blob */
    const char *sender; /* in: the mark to look for, or NULL */
    bool        has_sender;
    int64_t     used_ms; /* wall: when the blob was written or last renewed */
    char        sha256[SHA256_BYTES];
};
enum err bucket_marks(struct bucket *k, struct marks *m, struct fault *why) MUST_CHECK;

/* ---- bucket_sweep.c ---- */

/* As dir_walk, and adds to its results. Also deletes marks without a blob, and aborts abandoned uploads of blobs.
 * last: the name after which naming continues; updated. */
enum err bucket_walk(struct bucket *k, struct walk *w, char last[BLOB_NAME_BYTES], struct fault *why) MUST_CHECK;

/* ---- senders.c ---- */

#define SENDER_MARK_BYTES (sizeof MARK_SENDER + CHECKSUM_BYTES)
void sender_mark(const char *sender, char out[SENDER_MARK_BYTES]);

#endif

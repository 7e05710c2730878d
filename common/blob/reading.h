/* SPDX-License-Identifier: Apache-2.0 */
/* reading.h - how a gateway reads blobs, from the directory or the bucket.
 *
 * The loop waits for neither: the work runs on a thread. The callback comes later, or inside the call if the work is
 * refused. A gateway keeps no copies, so it never finds a blob that another gateway has deleted.
 *
 * ERR_NO_BLOB means that neither the directory nor the bucket has the blob. Whatever keeps the bucket from saying so is
 * ERR_BUCKET_DOWN. Every call may also fail with ERR_BLOB_DIR_HANGS.
 */
#ifndef MILLRACE_BLOB_READING_H
#define MILLRACE_BLOB_READING_H

#include "common/blob/blob.h"

/* Of a worker: whether its gateway has said so. */
bool blob_has_bucket(const struct blob_store *b);

/* Whether the directory is on a file system of this machine, so that the loop may use sendfile. */
bool blob_dir_is_local(const struct blob_store *b);

/* ---- one question about one blob ---- */

struct blob_query {
    const char *name;         /* copied */
    const char *sender;       /* copied; the blob counts as missing unless this sender is recorded. NULL: any */
    bool        is_renewing;  /* restarts the blob's time to live */
    bool        wants_digest; /* info.sha256 is also filled if only blob_copy_by_digest has computed it */
    bool        skips_older;  /* with a bucket, a blob that is only in the directory counts as missing */
    int64_t     offset;       /* the bytes to read; fewer come if the blob ends earlier */
    size_t      len;
};

struct blob_found {
    struct blob_info info;
    const char      *bytes; /* borrowed */
    size_t           len;
};

/* found: NULL after an error. ERR_NO_BLOB, ERR_BUCKET_DOWN, ERR_IO. */
typedef void blob_found_fn(void *ctx, enum err e, const struct fault *why, const struct blob_found *found);

/* Equal queries that wait at the same time share their calls, and are answered in order. */
void blob_look_up(struct blob_store *b, const struct blob_query *query, blob_found_fn *done, void *ctx);

/* ---- any work that reads blobs ---- */

typedef enum err blob_work_fn(void *ctx, struct fault *why);
typedef void     blob_worked_fn(void *ctx, enum err e, const struct fault *why);
typedef void     blob_overdue_fn(void *ctx, const struct fault *why);

/* Runs work on a thread of the store, where it may block, and passes its result to done. If the bucket is down or the
 * store is closing, work may be skipped, and done gets an error. */
void blob_run(struct blob_store *b, blob_work_fn *work, blob_worked_fn *done, void *ctx);

/* The same for work that a client waits for. If the directory hangs, the work is refused. If it begins to hang, overdue
 * is called once, unless it is NULL. The work may still be running then, so ctx must live until done, which gets the
 * same error, perhaps never. */
void blob_try(struct blob_store *b, blob_work_fn *work, blob_overdue_fn *overdue, blob_worked_fn *done, void *ctx);

/* Reads one blob through a buffer that grows while the reads follow each other. It holds no descriptor. Open and read
 * block, so they belong in the work of blob_try or of a stream. */
struct blob_reader;

/* is_whole: all of the blob will be read, so a small one comes with the first request. Errors as of blob_look_up. */
enum err blob_reader_open(struct blob_store *b, const char *name, bool is_whole, struct blob_reader **out,
                          struct fault *why) MUST_CHECK;

const struct blob_info *blob_reader_info(const struct blob_reader *r);

/* The range must lie within the blob. If a blob of the bucket is read from start to end and has a wrong checksum, its
 * last bytes are withheld: ERR_IO. */
enum err blob_reader_read(struct blob_reader *r, int64_t offset, void *out, size_t len, struct fault *why) MUST_CHECK;

void blob_reader_free(struct blob_reader *r); /* accepts NULL */

/* ---- a response that is made of blobs ---- */

struct blob_source {
    void *ctx;
    /* May use readers. Up to len bytes at offset, asked for in order; 0: the end, -1: an error. */
    int64_t (*read)(void *ctx, uint64_t offset, char *out, size_t len);
    void (*close)(void *ctx); /* on the loop, when no read is running */
};

#define BLOB_STREAM_IDLE (-2)

/* Reads a source ahead, on a thread. */
struct blob_stream;

/* size: how much to read at most; -1: to the end. wake is called once after each BLOB_STREAM_IDLE. */
struct blob_stream *blob_stream_new(struct blob_store *b, const struct blob_source *source, int64_t size,
                                    void (*wake)(void *ctx), void *ctx);

/* As the source's read, or BLOB_STREAM_IDLE. */
int64_t blob_stream_read(struct blob_stream *s, char *out, size_t len);

/* Closes the source, now or when its read returns. Accepts NULL. */
void blob_stream_free(struct blob_stream *s);

#endif

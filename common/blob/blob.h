/* SPDX-License-Identifier: Apache-2.0 */
/* blob.h - inputs and results that are too large for messages and records.
 *
 * A blob is written once, under a temporary name, and exists from its seal on,
 * whole or not at all; then it never changes. Three backends: a directory that
 * gateways and workers share; a bucket, for gateways; and a gateway's /blobs over
 * HTTP, for workers that share no directory (theirs is then a cache).
 *
 *   writing:  blob_begin -> blob_append*, or blob_await and bytes written through blob_writer_fd
 *             -> blob_seal (durable and named) or blob_abort
 *   reading:  blob_open (a directory; blocks) or blob_fetch (a worker); a gateway uses reading.h
 *
 * What they are called: common/job/blobname.h. Beside each blob lies a small file NAME.sum: its size and checksum.
 *
 * All calls come from the loop's thread. What may wait for a disk or a network
 * runs on the store's own threads and answers by a callback, never from inside
 * the call. Appended bytes are written behind the caller's back: what goes wrong
 * is told by a later append, or by the seal.
 *
 * While the directory hangs, a worker's calls wait. A gateway's fail with ERR_BLOB_DIR_HANGS, and may then answer inside
 * the call; what a thread had begun may still take effect.
 *
 * A cache never fails for its own fill: where a copy or a result finds no room,
 * the copies go that were lent out longest ago.
 */
#ifndef MILLRACE_BLOB_H
#define MILLRACE_BLOB_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "common/job/blobname.h"
#include "common/checksum.h"
#include "common/err.h"
#include "common/net/tls.h"

struct blob_store;  /* one per process */
struct blob_writer; /* one blob that is being written */

/* The settings MILLRACE_BLOB_BUCKET and MILLRACE_BLOB_BUCKET_*. */
struct blob_bucket_config {
    const char *address; /* NULL or "": there is no bucket */
    const char *region, *endpoint, *credentials;
};

struct blob_config {
    const char *dir;         /* made if absent (its parent must be there) */
    const char *url;         /* NULL or "": dir is shared. Else http://host:port of a gateway, dir a cache */
    const char *key;         /* bearer key for url; NULL or "": none */
    int64_t     quota_bytes; /* of all blobs in dir; 0: as much as the disk holds */
    int64_t     cache_bytes; /* with a url: unused copies are deleted to stay within this; 0: no limit */
    int64_t     patience_ms; /* behind a url: fetches and seals are repeated for so long while the gateway is away */
    struct tls_files tls;    /* for a url with https. Authorities are trusted beside those of the system. The names live
                                as long as the store */
    struct blob_bucket_config bucket; /* new blobs go there; dir holds them while they are written, and older ones */
    bool is_gateway; /* marks dir as served, and does not wait while it hangs */
    const _Atomic int64_t *excused_ms; /* mono; time before it costs no patience. NULL, or lives as long as the store */
};

struct blob_info {
    int64_t size;
    int64_t sealed_ms;           /* wall */
    char    sum[CHECKSUM_BYTES]; /* hex: the ETag; of the bytes from head on, then of those in front of it */
    int64_t head;                /* 0 where nothing was filled in at the end. Who serves a blob says it in: */
    char    sha256[65];          /* hex, lower case; "" when nobody asked for it */
    bool    was_there;           /* of blob_seal_by_digest */
    bool    is_copy;             /* in a worker's cache */
};
#define BLOB_HEAD_HEADER "Millrace-Blob-Head" /* HTTP: without it a receiver cannot check the sum of such a blob */
#define BLOB_SPARE_MARK "-00" /* after the job's id in the name of a spare copy; no other number has leading zeros */
#define BLOB_BUCKET_HEADER "Millrace-Blob-Bucket" /* HTTP: the gateway has a bucket, and signs URLs for it */

/* ERR_CONFIG when the directory cannot be made or written to. Measures what is there for the quota. */
enum err blob_store_open(uv_loop_t *loop, const struct blob_config *config, struct blob_store **out,
                         struct fault *why) MUST_CHECK;

/* Whether the gateway behind a url takes the key and keeps blobs, so that a mistake is found at the start and not by
 * the first large job. Blocks for some seconds at most. ERR_CONFIG; ERR_OK also while the gateway cannot be asked. */
enum err blob_store_try(struct blob_store *b, struct fault *why) MUST_CHECK;

/* Waits for what runs on its threads, unless that hangs; callbacks outstanding are made with ERR_IO, and what was being sealed is not
 * there. Writers have ended before. What is there can still be opened, nothing else be begun. Not from inside a
 * callback of this module. Accepts NULL. */
void blob_store_stop(struct blob_store *b);

/* Stops it, if need be, and frees it; the loop runs once more behind it. Accepts NULL. */
void blob_store_close(struct blob_store *b);

/* Whether calls on the directory have not returned for some seconds. Accepts NULL. */
bool blob_dir_hangs(const struct blob_store *b);

/* Whether this error says nothing about the blob, so that a later call may succeed. */
static inline bool blob_is_unreachable(enum err e) { return e == ERR_BUCKET_DOWN || e == ERR_BLOB_DIR_HANGS; }

/* ---- writing -------------------------------------------------------------- */

/* Begins a blob; a thread creates its file. size: bytes that will come, -1: not known; space for them is allocated, so
 * that blob_await reports a full disk. head: that many bytes in front are left free and given to blob_seal (the header of
 * a format that says in front what only the end knows). ERR_DISK_FULL (the quota), ERR_PARAM (no name). */
enum err blob_begin(struct blob_store *b, const char *name, int64_t size, size_t head, struct blob_writer **out,
                    struct fault *why) MUST_CHECK;

/* Whether the file is not open yet, or so many appended bytes are unwritten that no more should come. False after an
 * error. */
bool blob_writer_is_behind(const struct blob_writer *w);

/* ERR_DISK_FULL, ERR_IO. */
typedef void blob_ready_fn(void *ctx, enum err e, const struct fault *why);

/* For a writer that is behind: calls fn once, when it no longer is. Another call replaces fn; a seal or an abort cancels
 * it. */
void blob_await(struct blob_writer *w, blob_ready_fn *fn, void *ctx);

/* Copies bytes to the end, also if the writer is behind. ERR_DISK_FULL, ERR_IO, also of earlier calls; the writer is to
 * be aborted then. */
enum err blob_append(struct blob_writer *w, const void *bytes, size_t len, struct fault *why) MUST_CHECK;

/* The bytes of its buffer, without those that are on their way to the disk. */
size_t blob_writer_memory(const struct blob_writer *w);

const char *blob_writer_name(const struct blob_writer *w);

/* Borrowed descriptor, -1 until the file is open, for an executor that writes all of the bytes itself, size of them if
 * that was given to blob_begin. Where it was not they take their part of the quota at the seal. */
int blob_writer_fd(const struct blob_writer *w);

typedef void blob_done_fn(void *ctx, enum err e, const struct fault *why, const struct blob_info *info);

/* Takes w. Puts head (as many bytes as blob_begin left free, NULL for none) in front, makes the bytes durable
 * and gives them their name; done is told. sum: of bytes written through the descriptor, as the writer of them
 * computed it; NULL: of what was appended. wanted_sha256: hex that the bytes must have, NULL: not asked
 * (head must be 0 then). ERR_DIGEST, ERR_WRONG_STATE (the name exists), ERR_DISK_FULL, ERR_IO: nothing is left behind.
 * ERR_BUCKET_DOWN: the blob may be there nevertheless, whole, until it is swept. */
void blob_seal(struct blob_writer *w, const void *head, const char *sum, const char *wanted_sha256, blob_done_fn *done,
               void *ctx);

/* The same for a blob that is called by what it holds (blob_name_digest; info->sha256 tells which it is), whatever name
 * it was begun with. One that is there already does as well, and begins its time anew: info->was_there. Only for a
 * gateway. */
void blob_seal_by_digest(struct blob_writer *w, const void *head, blob_done_fn *done, void *ctx);

/* The same for a copy of the sealed blob `name`, for which blob_open reports the SHA-256 from then on. Nothing is copied
 * if the digest's blob is there. ERR_NO_BLOB, ERR_DISK_FULL, ERR_BUSY, ERR_IO. */
void blob_copy_by_digest(struct blob_store *b, const char *name, blob_done_fn *done, void *ctx);

/* was_known: the sender was recorded before, or none was, as of a blob that release 0.2.0 stored. */
typedef void blob_sender_fn(void *ctx, enum err e, const struct fault *why, bool was_known);

/* Records that this sender has sent such a blob. The record lies beside the blob, so it does not depend on Redis.
 * ERR_DISK_FULL, ERR_IO, ERR_BUCKET_DOWN. */
void blob_add_sender(struct blob_store *b, const char *name, const char *sender, blob_sender_fn *done, void *ctx);

/* Takes w; nothing is left behind once what was being written is. Accepts NULL. */
void blob_abort(struct blob_writer *w);

/* ---- reading --------------------------------------------------------------- */

/* Opens a sealed blob of the directory, never one of the bucket; *fd is owned by the caller. Blocks, so it belongs on a
 * thread. ERR_NO_BLOB, ERR_IO. */
enum err blob_open(struct blob_store *b, const char *name, int *fd, struct blob_info *info,
                   struct fault *why) MUST_CHECK;

/* Closes a descriptor of a file in the directory on a thread, since that may wait too. Accepts -1. */
void blob_close(struct blob_store *b, int fd);

typedef void blob_opened_fn(void *ctx, enum err e, const struct fault *why, int fd, const struct blob_info *info);

/* The same with either backend, later; fd is taken by the callback. */
void blob_fetch(struct blob_store *b, const char *name, blob_opened_fn *done, void *ctx);

/* Removes a blob from a worker's cache, later, if it is only a copy. */
void blob_drop_copy(struct blob_store *b, const char *name);

/* names: NUL-terminated, borrowed for the callback. */
typedef void blob_names_fn(void *ctx, enum err e, const char *const *names, size_t count);

/* Names of the sealed blobs that begin with prefix (at least a whole UUID), in no order, with either backend. */
void blob_list(struct blob_store *b, const char *prefix, blob_names_fn *done, void *ctx);

struct blob_row {
    char    name[BLOB_NAME_BYTES];
    int64_t size;
};
typedef void blob_rows_fn(void *ctx, enum err e, const struct fault *why, const struct blob_row *rows, size_t count);

/* The same with sizes, for a gateway. ERR_PARAM, ERR_IO, ERR_BUCKET_DOWN. */
void blob_list_sizes(struct blob_store *b, const char *prefix, blob_rows_fn *done, void *ctx);

/* ---- keeping house ----------------------------------------------------------- */

/* Whether a gateway has read this directory in the last minutes; behind a url always. */
bool blob_is_served(const struct blob_store *b);

struct blob_usage {
    int64_t bytes, count; /* sealed blobs, as last measured, and what was written here since */
};
struct blob_usage blob_usage(const struct blob_store *b);

/* By how much the disk or the quota is too small for more bytes; 0: they fit. The reserve is room for writes that
 * nobody announces: DISK_RESERVE of the disk or the quota (disk_space.h). With a
 * bucket only the quota counts: deleting blobs would free no disk. Nor would it while the directory hangs: then all is 0.
 * The disk is measured each second, and after this store's own writes and blob_run unless the space is ample. */
struct blob_lack {
    int64_t bytes, with_reserve;
    bool    is_hopeless; /* they exceed the whole disk or quota */
};
struct blob_lack blob_lack(struct blob_store *b, int64_t bytes);

/* Whether so much is free beyond these bytes that the last measurement is recent enough. */
bool blob_space_is_ample(const struct blob_store *b, int64_t bytes);

typedef void blob_measured_fn(void *ctx);

/* Measures the disk anew, for what other processes have just written. done is called inside the call if the space is
 * ample for these bytes, or cannot be measured. */
void blob_measure(struct blob_store *b, int64_t bytes, blob_measured_fn *done, void *ctx);
void blob_measure_later(struct blob_store *b, blob_measured_fn *done, void *ctx); /* always, and never inside the call */

/* The used shares of the directory's disk and of the quota, if blobs of `reclaimable` bytes were deleted. 0 where there
 * is no limit. */
struct blob_fullness {
    double disk, quota;
};
struct blob_fullness blob_fullness(struct blob_store *b, int64_t reclaimable);

/* The directory's disk, in bytes; 0 while it hangs. */
struct blob_disk {
    int64_t size, free;
};
struct blob_disk blob_disk(struct blob_store *b);

typedef void blob_removed_fn(void *ctx, enum err e, const struct fault *why, struct blob_usage removed);

/* For a gateway: deletes a blob, unless it was renewed within min_age_ms. ERR_NO_BLOB, ERR_IO, ERR_BUCKET_DOWN. */
void blob_remove(struct blob_store *b, const char *name, int64_t min_age_ms, blob_removed_fn *done, void *ctx);

/* The same without an answer, and also after a hang. Behind a url it leaves the cache and the gateway. */
void blob_discard(struct blob_store *b, const char *name);

/* e: ERR_IO if the store is closing, or ERR_BUCKET_DOWN. */
typedef void blob_purged_fn(void *ctx, enum err e, struct blob_usage removed);

/* Removes those of these blobs that are in the directory or the bucket, and answers when their room is free.
 * A name may be followed by a space and a min_age_ms, as for blob_remove. */
void blob_purge(struct blob_store *b, const char *const *names, size_t count, blob_purged_fn *done, void *ctx);

/* Walks through the directory and the bucket: names up to `limit` sealed blobs that are older than age_ms, and
 * removes temporary files that nobody has written to for an hour. Also measures for the quota. The next call goes
 * on behind where this one reached its limit. Behind a url nothing is named: what the cache has not lent out for
 * age_ms is removed from it, and more where the disk has little room left or the cache is above its limit. */
void blob_sweep(struct blob_store *b, int64_t age_ms, size_t limit, blob_names_fn *done, void *ctx);

#endif

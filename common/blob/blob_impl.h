/* SPDX-License-Identifier: Apache-2.0 */
/* blob_impl.h - what the files of this folder share.
 *
 *   blob.c    names, opening and closing, reading: the face that picks a backend
 *   writer.c  one blob while it is written: buffer, quota, seal
 *   pool.c    work on the store's threads, which can be repeated     hang.c  notices that the directory hangs
 *   dir.c     sealed blobs of a directory        draft.c  files on their way there
 *   sum.c     what NAME.sum says                 sweep.c  walking through all of it
 *   space.c   how much room is left, and making more        senders.c  who has sent a program
 *   remote.c  a gateway's /blobs
 *   bucket.h  blobs in a bucket
 *
 *   DIR/ab/NAME      a sealed blob; ab: the last two characters of its first UUID.
 *   DIR/ab/NAME.sum  Modified at its seal (in a cache: when it was last lent out)
 *   DIR/ab/NAME.by-HASH  a sender of it; a walk removes the file once the blob has gone
 *   DIR/tmp/NAME.R   being written; R: 64 random bits, for processes of several hosts share the directory
 *
 * A blob comes into being in this order: bytes, then NAME.sum, then NAME: whoever puts NAME.sum there owns the
 * name, so two seals of one name cannot mix. It goes in the other: NAME, then NAME.sum. So what has its name has
 * its sum too; a sum alone is the trace of a crash and counts for nothing.
 *
 * What is declared below under "any thread" blocks, and touches nothing of the store but what never changes.
 */
#ifndef MILLRACE_BLOB_IMPL_H
#define MILLRACE_BLOB_IMPL_H

#include <stdatomic.h>

#include "common/blob/blob.h"
#include "common/buf.h"
#include "common/job/job.h"
#include "common/s3/threads.h"

#define DIR_COUNT 256                   /* DIR/00 to DIR/ff */
#define PATH_BYTES 160                  /* a path below DIR */
#define STALE_MS (INT64_C(3600) * 1000) /* a temporary file untouched for so long has lost its writer */
#define SHA256_BYTES 65                 /* hex and NUL */
#define SENDER_SUFFIX ".by-"
#define SERVED "served" /* an empty folder: its time says when a gateway was last here */

/* ---- any thread: the directory ---------------------------------------------- */

struct dir {
    int  fd;       /* of DIR */
    bool is_fuse, is_local;
    char boot[40]; /* of this run of the kernel; "" when it cannot be had */

    struct cache_limit *limit; /* owned; NULL unless this is a cache with a limit */

    atomic_uint *namings; /* owned: how many calls to create, rename or remove a file in tmp have returned */
};

/* What NAME.sum says. */
struct sum {
    int64_t size, head;
    char    xxh3[CHECKSUM_BYTES];
    char    sha256[SHA256_BYTES]; /* "" when nobody asked for it */
    char    boot[40]; /* "": durable. Else only a copy of the cache, good as long as this run of the kernel lasts */
};

void     sum_write(const struct sum *s, struct buf *out);
enum err sum_read(const char *text, size_t len, struct sum *out, struct fault *why) MUST_CHECK;
void     sum_describe(const struct sum *s, int64_t sealed_ms, struct blob_info *out);

/* Makes path and what belongs inside. ERR_CONFIG. */
enum err dir_open(const char *path, struct dir *out, struct fault *why) MUST_CHECK;
void     dir_close(struct dir *d);

/* "ab/NAME" with a suffix ("" or ".sum"). */
void dir_path(char out[PATH_BYTES], const char *name, const char *suffix);

/* Like lstat for a path below DIR, but a network file system cannot answer ENOENT from its cache. */
struct stat;
int dir_stat(const struct dir *d, const char *path, struct stat *out);

/* Opens a sealed blob, also one that another host has just sealed. ERR_NO_BLOB, ERR_IO. */
enum err dir_find(const struct dir *d, const char *name, int *fd, struct blob_info *info, struct fault *why) MUST_CHECK;

/* Whether the sender is recorded, or none is. The blob need not exist. */
bool dir_may_be_of(const struct dir *d, const char *name, const char *sender);

struct disk {
    int64_t size, free;  /* bytes */
    int64_t measured_us; /* mono */
};
struct disk disk_measure(const struct dir *d);

/* Notes that a gateway reads the directory. */
void dir_serve(const struct dir *d);

/* Whether a gateway has ever used the directory. Its blobs may then exist nowhere else, even if it is a cache now. */
bool dir_was_served(const struct dir *d);
bool dir_is_served(const struct dir *d); /* in the last minutes */

/* Restarts the age of a blob that dir_find has found. ERR_NO_BLOB: it has been removed since. */
enum err renew_file(const struct dir *d, const char *name, struct fault *why) MUST_CHECK;

unsigned blob_name_hash(const char *name);

/* Removes a sealed blob; *size: what it had. ERR_NO_BLOB, ERR_IO. Waits until the disk has its room back. */
enum err dir_remove(const struct dir *d, const char *name, int64_t *size, struct fault *why) MUST_CHECK;

/* A set of names that grows. */
struct names {
    char **name;
    size_t count, cap;
};
void names_add(struct names *n, const char *name);
void names_free(struct names *n);

/* Adds the names that begin with prefix, a whole UUID or more. ERR_IO. */
enum err dir_list(const struct dir *d, const char *prefix, struct names *out, struct fault *why) MUST_CHECK;

struct draft;

struct cached_copy {
    char    name[BLOB_NAME_BYTES];
    int64_t size, used_ms; /* the second is wall time */
};

struct walk {
    int64_t      older_than_ms; /* name what was modified before this wall time */
    size_t       limit;         /* so many at most */
    bool         is_removing;   /* remove them instead of naming them */
    bool         keeps_originals; /* but only those that are copies; set by dir_walk */
    int          from;          /* directory to begin with; then: to begin with next time */
    struct names names;
    int64_t      bytes, count; /* of what is left */
    int64_t      draft_bytes;  /* of the files that are being written */
    struct buf  *copies;       /* optional: gets a struct cached_copy for each blob that is left and may be removed */
};
/* Goes through all of the directory once; also removes what crashes have left. ERR_IO: not all could be read. */
enum err dir_walk(const struct dir *d, struct walk *w, const atomic_bool *is_closing) MUST_CHECK;

/* A result in a cache counts as unused for this long until it is read. A worker sweeps copies after an hour. */
#define CACHE_UNREAD_MS (INT64_C(50) * 60 * 1000)

/* For a cache whose disk has no room: each call removes the copies that nobody was lent for half as long as at the call
 * before, in the end all. idle_ms: CACHE_IDLE_MS before the first. False: nothing is left to give up. */
#define CACHE_IDLE_MS (2 * CACHE_UNREAD_MS)
bool cache_give_up(const struct dir *d, int64_t *idle_ms, const atomic_bool *is_closing);

/* The same, until the disk has room for others than the cache. */
void cache_leave_room(const struct dir *d, const atomic_bool *is_closing);

/* Prepares a cache for a new file of this blob. Returns true if it has repaired something. */
bool cache_repair(const struct blob_store *b, const char *name);
bool cache_lacks_folder(const struct dir *d, const char *name); /* one that this blob needs */
bool cache_restore_folders(const struct blob_store *b);         /* all of them; false if it cannot */

struct cache_limit *cache_limit_new(int64_t max_bytes, int64_t used_bytes);
void                cache_limit_free(struct cache_limit *limit); /* accepts NULL */

/* The limit does not delete this copy until fd and all its duplicates are closed. */
void cache_mark_open(int fd);

/* draft_room for a copy. First deletes other copies, if the cache would exceed its limit. */
enum err cache_reserve(const struct dir *d, const struct draft *f, int64_t size, const atomic_bool *is_closing,
                       struct fault *why) MUST_CHECK;

/* By how many bytes the cache would exceed its limit with size more; 0 or less if they fit. */
int64_t cache_excess(const struct dir *d, int64_t size);
int64_t cache_used(const struct dir *d); /* bytes; a cache without a limit does not count them */

/* Counts a copy that was added, or removed, without cache_reserve or a trim. */
void cache_count(const struct dir *d, int64_t change_bytes);

struct kept_results *kept_results_new(void);
void                 kept_results_free(struct kept_results *kept); /* accepts NULL */

/* Makes the draft of an uploaded blob a copy, if the cache has spare space. f is still to be dropped. */
bool cache_keep_result(const struct blob_store *b, const struct draft *f, const char *name, const struct sum *s);

/* Deletes copies if the cache is above its limit, as after a job with larger inputs. */
void cache_trim(const struct dir *d, const atomic_bool *is_closing);

/* Opens a draft with room for a copy of size bytes; other copies go if the disk is full. ERR_DISK_FULL, ERR_IO. */
enum err cache_begin_copy(const struct dir *d, const char *name, int64_t size, int64_t *idle_ms,
                          const atomic_bool *is_closing, struct draft *f, struct fault *why) MUST_CHECK;

/* Gives the copy its name, in the same way. f is still to be dropped. */
enum err cache_seal_copy(const struct dir *d, const struct draft *f, const char *name, const struct sum *s,
                         int64_t *idle_ms, const atomic_bool *is_closing, struct fault *why) MUST_CHECK;

/* ---- any thread: files on their way ------------------------------------------- */

struct draft {
    int  fd;               /* -1: it is not open */
    char path[PATH_BYTES]; /* below DIR; "" once it has none */
};

/* A path in tmp that nothing has. ERR_IO. */
enum err draft_name(const char *name, char out[PATH_BYTES], struct fault *why) MUST_CHECK;

/* Makes an empty file for a blob of this name; ends with draft_seal or draft_drop. ERR_DISK_FULL, ERR_IO. */
enum err draft_open(const struct dir *d, const char *name, struct draft *out, struct fault *why) MUST_CHECK;

/* Takes room on the disk; the file is as long then. ERR_DISK_FULL, ERR_IO. */
enum err draft_room(const struct draft *f, int64_t size, struct fault *why) MUST_CHECK;

/* All of bytes at offset. ERR_DISK_FULL, ERR_IO. */
enum err draft_write(const struct draft *f, const void *bytes, size_t len, int64_t offset,
                     struct fault *why) MUST_CHECK;

/* SHA-256 of the first size bytes, read back. ERR_IO. */
enum err draft_sha256(const struct draft *f, int64_t size, const atomic_bool *is_closing, char out[SHA256_BYTES],
                      struct fault *why) MUST_CHECK;

/* Reads exactly len bytes of the blob in fd. ERR_IO. */
enum err file_read(int fd, const char *name, int64_t offset, void *out, size_t len, struct fault *why) MUST_CHECK;

/* Computes what s->xxh3 should be, by s->size and s->head. ERR_IO. */
enum err file_checksum(int fd, const char *name, const struct sum *s, const atomic_bool *is_closing,
                       char out[CHECKSUM_BYTES], struct fault *why) MUST_CHECK;

/* Gives the file its name. Durable, unless s->boot says that it is a copy. Fills info. ERR_WRONG_STATE,
 * ERR_DISK_FULL, ERR_IO: the file is still to be dropped, and nothing else is left. */
enum err draft_seal(const struct dir *d, const struct draft *f, const char *name, const struct sum *s,
                    struct blob_info *info, struct fault *why) MUST_CHECK;

/* The same for a name that is the digest of its bytes. A blob of that name does as well: info->was_there. ERR_BUSY in
 * place of ERR_WRONG_STATE. */
enum err draft_seal_by_digest(const struct blob_store *b, const struct draft *f, const char *name, const struct sum *s,
                              struct blob_info *info, struct fault *why) MUST_CHECK;

/* Takes its name, where it still has that in tmp. */
void draft_unname(const struct dir *d, struct draft *f);

/* Removes what is left of it and closes it: a large file's room takes the disk a while to get back. */
void draft_drop(const struct dir *d, struct draft *f);

/* Says what a system call could not do; no room of any sort is ERR_DISK_FULL. code: errno. */
enum err io_fault(struct fault *why, int code, const char *what, const char *name);

/* ---- any thread: a gateway's /blobs --------------------------------------------- */

struct remote; /* may be used by several threads */

/* ERR_CONFIG. Both texts are copied. */
enum err remote_open(const char *url, const char *key, const struct tls_files *tls, struct remote **out,
                     struct fault *why) MUST_CHECK;
void     remote_close(struct remote *r); /* accepts NULL */

/* blob_store_try. */
enum err remote_try(struct remote *r, const atomic_bool *is_closing, struct fault *why) MUST_CHECK;

/* All of these end early, with ERR_IO, once is_closing is set. is_away: told with ERR_IO when it is for the gateway or
 * the way to it, so that it may go well later: no connection, one that broke, an answer that blames itself or the key.
 *
 * Gets a blob into the directory, where it is a copy then. room: bytes that it may have, -1: any number; where the disk
 * has less, other copies go. ERR_NO_BLOB, ERR_DISK_FULL, ERR_IO. */
enum err remote_get(struct remote *r, const struct dir *d, const char *name, int64_t room,
                    const atomic_bool *is_closing, bool *is_away, struct fault *why) MUST_CHECK;

/* Sends the first s->size bytes of fd. s->xxh3 is checked against what was read where head is 0, and becomes what
 * the gateway calls the blob. May be repeated. ERR_WRONG_STATE, ERR_DIGEST, ERR_DISK_FULL, ERR_IO. */
enum err remote_put(struct remote *r, const char *name, int fd, struct sum *s, const atomic_bool *is_closing,
                    bool *is_away, struct fault *why) MUST_CHECK;

enum err remote_list(struct remote *r, const char *prefix, struct names *out, const atomic_bool *is_closing,
                     struct fault *why) MUST_CHECK;
void     remote_delete(struct remote *r, const char *name, const atomic_bool *is_closing); /* nobody is told */

/* Whether the gateway's last answer said that it has a bucket. */
bool remote_has_bucket(const struct remote *r);

/* POST /blobs/NAME/urls. ERR_NO_BLOBS: this gateway signs no URLs. ERR_DISK_FULL, ERR_IO. */
enum err remote_grant(struct remote *r, const char *name, const char *request, const atomic_bool *is_closing,
                      struct buf *answer, bool *is_away, struct fault *why) MUST_CHECK;

/* As remote_get, remote_put and remote_delete, but the bytes go between this host and the gateway's bucket.
 * ERR_NO_BLOBS: the blob has to go through the gateway. */
enum err direct_get(struct remote *r, const struct dir *d, const char *name, const atomic_bool *is_closing,
                    bool *is_away, struct fault *why) MUST_CHECK;
enum err direct_put(struct remote *r, const char *name, int fd, const struct sum *s, const atomic_bool *is_closing,
                    bool *is_away, struct fault *why) MUST_CHECK;
enum err direct_delete(struct remote *r, const char *name, const atomic_bool *is_closing);

/* ---- any thread: a gateway's bucket ---- */

struct bucket;

/* Deletes a blob unless it was written or renewed within min_age_ms, and adds it to removed. ERR_NO_BLOB, ERR_IO,
 * ERR_BUCKET_DOWN. */
enum err remove_object(struct bucket *k, const char *name, int64_t min_age_ms, struct blob_usage *removed,
                       struct fault *why) MUST_CHECK;

/* ---- the loop's thread ------------------------------------------------------------- */

enum queue_id {
    QUEUE_FILES, /* short calls on the directory */
    QUEUE_SEALS, /* and other long ones */
    QUEUE_DISCARDS,
    QUEUE_READS, /* blob_try */
    QUEUE_CALLS, /* blob_run */
    QUEUE_PROBE,
    QUEUE_DOWNLOADS,
    QUEUE_SHORT,   /* a worker's small uploads, lists and deletions */
    QUEUE_UPLOADS, /* also a gateway's other long work with its bucket */
    QUEUE_REPEATED_UPLOADS,
    QUEUE_COUNT
};

struct pool_queue {
    struct pool_job *first, *last; /* of those that wait */
    int              running;
};

/* Work on the pool, first member of what it works on. Freed, with all of it, behind its last end. */
struct pool_job {
    struct s3_task     task;
    struct blob_store *store;
    struct pool_job   *next, *prev;
    struct pool_job   *later; /* of those that wait for a place, or for their time */
    bool               is_waiting;
    bool               measures; /* the free space, after its run */
    struct disk        disk;
    enum queue_id      queue;
    unsigned           begun_tick;
    int64_t            queued_ms;  /* mono */
    int64_t            failing_ms; /* mono, since when it is repeated; 0: it is not */
    int64_t            due_ms;     /* mono: not before; 0: as soon as there is a place */
    void (*run)(struct pool_job *job); /* on the pool */
    /* On the loop: answers, and frees what hangs on it. is_closing: the answer is ERR_IO; has_begun: run ran. */
    void (*end)(struct pool_job *job, bool is_closing, bool has_begun);
    /* Optional, on the loop, each second while a gateway's directory hangs: answers now, and keeps what run uses. */
    void (*give_up)(struct pool_job *job, const struct fault *why);
};

/* Enough threads for all queues. They are started on demand. */
struct s3_threads *pool_threads_new(uv_loop_t *loop);

/* pool_enqueue with QUEUE_FILES. */
void pool_start(struct blob_store *b, struct pool_job *job, void (*run)(struct pool_job *job),
                void (*end)(struct pool_job *job, bool is_closing, bool has_begun));

void pool_enqueue(struct blob_store *b, enum queue_id queue, struct pool_job *job, void (*run)(struct pool_job *job),
                  void (*end)(struct pool_job *job, bool is_closing, bool has_begun));

/* pool_enqueue with the queue for writing to this store's backend. */
void pool_start_long(struct blob_store *b, struct pool_job *job, void (*run)(struct pool_job *job),
                     void (*end)(struct pool_job *job, bool is_closing, bool has_begun));

/* From inside the end of a job whose store is not closing, in place of an answer: it runs once more, a little
 * later, and ends once more. False: the store's patience is used up, it is to answer. why: for the log. */
bool pool_repeat(struct pool_job *job, enum queue_id queue, const struct fault *why);

/* Likewise for any job, and without a pause: it runs once more, in this queue. */
void pool_move(struct pool_job *job, enum queue_id queue);

/* Begins what is due. */
void pool_tick(struct blob_store *b);

/* Whether a job has waited for the directory for so many ticks. */
bool pool_has_slow_call(const struct blob_store *b, unsigned ticks);

/* Calls the give_up of all jobs. */
void pool_give_up(struct blob_store *b);

/* Takes what f has, and drops it on a thread. */
void discard(struct blob_store *b, struct draft *f);

/* Removes a sealed blob of the directory on a thread, also if the store is closing. */
void discard_blob(struct blob_store *b, const char *name);

/* Ends all jobs: cancels what has not begun, and waits for the rest. If those hang, it abandons them. */
void pool_close(struct blob_store *b);

struct watch {
    struct probe *probe; /* in flight, or NULL */
    int           calls; /* of that probe, as last seen */
    unsigned      namings; /* of the directory, as last seen */
    unsigned      progress_tick, served_tick;
    bool          is_hung;
};

/* Once a second. */
void hang_tick(struct blob_store *b);

/* dir_open, which may block for any time. The log then names the directory. */
enum err hang_open_dir(const char *path, struct dir *out, struct fault *why) MUST_CHECK;

/* ERR_BLOB_DIR_HANGS: a gateway begins no work while its directory hangs, which bounds the queues. */
enum err hang_check(const struct blob_store *b, struct fault *why) MUST_CHECK;
enum err hang_fault(struct fault *why);

/* What every answer says when the store closes. */
enum err closing_fault(struct fault *why);

/* A fetch on its way, with all who wait for it. */
struct fetch;

struct tender; /* the timer that looks after the directory, the writers and what is to be repeated */

#define RENEWALS 64

struct renewal {
    char    name[BLOB_NAME_BYTES + 1];
    int64_t at_ms; /* mono */
};

struct blob_store {
    uv_loop_t          *loop;       /* borrowed */
    struct dir          dir;        /* never changes */
    char               *path;       /* owned, never changes: of dir */
    struct remote      *remote;     /* never changes; NULL: the directory is shared */
    struct bucket      *bucket;     /* never changes; NULL: none, or this is a worker */
    bool                is_gateway; /* as in blob_config */
    bool                is_served; /* dir_is_served, at the last probe */
    struct s3_threads  *threads;
    bool                is_abandoned; /* it has closed while jobs hung, which may still use it */
    unsigned            ticks;
    struct watch        watch;
    int                 streams;
    int                 queued_pieces; /* of all writers */
    struct lookup      *lookups;
    struct renewal      renewals[RENEWALS];
    _Atomic int64_t     buffered_bytes; /* of all readers */
    char                walk_after[BLOB_NAME_BYTES]; /* where bucket_walk continues */
    atomic_bool         is_closing; /* set by the loop, read by the pool */
    struct pool_job    *jobs;
    struct pool_queue   queues[QUEUE_COUNT];
    bool                is_syncing; /* a writer syncs its file before the seal */
    struct blob_writer *writers;
    struct fetch       *fetches;
    struct tender      *tender;
    int64_t             quota_bytes, patience_ms;
    struct blob_usage   usage;
    int64_t             writing_bytes; /* taken by writers */
    struct blob_usage   sealed_here;   /* since the store was opened: what a walk under way may have missed */
    struct blob_usage   removed_here;  /* likewise: what it may have counted nevertheless */
    int                 walk_from;
    struct disk         disk;
    const _Atomic int64_t *excused_ms; /* as in blob_config */
    struct kept_results   *kept;       /* owned, never changes; NULL without a remote */
};

/* Refuses more bytes than the quota has left. */
enum err quota_check(const struct blob_store *b, int64_t more, struct fault *why) MUST_CHECK;

/* Bytes that the quota has left, -1: it has no bounds. */
int64_t quota_room(const struct blob_store *b);

/* A blob of this size has come into the directory. */
void usage_add(struct blob_store *b, int64_t size);

/* These have left it. */
void usage_drop(struct blob_store *b, struct blob_usage gone);

/* The part of writing_bytes that is being sealed, and so may be in the directory already. */
int64_t writers_sealing(const struct blob_store *b);

/* Bytes that were announced or appended, and have no room on the disk yet. */
int64_t writers_unwritten(const struct blob_store *b);

/* Has what others write through descriptors handed to the disk, and with is_due keeps all that is being written
 * from looking stale. */
void writers_tend(struct blob_store *b, bool is_due);

#endif

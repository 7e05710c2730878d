/* SPDX-License-Identifier: Apache-2.0 */
/* writer.c - one blob while it is written.
 *
 * Appends gather in a buffer. Full ones wait in a list, which one flush at a time writes on a thread; the first flush
 * creates the file. Written bytes are handed to the disk while more is coming, so that the sync of the seal finds little
 * left to do. Nothing here limits the list: the caller pauses its source while the writer is behind. */
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/blob/bucket.h"
#include "common/clock.h"

#define BUFFER_BYTES (256 * 1024)
#define PIECES_MAX 4                       /* unwritten ones, from which a writer is behind */
#define ALL_PIECES_MAX 128                 /* of all writers; from there on a single one is enough */
#define WRITE_BACK_BYTES (4 * 1024 * 1024) /* handed to the disk at one time */
#define SHORT_UPLOAD_BYTES (1024 * 1024)   /* a smaller one does not wait for larger ones */

struct piece {
    struct piece *next;
    int64_t       offset;
    char          bytes[BUFFER_BYTES];
};

struct blob_writer {
    struct blob_store  *store;
    struct blob_writer *next, *prev;
    struct draft        draft; /* the first flush's until is_open */
    bool                is_open;
    char                name[BLOB_NAME_BYTES];
    int64_t             head, size; /* size: head and all that was appended */
    int64_t             taken;      /* of the quota */
    int64_t             room;       /* the length that the file gets when it is created */
    struct checksum    *sum;
    struct piece       *buffer; /* NULL until something is appended, and while all of it is under way */
    size_t              buffered;
    struct piece       *full, **full_end; /* those that wait for the next flush */
    int                 pieces;           /* full ones that are not written yet */
    int                 steps; /* under way on threads: they use draft, and what ends the writer waits for them */
    bool                is_flushing;
    enum err            failed; /* of the first step that failed, and why */
    struct fault        why;
    blob_ready_fn      *on_ready;
    void               *ready_ctx;
    struct seal        *seal; /* to begin after the last step */
    bool                is_aborted;
    bool                is_syncing;  /* one of the steps is a sync */
    int64_t             handed_over; /* bytes in front that the disk was given */
    struct write_back  *write_back;  /* under way, or NULL */
};

/* ---- write-back --------------------------------------------------------------- */

struct write_back {
    struct pool_job     job;
    struct blob_writer *writer; /* NULL: it has ended meanwhile */
    int                 fd;     /* own: the writer's may be closed first */
    int64_t             from, len;
    bool                is_touching; /* so that the file does not look stale */
};

static void write_back_run(struct pool_job *job)
{
    struct write_back *wb = (struct write_back *)job;

    /* A wish: what goes wrong with the bytes is told by the sync of the seal. */
    (void)sync_file_range(wb->fd, wb->from, wb->len, SYNC_FILE_RANGE_WRITE);
    if (wb->is_touching)
        (void)futimens(wb->fd, NULL);
    close(wb->fd); /* here: it may be the last of a large file that was dropped */
}

static void write_back_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    struct write_back *wb = (struct write_back *)job;

    (void)is_closing;
    if (wb->writer)
        wb->writer->write_back = NULL;
    if (!has_begun)
        blob_close(job->store, wb->fd);
}

/* On the pool, for it waits where the disk's queue is full. One at a time: a slow disk gets longer ranges.
 * len 0: up to the end. */
static void write_back_start(struct blob_writer *w, int64_t from, int64_t len, bool is_touching)
{
    int                fd = fcntl(w->draft.fd, F_DUPFD_CLOEXEC, 0);
    struct write_back *wb;

    if (fd < 0)
        return;
    wb = xcalloc(1, sizeof *wb);
    wb->writer = w;
    wb->fd = fd;
    wb->from = from;
    wb->len = len;
    wb->is_touching = is_touching;
    w->write_back = wb;
    pool_enqueue(w->store, QUEUE_SEALS, &wb->job, write_back_run, write_back_end);
}

static void sync_start(struct blob_writer *w);

/* A sync also empties the disk's own cache, which takes half the time on some virtual disks. That slows other
 * writes, so only one writer at a time does it, and only if its file will be the blob. */
static void hand_over(struct blob_writer *w)
{
    int64_t written = w->size - (int64_t)w->buffered - (int64_t)w->pieces * BUFFER_BYTES;

    if (w->write_back || w->is_syncing || written - w->handed_over < WRITE_BACK_BYTES)
        return;
    if (!w->store->is_syncing && !w->store->remote && !w->store->bucket)
        sync_start(w);
    else
        write_back_start(w, w->handed_over, written - w->handed_over, false);
    w->handed_over = written;
}

/* ---- a writer's state ----------------------------------------------------------- */

static void link_writer(struct blob_writer *w)
{
    w->next = w->store->writers;
    if (w->next)
        w->next->prev = w;
    w->store->writers = w;
}

/* From here on the writer is no longer the caller's. */
static void unlink_writer(struct blob_writer *w)
{
    if (w->prev)
        w->prev->next = w->next;
    else
        w->store->writers = w->next;
    if (w->next)
        w->next->prev = w->prev;
    if (w->write_back)
        w->write_back->writer = NULL;
    w->next = w->prev = NULL;
    w->write_back = NULL;
    w->on_ready = NULL;
}

/* Keeps one as the next buffer. */
static void release_pieces(struct blob_writer *w, struct piece *p)
{
    for (struct piece *next; p; p = next) {
        next = p->next;
        w->pieces--;
        w->store->queued_pieces--;
        if (w->buffer)
            free(p);
        else
            w->buffer = p;
    }
}

static struct piece *take_full(struct blob_writer *w)
{
    struct piece *first = w->full;

    w->full = NULL;
    w->full_end = &w->full;
    return first;
}

static void writer_free(struct blob_writer *w)
{
    w->store->writing_bytes -= w->taken;
    release_pieces(w, take_full(w));
    discard(w->store, &w->draft);
    checksum_free(w->sum);
    free(w->buffer);
    free(w);
}

static void writer_fail(struct blob_writer *w, const struct fault *why)
{
    if (w->failed)
        return;
    w->failed = why->err;
    w->why = *why;
    release_pieces(w, take_full(w));
}

bool blob_writer_is_behind(const struct blob_writer *w)
{
    return !w->failed && (!w->is_open || w->pieces >= (w->store->queued_pieces < ALL_PIECES_MAX ? PIECES_MAX : 1));
}

void blob_await(struct blob_writer *w, blob_ready_fn *fn, void *ctx)
{
    assert(blob_writer_is_behind(w));
    w->on_ready = fn;
    w->ready_ctx = ctx;
}

/* The callback may end the writer. */
static void report_ready(struct blob_writer *w)
{
    blob_ready_fn *fn = w->on_ready;
    struct fault   why = w->why;

    if (!fn || blob_writer_is_behind(w))
        return;
    w->on_ready = NULL;
    fn(w->ready_ctx, w->failed, w->failed ? &why : NULL);
}

/* ---- steps: what a thread does with the file before the seal ------------------------ */

struct step {
    struct pool_job     job;
    struct blob_writer *writer;
    struct piece       *pieces; /* owned: of a flush */
    int64_t             size;   /* that the file was found to have */
    struct fault        why;
    enum err            e;
};

static void seal_start(struct blob_writer *w);
static void seal_give_up(struct pool_job *job, const struct fault *why);
static void flush_start(struct blob_writer *w);

static void step_give_up(struct pool_job *job, const struct fault *why)
{
    struct blob_writer *w = ((struct step *)job)->writer;

    writer_fail(w, why);
    if (w->seal)
        seal_give_up((struct pool_job *)w->seal, why);
    else
        report_ready(w);
}

static struct step *step_new(struct blob_writer *w)
{
    struct step *s = xcalloc(1, sizeof *s);

    s->job.give_up = step_give_up;
    s->writer = w;
    w->steps++;
    return s;
}

static void step_end(struct step *s, bool has_begun)
{
    struct blob_writer *w = s->writer;

    if (!has_begun)
        s->e = closing_fault(&s->why);
    if (s->e)
        writer_fail(w, &s->why);
    w->steps--;
    if (w->full && !w->is_flushing && !w->is_aborted)
        flush_start(w);
    if (!w->steps && w->is_aborted)
        writer_free(w);
    else if (!w->steps && w->seal)
        seal_start(w);
    else
        report_ready(w);
}

/* Results lie beside the copies of a cache until they are at the gateway. */
static enum err take_room(struct blob_store *b, const struct draft *f, int64_t size, struct fault *why)
{
    int64_t  idle_ms = CACHE_IDLE_MS;
    enum err e = draft_room(f, size, why);

    while (e == ERR_DISK_FULL && b->remote && cache_give_up(&b->dir, &idle_ms, &b->is_closing))
        e = draft_room(f, size, why);
    return e;
}

static enum err create_file(struct blob_writer *w, struct fault *why)
{
    struct blob_store *b = w->store;
    enum err           e;

    (void)cache_repair(b, w->name);
    e = draft_open(&b->dir, w->name, &w->draft, why);
    if (!e)
        e = take_room(b, &w->draft, w->room, why);
    if (e)
        draft_drop(&b->dir, &w->draft);
    return e;
}

static void flush_run(struct pool_job *job)
{
    struct step        *s = (struct step *)job;
    struct blob_writer *w = s->writer;

    if (!w->is_open)
        s->e = create_file(w, &s->why);
    for (const struct piece *p = s->pieces; p && !s->e; p = p->next)
        s->e = draft_write(&w->draft, p->bytes, BUFFER_BYTES, p->offset, &s->why);
}

static void flush_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    struct step        *s = (struct step *)job;
    struct blob_writer *w = s->writer;

    (void)is_closing;
    w->is_open = w->draft.fd >= 0;
    w->is_flushing = false;
    release_pieces(w, s->pieces);
    if (has_begun && !s->e && !w->failed && !w->is_aborted && !w->seal)
        hand_over(w);
    step_end(s, has_begun);
}

static void flush_start(struct blob_writer *w)
{
    struct step *s = step_new(w);

    s->pieces = take_full(w);
    w->is_flushing = true;
    pool_start(w->store, &s->job, flush_run, flush_end);
}

static void sync_run(struct pool_job *job)
{
    struct step *s = (struct step *)job;

    if (fdatasync(s->writer->draft.fd))
        s->e = io_fault(&s->why, errno, "writing", s->writer->name);
}

static void sync_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    struct step *s = (struct step *)job;

    (void)is_closing;
    s->writer->is_syncing = job->store->is_syncing = false;
    step_end(s, has_begun);
}

/* It is a step, so that the seal waits for it: the kernel reports a write error to only one sync. */
static void sync_start(struct blob_writer *w)
{
    w->is_syncing = w->store->is_syncing = true;
    pool_enqueue(w->store, QUEUE_SEALS, &step_new(w)->job, sync_run, sync_end);
}

/* ---- begin, append ------------------------------------------------------------------ */

enum err blob_begin(struct blob_store *b, const char *name, int64_t size, size_t head, struct blob_writer **out,
                    struct fault *why)
{
    int64_t             wanted = size > (int64_t)head ? size : (int64_t)head;
    struct blob_writer *w;

    if (!blob_name_is_valid(name))
        return fault_set(why, ERR_PARAM, "a blob is named by a UUID, and a result by its job, member and fence");
    if (hang_check(b, why))
        return ERR_BLOB_DIR_HANGS;
    if (quota_check(b, wanted, why))
        return ERR_DISK_FULL;
    w = xcalloc(1, sizeof *w);
    w->store = b;
    w->draft.fd = -1;
    snprintf(w->name, sizeof w->name, "%s", name);
    w->head = w->size = w->handed_over = (int64_t)head;
    w->taken = wanted;
    w->room = size > 0 ? wanted : 0;
    w->sum = checksum_new();
    w->full_end = &w->full;
    b->writing_bytes += wanted;
    link_writer(w);
    flush_start(w);
    *out = w;
    return ERR_OK;
}

static void queue_buffer(struct blob_writer *w)
{
    struct piece *p = w->buffer;

    p->next = NULL;
    p->offset = w->size - BUFFER_BYTES;
    *w->full_end = p;
    w->full_end = &p->next;
    w->buffer = NULL;
    w->buffered = 0;
    w->pieces++;
    w->store->queued_pieces++;
}

static enum err take_quota(struct blob_writer *w, size_t len, struct fault *why)
{
    int64_t  more = w->size + (int64_t)len - w->taken;
    enum err e = more > 0 ? quota_check(w->store, more, why) : ERR_OK;

    if (!e && more > 0) {
        w->taken += more;
        w->store->writing_bytes += more;
    }
    return e;
}

enum err blob_append(struct blob_writer *w, const void *bytes, size_t len, struct fault *why)
{
    const char *at = bytes;
    enum err    e = w->failed;

    if (e)
        *why = w->why;
    else
        e = take_quota(w, len, why);
    if (!e)
        checksum_add(w->sum, bytes, len);
    while (!e && len) {
        size_t part = BUFFER_BYTES - w->buffered;

        if (part > len)
            part = len;
        if (!w->buffer)
            w->buffer = xmalloc(sizeof *w->buffer);
        memcpy(w->buffer->bytes + w->buffered, at, part);
        w->buffered += part;
        w->size += (int64_t)part;
        at += part;
        len -= part;
        if (w->buffered == BUFFER_BYTES)
            queue_buffer(w);
    }
    if (w->full && !w->is_flushing)
        flush_start(w);
    return e;
}

size_t blob_writer_memory(const struct blob_writer *w)
{
    return w->size < BUFFER_BYTES ? (size_t)w->size : BUFFER_BYTES;
}

const char *blob_writer_name(const struct blob_writer *w) { return w->name; }
int         blob_writer_fd(const struct blob_writer *w) { return w->is_open ? w->draft.fd : -1; }

int64_t writers_sealing(const struct blob_store *b)
{
    int64_t bytes = b->writing_bytes;

    for (const struct blob_writer *w = b->writers; w; w = w->next)
        bytes -= w->taken;
    return bytes;
}

int64_t writers_unwritten(const struct blob_store *b)
{
    int64_t bytes = 0;

    for (const struct blob_writer *w = b->writers; w; w = w->next)
        if (!w->room)
            bytes += (int64_t)w->buffered + (int64_t)w->pieces * BUFFER_BYTES;
        else if (!w->is_open && !w->failed)
            bytes += w->room;
    return bytes;
}

void writers_tend(struct blob_store *b, bool is_due)
{
    for (struct blob_writer *w = b->writers; w; w = w->next) {
        bool is_lent = !b->is_gateway && w->size == w->head; /* somebody may write through the descriptor */

        if (w->is_open && !w->write_back && (is_lent || is_due))
            write_back_start(w, 0, 0, is_due);
    }
}

/* ---- end --------------------------------------------------------------------------- */

struct seal {
    struct pool_job     job;
    struct blob_writer *writer;
    char               *head;     /* NULL: none */
    bool                is_given; /* the bytes came through the descriptor; sum.xxh3 is what their writer says */
    bool                is_complete;
    bool                is_away; /* the gateway is: it is worth another try, and the bytes are kept for it */
    bool                is_by_digest; /* its name follows from its bytes */
    bool                has_wanted;
    bool                is_cached; /* it is at the gateway, and a copy has stayed here */
    char                wanted[SHA256_BYTES];
    struct sum          sum;
    atomic_bool         is_given_up;
    blob_done_fn       *done; /* NULL once it is called */
    void               *ctx;
    struct blob_info    info;
    struct fault        why;
    enum err            e;
};

/* All bytes in the file, and what is known of them in s->sum. */
static enum err complete(struct seal *s)
{
    struct blob_writer *w = s->writer;
    struct stat         st;
    enum err            e = w->failed;

    if (e)
        s->why = w->why;
    else if (w->buffered)
        e = draft_write(&w->draft, w->buffer->bytes, w->buffered, w->size - (int64_t)w->buffered, &s->why);
    if (!e && s->head)
        e = draft_write(&w->draft, s->head, (size_t)w->head, 0, &s->why);
    if (!e && !s->is_given && w->room > w->size && ftruncate(w->draft.fd, w->size))
        e = io_fault(&s->why, errno, "setting the size", w->name);
    if (!e && fstat(w->draft.fd, &st))
        e = io_fault(&s->why, errno, "the size", w->name);
    if (e)
        return e;
    if (s->is_given && strspn(s->sum.xxh3, "0123456789abcdef") != CHECKSUM_BYTES - 1)
        return fault_set(&s->why, ERR_DIGEST, "who wrote blob %s gave no checksum of it", w->name);
    if (!s->is_given) {
        if (s->head)
            checksum_add(w->sum, s->head, (size_t)w->head);
        checksum_hex(w->sum, s->sum.xxh3);
    }
    s->sum.size = st.st_size;
    s->sum.head = w->head;
    return ERR_OK;
}

static enum err verify(struct seal *s)
{
    struct blob_writer *w = s->writer;
    enum err            e = draft_sha256(&w->draft, s->sum.size, &w->store->is_closing, s->sum.sha256, &s->why);

    if (!e && strcasecmp(s->sum.sha256, s->wanted) != 0)
        e = fault_set(&s->why, ERR_DIGEST, "the SHA-256 of the %lld bytes is %s, not %s", (long long)s->sum.size,
                      s->sum.sha256, s->wanted);
    return e;
}

static enum err seal_by_digest(struct seal *s)
{
    struct blob_writer *w = s->writer;
    enum err            e = draft_sha256(&w->draft, s->sum.size, &w->store->is_closing, s->sum.sha256, &s->why);

    if (e)
        return e;
    blob_name_digest(w->name, s->sum.sha256);
    return draft_seal_by_digest(w->store, &w->draft, w->name, &s->sum, &s->info, &s->why);
}

static enum err seal_at_gateway(struct seal *s)
{
    struct blob_writer *w = s->writer;
    struct blob_store  *b = w->store;
    enum err            e = ERR_NO_BLOBS;

    if (remote_has_bucket(b->remote))
        e = direct_put(b->remote, w->name, w->draft.fd, &s->sum, &b->is_closing, &s->is_away, &s->why);
    if (e == ERR_NO_BLOBS)
        e = remote_put(b->remote, w->name, w->draft.fd, &s->sum, &b->is_closing, &s->is_away, &s->why);
    s->info = (struct blob_info){.size = s->sum.size, .sealed_ms = wall_ms(), .head = s->sum.head};
    strcpy(s->info.sum, s->sum.xxh3);
    s->is_cached = !e && cache_keep_result(b, &w->draft, w->name, &s->sum);
    return e;
}

static enum err store_blob(struct seal *s)
{
    struct blob_writer *w = s->writer;
    struct blob_store  *b = w->store;

    if (b->bucket && bucket_check_wait(b->bucket, s->job.queued_ms, &s->why))
        return ERR_BUCKET_DOWN;
    if (s->is_given_up)
        return hang_fault(&s->why);
    if (s->is_by_digest)
        return seal_by_digest(s);
    if (b->bucket)
        return bucket_seal(b->bucket, w->name, w->draft.fd, &s->sum, &s->info, &s->why);
    return b->remote ? seal_at_gateway(s) : draft_seal(&b->dir, &w->draft, w->name, &s->sum, &s->info, &s->why);
}

static void seal_run(struct pool_job *job)
{
    struct seal *s = (struct seal *)job;

    s->is_away = false;
    s->e = s->is_complete ? ERR_OK : complete(s);
    if (!s->e && !s->is_complete && s->has_wanted)
        s->e = verify(s);
    s->is_complete = !s->e;
    if (!s->e)
        s->e = store_blob(s);
    if (!s->is_away)
        draft_drop(&job->store->dir, &s->writer->draft);
}

/* After the last try, so that nothing is left when the error is reported. */
static void drop_run(struct pool_job *job)
{
    struct seal *s = (struct seal *)job;

    s->is_away = false;
    draft_drop(&job->store->dir, &s->writer->draft);
}

static void seal_give_up(struct pool_job *job, const struct fault *why)
{
    struct seal  *s = (struct seal *)job;
    blob_done_fn *done = s->done;

    s->is_given_up = true;
    s->done = NULL;
    if (done)
        done(s->ctx, why->err, why, NULL);
}

/* Whether nobody else can have stored the same blob, and so rely on this one: a worker repeats a result's upload. */
static bool has_random_name(const struct seal *s)
{
    const char *numbers = s->writer->name + JOB_ID_BYTES - 1;

    return !s->is_by_digest && (!*numbers || !strncmp(numbers, BLOB_SPARE_MARK, strlen(BLOB_SPARE_MARK)));
}

static void seal_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    struct seal       *s = (struct seal *)job;
    struct blob_store *b = s->writer->store;
    bool               is_here = has_begun && !s->e && !b->remote && !s->info.was_there;

    if (!is_closing && s->is_away) {
        if (!pool_repeat(job, QUEUE_REPEATED_UPLOADS, &s->why)) {
            job->run = drop_run;
            pool_move(job, QUEUE_FILES);
        }
        return;
    }
    if (is_here || s->is_cached)
        usage_add(b, s->info.size);
    if (is_here && !b->bucket && (s->is_given_up ? has_random_name(s) : is_closing))
        discard_blob(b, s->writer->name); /* the seal is reported as failed */
    if (is_closing)
        s->e = closing_fault(&s->why);
    writer_free(s->writer);
    if (s->done)
        s->done(s->ctx, s->e, s->e ? &s->why : NULL, s->e ? NULL : &s->info);
    free(s->head);
}

static void size_run(struct pool_job *job)
{
    struct step *s = (struct step *)job;
    struct stat  st;

    if (fstat(s->writer->draft.fd, &st))
        s->e = io_fault(&s->why, errno, "the size", s->writer->name);
    else
        s->size = st.st_size;
}

/* A file that grew through the descriptor takes its part of the quota now. */
static void size_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    struct step        *s = (struct step *)job;
    struct blob_writer *w = s->writer;

    (void)is_closing;
    if (s->size > w->taken)
        s->e = take_quota(w, (size_t)(s->size - w->size), &s->why);
    step_end(s, has_begun);
}

static void seal_start(struct blob_writer *w)
{
    if (w->store->remote && w->taken < SHORT_UPLOAD_BYTES)
        pool_enqueue(w->store, QUEUE_SHORT, &w->seal->job, seal_run, seal_end);
    else
        pool_start_long(w->store, &w->seal->job, seal_run, seal_end);
}

static void begin_seal(struct blob_writer *w, struct seal *s, const void *head, blob_done_fn *done, void *ctx)
{
    unlink_writer(w);
    s->job.give_up = seal_give_up;
    s->writer = w;
    s->head = head ? xmemdup(head, (size_t)w->head) : NULL;
    s->done = done;
    s->ctx = ctx;
    w->seal = s;
    if (!w->steps)
        seal_start(w);
}

void blob_seal_by_digest(struct blob_writer *w, const void *head, blob_done_fn *done, void *ctx)
{
    struct seal *s = xcalloc(1, sizeof *s);

    assert(!w->store->remote && !head == (w->head == 0));
    s->is_by_digest = true;
    begin_seal(w, s, head, done, ctx);
}

void blob_seal(struct blob_writer *w, const void *head, const char *sum, const char *wanted_sha256, blob_done_fn *done,
               void *ctx)
{
    struct seal *s = xcalloc(1, sizeof *s);

    assert(sum || !head == (w->head == 0));
    assert(!wanted_sha256 || w->head == 0);
    if (sum)
        pool_start(w->store, &step_new(w)->job, size_run, size_end);
    s->is_given = sum != NULL;
    if (sum)
        snprintf(s->sum.xxh3, sizeof s->sum.xxh3, "%s", sum);
    s->has_wanted = wanted_sha256 != NULL;
    if (wanted_sha256)
        snprintf(s->wanted, sizeof s->wanted, "%s", wanted_sha256);
    begin_seal(w, s, head, done, ctx);
}

void blob_abort(struct blob_writer *w)
{
    if (!w)
        return;
    unlink_writer(w);
    w->is_aborted = true;
    if (!w->steps)
        writer_free(w);
}

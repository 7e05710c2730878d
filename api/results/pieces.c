/* SPDX-License-Identifier: Apache-2.0 */
/* pieces.c - see the header. */
#include "api/results/pieces.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/blob/reading.h"
#include "common/buf.h"
#include "common/sys/io.h"

#define AHEAD_BYTES (2 << 20) /* asked of the disk beyond what is read */

struct file {
    int64_t  piece;
    int      fd;
    uint64_t size;
    uint64_t last;  /* the reading that used it last */
    uint64_t end;   /* of that reading: a file read in order is asked for ahead */
    uint64_t ahead; /* asked for up to here */
};

#define READERS_MAX 256 /* more than the tiles in one row of a product */

struct source {
    int64_t             piece;
    struct blob_reader *reader;
    uint64_t            last; /* the reading that used it last */
};

struct pieces {
    struct result_face face;
    struct blob_store *blobs;
    _Atomic int       *extra;
    uint64_t           readings;
    int                open_count;
    struct file        files[PIECES_OPEN_MAX];
    struct source     *sources; /* owned, READERS_MAX of them; NULL without a bucket */
    int                source_count;
    char              *layout; /* owned; "" for one piece */
    char              *bytes;  /* owned: of a result that is no blob */
    size_t             bytes_len;
    enum err           err; /* of the last blob that was opened */
    struct fault       why;
    char               name[BLOB_NAME_BYTES]; /* of the blob, or the id of the group's parent */
    int64_t            fences[];
};

static void name_piece(const struct pieces *p, int64_t piece, char name[static BLOB_NAME_BYTES])
{
    if (*p->layout)
        blob_name_result(name, p->name, piece, p->fences[piece]);
    else
        memcpy(name, p->name, BLOB_NAME_BYTES);
}

/* ---- readers, with a bucket ---- */

/* Frees the readers of tiles that the reading has left behind, and the least recently used if there is no room. */
static void drop_sources(struct pieces *p)
{
    int oldest = 0, kept = 0;

    for (int i = 1; i < p->source_count; i++)
        oldest = p->sources[i].last < p->sources[oldest].last ? i : oldest;
    for (int i = 0; i < p->source_count; i++)
        if (p->readings - p->sources[i].last > 4UL * READERS_MAX || (i == oldest && p->source_count == READERS_MAX))
            blob_reader_free(p->sources[i].reader);
        else
            p->sources[kept++] = p->sources[i];
    p->source_count = kept;
}

/* NULL when the blob cannot be had. */
static struct blob_reader *open_source(struct pieces *p, int64_t piece)
{
    char           name[BLOB_NAME_BYTES];
    struct source *s = p->sources;

    while (s < p->sources + p->source_count && s->piece != piece)
        s++;
    if (s == p->sources + p->source_count) {
        drop_sources(p);
        s = &p->sources[p->source_count];
        name_piece(p, piece, name);
        p->err = blob_reader_open(p->blobs, name, !*p->layout, &s->reader, &p->why);
        if (p->err)
            return NULL;
        s->piece = piece;
        p->source_count++;
    }
    s->last = ++p->readings;
    return s->reader;
}

static uint64_t source_size(void *ctx, int64_t piece)
{
    const struct pieces      *p = ctx;
    const struct blob_reader *reader = p->err ? NULL : open_source(ctx, piece);

    return reader ? (uint64_t)blob_reader_info(reader)->size : 0;
}

static bool read_source(void *ctx, int64_t piece, uint64_t offset, void *out, size_t len)
{
    struct pieces *p = ctx;
    uint64_t       size = source_size(p, piece);

    if (p->err || offset > size || len > size - offset)
        return false;
    p->err = blob_reader_read(open_source(p, piece), (int64_t)offset, out, len, &p->why);
    return !p->err;
}

/* ---- descriptors ------------------------------------------------------------------- */

/* Takes the descriptor's place among the extra ones, unless it is the first. */
static bool reserve_file(struct pieces *p)
{
    if (!p->open_count)
        return true;
    if (p->open_count == PIECES_OPEN_MAX)
        return false;
    if (++*p->extra <= PIECES_EXTRA_MAX)
        return true;
    --*p->extra;
    return false;
}

static void release_file(struct pieces *p)
{
    if (p->open_count)
        --*p->extra;
}

static struct file *find_file(struct pieces *p, int64_t piece)
{
    for (int i = 0; i < p->open_count; i++)
        if (p->files[i].piece == piece)
            return &p->files[i];
    return NULL;
}

/* Makes room for one more, at the cost of the one that was read longest ago. */
static void make_room(struct pieces *p)
{
    struct file *oldest = p->files;

    if (reserve_file(p))
        return;
    for (int i = 1; i < p->open_count; i++)
        if (p->files[i].last < oldest->last)
            oldest = &p->files[i];
    close(oldest->fd);
    *oldest = p->files[--p->open_count];
}

/* NULL when the blob cannot be had. */
static struct file *open_file(struct pieces *p, int64_t piece)
{
    struct file     *file = find_file(p, piece);
    char             name[BLOB_NAME_BYTES];
    struct blob_info info;
    int              fd;

    if (file)
        return file;
    name_piece(p, piece, name);
    make_room(p);
    p->err = blob_open(p->blobs, name, &fd, &info, &p->why);
    if (p->err) {
        release_file(p);
        return NULL;
    }
    file = &p->files[p->open_count++];
    *file = (struct file){.piece = piece, .fd = fd, .size = (uint64_t)info.size, .last = ++p->readings};
    return file;
}

/* ---- the face ------------------------------------------------------------------------- */

static uint64_t piece_size(void *ctx, int64_t piece)
{
    const struct file *file = open_file(ctx, piece);

    return file ? file->size : 0;
}

/* Tells the disk what comes next where a file is read in order. */
static void ask_ahead(struct file *file, uint64_t offset, uint64_t end)
{
    if (offset == file->end && end + AHEAD_BYTES / 2 > file->ahead && file->ahead < file->size) {
        file->ahead = file->ahead > end ? file->ahead : end;
        posix_fadvise(file->fd, (off_t)file->ahead, AHEAD_BYTES, POSIX_FADV_WILLNEED);
        file->ahead += AHEAD_BYTES;
    } else if (offset != file->end) {
        file->ahead = 0;
    }
    file->end = end;
}

static bool read_piece(void *ctx, int64_t piece, uint64_t offset, void *out, size_t len)
{
    struct pieces *p = ctx;
    struct file   *file = open_file(p, piece);

    if (!file || offset > file->size || len > file->size - offset)
        return false;
    file->last = ++p->readings;
    ask_ahead(file, offset, offset + len);
    return io_read_at(file->fd, out, len, (int64_t)offset) == len;
}

bool pieces_may_block(const struct pieces *p) { return p->blobs; }

const struct result_face *pieces_face(const struct pieces *p) { return &p->face; }

void pieces_set_wanted(struct pieces *p, const char *verified, uint64_t side)
{
    if (!*p->layout)
        p->face.layout = verified;
    p->face.side = side;
}

enum err pieces_fault(const struct pieces *p, struct fault *why)
{
    if (p->err)
        *why = p->why;
    return p->err;
}

int pieces_detach(struct pieces *p)
{
    if (!p->open_count)
        return -1;
    p->open_count = 0;
    return p->files->fd;
}

/* ---- life ----------------------------------------------------------------------------- */

static struct pieces *pieces_new(struct blob_store *blobs, _Atomic int *extra, const char *name, const char *layout,
                                 size_t count)
{
    struct pieces *p = xcalloc(1, sizeof *p + count * sizeof *p->fences);

    p->layout = xstrdup(layout);
    p->face = (struct result_face){p, p->layout, (int64_t)count, piece_size, read_piece, 0};
    if (blobs && blob_has_bucket(blobs)) {
        p->sources = xmalloc(READERS_MAX * sizeof *p->sources);
        p->face.size = source_size;
        p->face.read = read_source;
    }
    p->blobs = blobs;
    p->extra = extra;
    snprintf(p->name, sizeof p->name, "%s", name);
    return p;
}

struct pieces *pieces_new_single(struct blob_store *blobs, _Atomic int *extra, const char *blob)
{
    return pieces_new(blobs, extra, blob, "", 1);
}

struct pieces *pieces_new_tiles(struct blob_store *blobs, _Atomic int *extra, const char *parent, const char *layout,
                                const int64_t *fences, size_t count)
{
    struct pieces *p = pieces_new(blobs, extra, parent, layout, count);

    memcpy(p->fences, fences, count * sizeof *fences);
    return p;
}

static uint64_t bytes_size(void *ctx, int64_t piece)
{
    (void)piece;
    return ((const struct pieces *)ctx)->bytes_len;
}

static bool read_bytes(void *ctx, int64_t piece, uint64_t offset, void *out, size_t len)
{
    const struct pieces *p = ctx;

    (void)piece;
    if (offset > p->bytes_len || len > p->bytes_len - offset)
        return false;
    memcpy(out, p->bytes + offset, len);
    return true;
}

struct pieces *pieces_new_bytes(const void *bytes, size_t len)
{
    struct pieces *p = pieces_new(NULL, NULL, "", "", 1);

    p->face.size = bytes_size;
    p->face.read = read_bytes;
    p->bytes = xmemdup(bytes, len);
    p->bytes_len = len;
    return p;
}

static enum err close_files(void *ctx, struct fault *why)
{
    struct pieces *p = ctx;

    (void)why;
    while (p->open_count) {
        close(p->files[--p->open_count].fd);
        release_file(p);
    }
    return ERR_OK;
}

static void destroy(void *ctx, enum err e, const struct fault *why)
{
    struct pieces *p = ctx;

    (void)e, (void)why; /* only a gateway that exits leaves files open */
    free(p->bytes);
    for (int i = 0; i < p->source_count; i++)
        blob_reader_free(p->sources[i].reader);
    free(p->sources);
    free(p->layout);
    free(p);
}

void pieces_free(struct pieces *p)
{
    if (p && p->open_count)
        blob_run(p->blobs, close_files, destroy, p);
    else if (p)
        destroy(p, ERR_OK, NULL);
}

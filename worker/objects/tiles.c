/* SPDX-License-Identifier: Apache-2.0 */
/* tiles.c - collects the results of tiles in one file, and reads the product from it.
 *
 * One file, because a product may have more tiles than a process has descriptors. */
#include "worker/objects/tiles.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "worker/objects/objects_impl.h"
#include "worker/objects/scratch.h"

#define BLOCK_BYTES (1 << 20)

struct copy {
    struct object_work work;
    int                from, to; /* owned */
    int64_t            size, at;
};

static enum err copy_file(struct object_work *w, struct fault *why)
{
    struct copy *c = (struct copy *)w;
    char        *block = xmalloc(BLOCK_BYTES);
    enum err     e = ERR_OK;

    for (int64_t done = 0; done < c->size && !e && !atomic_load(w->call.is_cancelled); done += BLOCK_BYTES) {
        size_t len = c->size - done < BLOCK_BYTES ? (size_t)(c->size - done) : BLOCK_BYTES;

        e = scratch_read(c->from, done, block, len, why);
        if (!e)
            e = scratch_write(c->to, c->at + done, block, len, why);
    }
    free(block);
    close(c->from);
    close(c->to);
    return e;
}

struct object_work *objects_copy(struct objects *o, int from, int64_t size, int to, int64_t at, objects_fn *done,
                                 void *ctx)
{
    struct copy *c = xcalloc(1, sizeof *c);

    c->work.run = copy_file;
    c->work.reads_blob = true;
    c->from = from;
    c->to = fcntl(to, F_DUPFD_CLOEXEC, 0);
    c->size = size;
    c->at = at;
    return work_start(&c->work, o, NULL, done, ctx);
}

static int64_t start_of(const struct output_file *file, int64_t tile) { return tile ? file->ends[tile - 1] : 0; }

static uint64_t tile_size(void *ctx, int64_t tile)
{
    const struct output_file *file = ((struct tiles *)ctx)->file;

    return (uint64_t)(file->ends[tile] - start_of(file, tile));
}

static bool read_tile(void *ctx, int64_t tile, uint64_t offset, void *out, size_t len)
{
    const struct output_file *file = ((struct tiles *)ctx)->file;

    return offset + len <= tile_size(ctx, tile) &&
           !scratch_read(file->fd, start_of(file, tile) + (int64_t)offset, out, len, NULL);
}

static enum err read_product(void *ctx, int64_t offset, void *out, size_t len, struct fault *why)
{
    struct tiles *t = ctx;

    for (size_t done = 0; done < len;) {
        int64_t got = t->file->form->read(t->stream, (uint64_t)offset + done, (char *)out + done, len - done, why);

        if (got <= 0)
            return got ? why->err : fault_set(why, ERR_IO, "the tiles end before the product does");
        done += (size_t)got;
    }
    return ERR_OK;
}

enum err tiles_open(struct tiles *t, const struct output_file *file, struct http_body *out, struct fault *why)
{
    uint64_t size = 0;
    enum err e;

    t->file = file;
    t->face = (struct result_face){.ctx = t,
                                   .layout = file->layout,
                                   .piece_count = (int64_t)file->tile_count,
                                   .size = tile_size,
                                   .read = read_tile};
    e = file->form->open(&t->face, NULL, NULL, &t->stream, &size, why);
    *out = (struct http_body){(int64_t)size, read_product, t};
    return e;
}

void tiles_close(struct tiles *t) { t->file->form->close(t->stream); }

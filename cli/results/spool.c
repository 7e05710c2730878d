/* SPDX-License-Identifier: Apache-2.0 */
/* spool.c - one file of texts, and a sparse one with a fixed slot for each number. */
#include "cli/results/spool.h"

#include <errno.h>
#include <unistd.h>

#include "cli/scratch.h"

struct slot {
    int64_t offset, len; /* len 0: empty */
};

int spool_open(struct spool *s)
{
    *s = (struct spool){.texts = scratch_open(), .slots = -1};
    if (s->texts >= 0)
        s->slots = scratch_open();
    return s->slots < 0 ? errno : 0;
}

void spool_close(struct spool *s)
{
    if (s->texts >= 0)
        close(s->texts);
    if (s->slots >= 0)
        close(s->slots);
}

static int write_at(int fd, const void *bytes, size_t len, int64_t offset)
{
    ssize_t written = pwrite(fd, bytes, len, offset);

    return written < 0 ? errno : (size_t)written < len ? ENOSPC : 0;
}

static int read_slot(const struct spool *s, int64_t number, struct slot *out)
{
    *out = (struct slot){0};
    return pread(s->slots, out, sizeof *out, number * (int64_t)sizeof *out) < 0 ? errno : 0;
}

int spool_put(struct spool *s, int64_t number, const char *text, size_t len, bool *is_new)
{
    struct slot slot;
    int         error = read_slot(s, number, &slot);

    *is_new = !slot.len;
    slot = (struct slot){s->end, (int64_t)len};
    if (!error)
        error = write_at(s->texts, text, len, s->end);
    if (!error)
        error = write_at(s->slots, &slot, sizeof slot, number * (int64_t)sizeof slot);
    s->end += slot.len;
    s->count += *is_new;
    return error;
}

int spool_has(const struct spool *s, int64_t number, bool *has)
{
    struct slot slot;
    int         error = read_slot(s, number, &slot);

    *has = slot.len > 0;
    return error;
}

int spool_take(struct spool *s, int64_t number, struct buf *out)
{
    struct slot slot = {0};
    int         error = s->count ? read_slot(s, number, &slot) : 0;
    ssize_t     got;

    out->len = 0;
    if (error || !slot.len)
        return error;
    got = pread(s->texts, buf_reserve(out, (size_t)slot.len), (size_t)slot.len, slot.offset);
    if (got != slot.len)
        return got < 0 ? errno : EIO;
    out->len = (size_t)got;
    if (!--s->count) /* so texts that arrive in order need no more space than one of them */
        s->end = 0;
    return 0;
}

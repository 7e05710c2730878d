/* SPDX-License-Identifier: Apache-2.0 */
/* pages.c - a bounded array evicts its least recently used page. It uses pread and pwrite, because the pages of a
 * mapped file would count as the memory of the process. */
#include "cli/map/core/pages.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/messages.h"
#include "cli/scratch.h"
#include "common/buf.h"
#include "common/sys/io.h"

struct frame {
    char    *bytes; /* owned; NULL: unused */
    size_t   page;
    uint64_t used; /* value of the clock at its last use */
};

struct pages {
    struct frame *frames; /* unbounded: indexed by page */
    size_t        frame_count;
    bool          is_bounded;
    int           fd; /* -1 until a page is evicted */
    uint64_t      clock;
};

_Noreturn static void die(void)
{
    fprintf(stderr, "millrace: " SCRATCH_ERROR "\n", strerror(errno));
    exit(EXIT_LOCAL);
}

static void write_page(struct pages *p, const struct frame *f)
{
    if (p->fd < 0 && (p->fd = scratch_open()) < 0)
        die();
    if (io_write_at(p->fd, f->bytes, PAGE_BYTES, (off_t)(f->page * PAGE_BYTES)) < PAGE_BYTES)
        die();
}

static void read_page(const struct pages *p, struct frame *f)
{
    ssize_t got = pread(p->fd, f->bytes, PAGE_BYTES, (off_t)(f->page * PAGE_BYTES));

    if (got < 0)
        die();
    memset(f->bytes + got, 0, PAGE_BYTES - (size_t)got);
}

static struct frame *find_bounded(struct pages *p, size_t page)
{
    struct frame *oldest = p->frames;

    for (struct frame *f = p->frames; f < p->frames + p->frame_count; f++) {
        if (f->bytes && f->page == page)
            return f;
        oldest = f->used < oldest->used ? f : oldest;
    }
    if (oldest->bytes)
        write_page(p, oldest);
    oldest->page = page;
    if (oldest->bytes) /* all frames are in use before the first page is evicted */
        read_page(p, oldest);
    return oldest;
}

static struct frame *find_unbounded(struct pages *p, size_t page)
{
    if (page >= p->frame_count) {
        size_t count = 2 * page;

        p->frames = xrealloc(p->frames, count * sizeof *p->frames);
        memset(p->frames + p->frame_count, 0, (count - p->frame_count) * sizeof *p->frames);
        p->frame_count = count;
    }
    return &p->frames[page];
}

struct pages *pages_new(bool is_bounded)
{
    struct pages *p = xmalloc(sizeof *p);

    *p = (struct pages){.frames = xcalloc(PAGES_RESIDENT, sizeof *p->frames),
                        .frame_count = PAGES_RESIDENT,
                        .is_bounded = is_bounded,
                        .fd = -1};
    return p;
}

void pages_free(struct pages *p)
{
    if (!p)
        return;
    for (size_t i = 0; i < p->frame_count; i++)
        free(p->frames[i].bytes);
    if (p->fd >= 0)
        close(p->fd);
    free(p->frames);
    free(p);
}

bool pages_are_bounded(const struct pages *p) { return p->is_bounded; }

void *pages_at(struct pages *p, uint64_t offset)
{
    struct frame *f = p->is_bounded ? find_bounded(p, offset / PAGE_BYTES) : find_unbounded(p, offset / PAGE_BYTES);

    if (!f->bytes)
        f->bytes = xcalloc(PAGE_BYTES, 1);
    f->used = ++p->clock;
    return f->bytes + offset % PAGE_BYTES;
}

void *pages_item(struct pages *p, size_t index, size_t item_bytes)
{
    size_t per_page = PAGE_BYTES / item_bytes;

    return pages_at(p, index / per_page * PAGE_BYTES + index % per_page * item_bytes);
}

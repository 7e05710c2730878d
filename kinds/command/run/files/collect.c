/* SPDX-License-Identifier: Apache-2.0 */
/* collect.c - see the header. */
#include "kinds/command/run/files/collect.h"

#include <string.h>
#include <unistd.h>

#include "kinds/command/run/files/filelist.h"

#define TYPE_TAR "application/x-tar"

void collect_open(struct collect *c, struct task *task)
{
    *c = (struct collect){.type = NULL};
    outlet_open(&c->outlet, task);
}

enum err collect_write(struct collect *c, const void *bytes, size_t len)
{
    uint64_t at = c->outlet.len;

    if (at < sizeof c->head && len)
        memcpy(c->head + at, bytes, len < sizeof c->head - at ? len : sizeof c->head - at);
    return outlet_write(&c->outlet, bytes, len);
}

void collect_close(struct collect *c, const char *type)
{
    size_t      known = c->outlet.len < sizeof c->head ? (size_t)c->outlet.len : sizeof c->head;
    const char *found = c->type ? c->type : media_of_bytes(c->head, known);

    outlet_close(&c->outlet, *type ? type : found ? found : "");
}

void collect_drop(struct collect *c) { outlet_drop(&c->outlet); }

/* ---- a folder ------------------------------------------------------------------------ */

static enum err put_plain(void *ctx, const void *bytes, size_t len) { return collect_write(ctx, bytes, len); }

static enum err take_one(struct collect *c, int folder, const struct filelist *n)
{
    uint64_t size;
    bool     is_executable;
    int      fd;
    enum err e = filelist_open(n, folder, n->list[0], &fd, &size, &is_executable);

    if (e)
        return e;
    c->type = media_of_name(n->list[0]);
    e = filelist_copy(n, fd, n->list[0], size, put_plain, c);
    close(fd);
    return e;
}

static enum err take_all(struct collect *c, int folder, const struct filelist *n)
{
    enum err e = filelist_archive(n, folder, put_plain, c);

    c->type = TYPE_TAR;
    return e ? e : tar_end(put_plain, c);
}

enum err collect_list(struct filelist *n, int folder)
{
    enum err e = filelist_read(n, folder);

    if (!e && !n->count)
        e = fault_set(n->why, ERR_COMMAND,
                      "the program left no file in its output folder. With {out} in an argument, the result is what it "
                      "writes to that path");
    return e;
}

enum err collect_folder(struct collect *c, int folder, bool wants_tar)
{
    struct filelist n = {.what = "output folder", .closed = c->closed, .why = &c->outlet.task->why};
    enum err        e = collect_list(&n, folder);

    if (!e)
        e = n.count == 1 && !wants_tar ? take_one(c, folder, &n) : take_all(c, folder, &n);
    strings_free(n.list);
    return e;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* caching.c - fills an entry of the host's cache from a tar or an object, on a thread. */
#include "worker/objects/caching.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/str.h"
#include "kinds/command/run/files/shared.h"
#include "kinds/command/run/files/unpack.h"
#include "worker/objects/objects_impl.h"

struct filling {
    struct download      download;
    struct caching_order order;
    char                *text; /* owned: the id of the tar, or the path of the object */
};

/* Also makes its folders. Returns -1 with errno. */
static int create_file(int root, char *path, int64_t *made)
{
    int fd;

    for (char *slash = path; (slash = strchr(slash, '/')); *slash++ = '/') {
        *slash = '\0';
        if (mkdirat(root, path, S_IRWXU))
            return -1;
        ++*made;
    }
    fd = openat(root, path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    *made += fd >= 0;
    return fd;
}

static enum err download_into(struct filling *f, int root, int64_t *made, struct fault *why)
{
    int      fd = create_file(root, f->text, made);
    off_t    size = (off_t)f->order.bytes;
    enum err e;

    if (fd < 0 || (size && fallocate(fd, 0, 0, size) && errno != EOPNOTSUPP))
        e = fault_set(why, disk_err(), "making %.200s in the worker's cache: %s", f->text, strerror(errno));
    else
        e = download_transfer(&f->download, fd, why);
    if (fd >= 0)
        close(fd);
    return e;
}

static enum err write_files(const void *ctx, int root, int64_t *made, struct fault *why)
{
    struct filling           *f = (struct filling *)ctx;
    const struct archive      tar = {f->text, f->order.tar, f->order.bytes};
    const struct unpack_order order = {.root = root, .is_cancelled = f->download.work.call.is_cancelled, .made = made};
    char                     *path = xprintf("%s/" CACHE_FILES, f->order.draft.path);
    enum err                  e = tar.fd < 0 ? download_into(f, root, made, why) : unpack_archive(&tar, &order, why);

    if (!e)
        e = shared_mark_all(path, why);
    free(path);
    return e;
}

static enum err fill(struct object_work *w, struct fault *why)
{
    struct filling          *f = (struct filling *)w;
    const struct cache_entry entry = {.kind = CACHE_DATA,
                                      .name = f->order.name,
                                      .bytes = f->order.bytes,
                                      .others_max = (uint64_t)w->objects->settings->data_cache_max - f->order.bytes,
                                      .fill = write_files,
                                      .ctx = f};
    enum err                 e = cache_make(&entry, &f->order.draft, why);

    if (f->order.tar >= 0)
        close(f->order.tar);
    free(f->text);
    return e;
}

struct object_work *caching_fill(struct objects *o, const struct claim *claim, const struct input_objects *inputs,
                                 const struct data_source *source, const struct caching_order *order, objects_fn *done,
                                 void *ctx)
{
    struct filling *f = xcalloc(1, sizeof *f);

    f->download.work.run = fill;
    f->download.work.reads_blob = order->tar >= 0;
    f->download.inputs = *inputs;
    f->download.index = order->index;
    f->order = *order;
    f->text = source->id ? xstrdup(source->id) : xprintf("%.*s", source->path_len, source->path);
    /* cppcheck-suppress memleak ; the work is at the start of f, and frees it */
    return work_start(&f->download.work, o, claim, done, ctx);
}

static enum err evict(struct object_work *w, struct fault *why)
{
    (void)w;
    return cache_evict() ? ERR_OK : why->err;
}

struct object_work *caching_evict(struct objects *o, const struct fault *full, objects_fn *done, void *ctx)
{
    struct object_work *w = xcalloc(1, sizeof *w);

    w->run = evict;
    w->outcome.why = *full;
    return work_start(w, o, NULL, done, ctx);
}

/* A gateway checks all inputs before it signs a URL for one. */
static enum err check_access(struct object_work *w, struct fault *why)
{
    return signer_ask(w, json_pack("{s:s, s:i}", "action", "get", "input", 0), &w->outcome.answer, why);
}

struct object_work *caching_check_access(struct objects *o, const struct claim *claim, objects_fn *done, void *ctx)
{
    struct object_work *w = xcalloc(1, sizeof *w);

    w->run = check_access;
    return work_start(w, o, claim, done, ctx);
}

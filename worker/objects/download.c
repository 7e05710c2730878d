/* SPDX-License-Identifier: Apache-2.0 */
/* download.c - fetches the pinned versions of a job's input objects.
 *
 * The tiles of a product need the same operands. The first tile downloads them while the others wait; if it fails or
 * is cancelled, the next one tries with its own claim.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "kinds/command/run/files/cache.h"
#include "worker/objects/objects_impl.h"
#include "worker/objects/scratch.h"

#define KEPT_MS 30000
#define WAIT_NS 200000000 /* between two checks for a cancel */

/* An input of a product in tiles. */
struct operand {
    struct operand *next;
    char            parent[JOB_ID_BYTES], etag[OBJECT_ETAG_BYTES];
    int             index;
    int             fd; /* owned; -1 until it has arrived */
    bool            is_arriving;
    int             users; /* threads that wait for it or download it */
    int64_t         needed_ms;
};

static enum err sign(void *ctx, int part, struct buf *url, struct fault *why)
{
    struct download *d = ctx;

    (void)part;
    return signer_url(&d->work,
                      json_pack("{s:s, s:i, s:b}", "action", "get", "input", d->index, "by_version", d->is_by_version),
                      url, why);
}

static bool has_changed(enum err e) { return e == ERR_OBJECT_CHANGED || e == ERR_NO_OBJECT; }

/* The version's id is used only if the object has changed, because reading by id needs a permission of its own. */
enum err download_transfer(struct download *d, int fd, struct fault *why)
{
    const struct object_version *version = &d->inputs.versions[d->index];
    const struct s3_transfer     t = {d->work.call, d->inputs.addresses[d->index], sign, d};
    enum err                     e, first;

    d->is_by_version = false;
    e = first = s3_download(&t, version, fd, why);
    if (has_changed(first) && *version->id) {
        d->is_by_version = true;
        e = s3_download(&t, version, fd, why);
    }
    if (has_changed(e) || (has_changed(first) && e == ERR_BUCKET_DENIED))
        return fault_set(why, ERR_OBJECT_CHANGED,
                         "%s has changed: it was %s after the job had pinned the ETag %s; a retry reads the new "
                         "version, but for a product or a job that overwrites an input, submit the job again",
                         t.address, first == ERR_NO_OBJECT ? "deleted" : "overwritten", version->etag);
    return e;
}

static enum err fetch(struct download *d, int *out, struct fault *why)
{
    int      writer, reader;
    int64_t  size = d->inputs.versions[d->index].size;
    enum err e;

    (void)cache_free_space((uint64_t)size);
    e = scratch_open(size, &writer, &reader, why);
    if (e)
        return e;
    e = download_transfer(d, writer, why);
    close(writer);
    if (e)
        close(reader);
    else
        *out = reader;
    return e;
}

/* With the lock held. */
static struct operand *find_operand(struct download *d)
{
    struct objects *o = d->work.objects;
    const char     *parent = d->work.claim.parent, *etag = d->inputs.versions[d->index].etag;
    struct operand *p = o->operands;

    while (p && (p->index != d->index || strcmp(p->parent, parent) != 0 || strcmp(p->etag, etag) != 0))
        p = p->next;
    if (p)
        return p;
    p = xcalloc(1, sizeof *p);
    *p = (struct operand){.next = o->operands, .index = d->index, .fd = -1};
    memcpy(p->parent, parent, sizeof p->parent);
    memcpy(p->etag, etag, sizeof p->etag);
    return o->operands = p;
}

/* Executors map their operands, so the tiles can share one file offset. */
static enum err fetch_shared(struct download *d, int *out, struct fault *why)
{
    struct objects *o = d->work.objects;
    struct operand *p;
    int             fd = -1;
    enum err        e = ERR_OK;

    uv_mutex_lock(&o->lock);
    p = find_operand(d);
    p->users++;
    while (p->is_arriving && !atomic_load(d->work.call.is_cancelled))
        (void)uv_cond_timedwait(&o->has_arrived, &o->lock, WAIT_NS);
    if (p->fd < 0 && !p->is_arriving) {
        p->is_arriving = true;
        uv_mutex_unlock(&o->lock);
        e = fetch(d, &fd, why);
        uv_mutex_lock(&o->lock);
        p->is_arriving = false;
        p->fd = fd;
        uv_cond_broadcast(&o->has_arrived);
    }
    if (!e && (*out = fcntl(p->fd, F_DUPFD_CLOEXEC, 0)) < 0)
        e = fault_set(why, ERR_IO, "an operand cannot be opened: %s", strerror(errno));
    p->users--;
    p->needed_ms = mono_ms();
    uv_mutex_unlock(&o->lock);
    return e;
}

static enum err download_all(struct object_work *w, struct fault *why)
{
    struct download *d = (struct download *)w;
    enum err         e = ERR_OK;

    for (d->index = 0; d->index < d->inputs.count && !e; d->index++)
        e = (*w->claim.parent ? fetch_shared : fetch)(d, &w->outcome.fds[d->index], why);
    return e;
}

struct object_work *objects_download(struct objects *o, const struct claim *claim, const struct input_objects *inputs,
                                     objects_fn *done, void *ctx)
{
    struct download *d = xcalloc(1, sizeof *d);

    d->work.run = download_all;
    d->inputs = *inputs;
    return work_start(&d->work, o, claim, done, ctx);
}

void objects_keep(struct objects *o, const char *parent, int64_t now_ms)
{
    uv_mutex_lock(&o->lock);
    for (struct operand *p = o->operands; p; p = p->next)
        if (strcmp(p->parent, parent) == 0)
            p->needed_ms = now_ms;
    uv_mutex_unlock(&o->lock);
}

void operands_expire(struct objects *o, int64_t now_ms)
{
    for (struct operand **at = &o->operands, *p; (p = *at);) {
        if (p->users || now_ms - p->needed_ms < KEPT_MS) {
            at = &p->next;
            continue;
        }
        *at = p->next;
        if (p->fd >= 0)
            close(p->fd);
        free(p);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* patch.c - keeps the patch in memory, and reads the base in slices, on a thread. */
#include "api/blobs/patch.h"

#include <stdlib.h>
#include <sys/param.h>

#include "api/blobs/patch_step.h"
#include "api/blobs/programs.h"
#include "api/gateway.h"
#include "api/input/spill.h"
#include "common/blob/reading.h"

#define PATCH_BYTES_MAX ((size_t)8 << 20) /* the clients have the same limit */
#define BUDGET_SHARE 4                    /* patches give way early, since a whole tar needs less */
#define SLICE_BYTES ((size_t)256 << 10)
#define SLICE_STEPS 512 /* each may read another part of the base */

struct patch {
    struct request     *request;
    struct gateway     *gw;
    const char         *base;
    char                blob[BLOB_NAME_BYTES]; /* of the base */
    struct blob_reader *reader;                /* owned */
    struct buf          body, slice;
    size_t              at;   /* in the body */
    struct patch_step   step; /* what is left of the current one */
    struct patch_target target;
    bool                is_reading; /* a thread has the reader, the body and the slice */
    bool                is_overdue; /* and the target has been told so */
    bool                is_freed;
};

struct patch *patch_new(struct request *r, const char *base)
{
    return xmemdup(&(struct patch){.request = r, .gw = request_gateway(r), .base = base}, sizeof(struct patch));
}

/* Not a 503: released clients would repeat the patch, whereas after a 4xx they send the whole tar. */
enum err patch_check_budget(const struct patch *p, size_t more_bytes, struct fault *why)
{
    if (http_body_memory(p->gw->http) + more_bytes <= http_body_budget(p->gw->http) / BUDGET_SHARE)
        return ERR_OK;
    return fault_set(why, ERR_TOO_LARGE, "this gateway has no memory left for patches now; send the whole program");
}

size_t patch_memory(const struct patch *p) { return p->body.len + SLICE_BYTES; }

enum err patch_add(struct patch *p, const char *bytes, size_t len, struct fault *why)
{
    if (len > PATCH_BYTES_MAX - p->body.len)
        return fault_set(why, ERR_TOO_LARGE, "the patch is larger than %zu bytes; send the whole program",
                         PATCH_BYTES_MAX);
    if (patch_check_budget(p, len, why))
        return why->err;
    buf_append(&p->body, bytes, len);
    return ERR_OK;
}

enum err patch_measure(const struct patch *p, uint64_t *bytes, struct fault *why)
{
    struct patch_step step;
    uint64_t          sum = 0;

    for (size_t at = 0; at < p->body.len; at += step.new_bytes) {
        if (!patch_step_read(&p->body, &at, &step))
            return fault_set(why, ERR_BODY,
                             "with base, the body must be a patch: lines NEW OFFSET LENGTH, each followed by NEW "
                             "bytes; it is not at byte %zu",
                             at);
        sum += step.new_bytes + step.length;
    }
    *bytes = sum;
    return ERR_OK;
}

/* ---- applying ---- */

static bool is_in_step(const struct patch *p) { return p->step.new_bytes || p->step.length; }

/* Adds as much of the current step as the slice holds. */
static enum err continue_step(struct patch *p, struct fault *why)
{
    struct patch_step *step = &p->step;
    uint64_t           base_bytes = (uint64_t)blob_reader_info(p->reader)->size;
    size_t             len = MIN(step->new_bytes, SLICE_BYTES - p->slice.len);
    enum err           e;

    if (step->offset + step->length > base_bytes)
        return fault_set(why, ERR_BODY, "the patch reads beyond the %llu bytes of its base; send the whole program",
                         (unsigned long long)base_bytes);
    buf_append(&p->slice, p->body.data + p->at, len);
    p->at += len;
    step->new_bytes -= len;
    len = MIN(step->length, SLICE_BYTES - p->slice.len);
    e = blob_reader_read(p->reader, (int64_t)step->offset, buf_reserve(&p->slice, len), len, why);
    p->slice.len += len;
    step->offset += len;
    step->length -= len;
    return e;
}

/* On a thread. */
static enum err read_slice(void *ctx, struct fault *why)
{
    struct patch *p = ctx;
    uint64_t      skipped_bytes = 0; /* count too: the reader reads ahead, so one byte can cost it megabytes */
    enum err      e = p->reader ? ERR_OK : blob_reader_open(p->gw->blobs, p->blob, false, &p->reader, why);

    p->slice.len = 0;
    (void)buf_reserve(&p->slice, SLICE_BYTES);
    for (int i = 0; !e && i < SLICE_STEPS && p->slice.len + skipped_bytes < SLICE_BYTES; i++) {
        uint64_t last_offset = p->step.offset;

        if (!is_in_step(p) && !patch_step_read(&p->body, &p->at, &p->step))
            break; /* the end: patch_measure has checked the rest */
        skipped_bytes += MAX(p->step.offset, last_offset) - MIN(p->step.offset, last_offset);
        e = continue_step(p, why);
    }
    return e;
}

static void finish(struct patch *p, enum err e, const struct fault *why)
{
    p->gw->submits--;
    p->target.done(p->target.ctx, e, why);
}

static void on_overdue(void *ctx, const struct fault *why)
{
    struct patch *p = ctx;

    p->is_overdue = true;
    finish(p, why->err, why);
}

static blob_worked_fn on_slice;

static void read_next(void *ctx, enum err e, const struct fault *why)
{
    struct patch *p = ctx;

    if (e) {
        finish(p, e, why);
    } else if (p->gw->is_closing || request_was_given_up(p->request)) {
        finish(p, ERR_BUSY, &(struct fault){ERR_BUSY, "this gateway is stopping, or the client has left; try again"});
    } else {
        p->is_reading = true;
        blob_try(p->gw->blobs, read_slice, on_overdue, on_slice, p);
    }
}

static void on_slice(void *ctx, enum err e, const struct fault *why)
{
    struct patch *p = ctx;
    struct fault  own;

    p->is_reading = false;
    if (p->is_overdue) {
        if (p->is_freed)
            patch_free(p);
        return;
    }
    if (!e) {
        e = p->target.append(p->target.ctx, p->slice.data, p->slice.len, &own);
        why = &own;
    }
    if (e || (p->at == p->body.len && !is_in_step(p)))
        finish(p, e, e ? why : NULL);
    else if (!spill_await(p->target.spill, read_next, p))
        read_next(p, ERR_OK, NULL);
}

static void on_base(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct patch *p = ctx;

    if (e) {
        finish(p, e, why);
        return;
    }
    blob_name_digest(p->blob, info->sha256);
    read_next(p, ERR_OK, NULL);
}

void patch_apply(struct patch *p, struct patch_target target)
{
    p->target = target;
    p->gw->submits++;
    program_find(p->request, p->base, false, on_base, p);
}

void patch_free(struct patch *p)
{
    if (!p)
        return;
    p->is_freed = true;
    if (p->is_reading)
        return;
    blob_reader_free(p->reader);
    buf_free(&p->body);
    buf_free(&p->slice);
    free(p);
}

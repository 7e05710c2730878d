/* SPDX-License-Identifier: Apache-2.0 */
/* goods.c - see the header. An errand is what a callback of the blobs finds: it
 * outlives the attempt that sent it, and knows when that is over. */
#include "worker/process/goods.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"

struct errand {
    struct goods      *goods; /* NULL: over, whatever comes is thrown away */
    struct blob_store *store;
    goods_fn          *done;
    void              *ctx;
    char               parent[JOB_ID_BYTES]; /* of a listing */
    int64_t            bytes;                /* of a seal: the size that the result must have */
    int                awaited;              /* answers that are still to come */
    struct input_errand {
        struct errand *errand;
        int            index;
    } inputs[INPUT_BLOBS_MAX];
};

static struct errand *send_out(struct goods *g, int awaited, goods_fn *done, void *ctx)
{
    struct errand *r = xcalloc(1, sizeof *r);

    *r = (struct errand){.goods = g, .store = g->store, .done = done, .ctx = ctx, .awaited = awaited};
    g->errand = r;
    return r;
}

/* One of the answers is there. Tells the first fault, or that all went well; the last answer frees. */
static void come_back(struct errand *r, enum err e, const struct fault *why)
{
    struct goods *g = r->goods;
    goods_fn     *done = r->done;
    void         *ctx = r->ctx;

    r->awaited--;
    if (g && (e || r->awaited == 0)) {
        g->errand = NULL;
        r->goods = NULL;
    } else {
        done = NULL;
    }
    if (r->awaited == 0)
        free(r);
    if (done)
        done(ctx, e, why);
}

/* ---- inputs ------------------------------------------------------------------- */

static void on_opened(void *ctx, enum err e, const struct fault *why, int fd, const struct blob_info *info)
{
    struct input_errand *input = ctx;
    struct goods        *g = input->errand->goods;

    if (!e && g) {
        g->inputs[input->index] = fd;
        g->input_bytes[input->index] = (uint64_t)info->size;
        g->is_blob[input->index] = true;
    } else if (!e) {
        blob_close(input->errand->store, fd);
    }
    come_back(input->errand, e, why);
}

static void on_state(void *ctx, enum err e, const struct fault *why, int fd, const struct blob_info *info)
{
    struct errand *r = ctx;
    struct goods  *g = r->goods;

    if (!e && g) {
        g->has_state = true;
        g->state = fd;
        g->state_info = *info;
    } else if (!e) {
        blob_close(r->store, fd);
    }
    come_back(r, e == ERR_NO_BLOB ? ERR_OK : e, why);
}

static bool is_missing(const struct goods *g, int index, const char *name)
{
    return g->inputs[index] < 0 && *name && input_object_index(name) < 0;
}

static void add_inputs(struct goods *g, int count)
{
    for (; g->input_count < count; g->input_count++)
        g->inputs[g->input_count] = -1;
}

int goods_expect(struct goods *g, const char (*names)[BLOB_NAME_BYTES], int count)
{
    int missing = 0;

    add_inputs(g, count);
    for (int i = 0; i < count; i++)
        missing += is_missing(g, i, names[i]);
    return missing;
}

void goods_fetch(struct goods *g, struct blob_store *b, const char (*names)[BLOB_NAME_BYTES], int count,
                 const char *state, goods_fn *done, void *ctx)
{
    struct errand *r;

    g->store = b;
    r = send_out(g, goods_expect(g, names, count) + (*state != '\0'), done, ctx);
    for (int i = 0; i < count; i++) {
        r->inputs[i] = (struct input_errand){r, i};
        if (is_missing(g, i, names[i]))
            blob_fetch(b, names[i], on_opened, &r->inputs[i]);
    }
    if (*state)
        blob_fetch(b, state, on_state, r);
}

int goods_detach_input(struct goods *g, int index)
{
    int fd = g->inputs[index];

    g->inputs[index] = -1;
    g->is_blob[index] = false;
    return fd;
}

static void close_input(struct goods *g, int index)
{
    if (g->is_blob[index])
        blob_close(g->store, goods_detach_input(g, index));
    else if (g->inputs[index] >= 0)
        close(goods_detach_input(g, index));
}

void goods_take_local(struct goods *g, int index, int fd, uint64_t bytes)
{
    add_inputs(g, index + 1);
    close_input(g, index); /* two values of data may name one blob */
    g->inputs[index] = fd;
    g->input_bytes[index] = bytes;
}

/* ---- the result ----------------------------------------------------------------- */

static enum err begin_result(struct goods *g, struct blob_store *b, const char *name, int64_t bytes, struct fault *why)
{
    enum err e = blob_begin(b, name, bytes, 0, &g->writer, why);

    if (!e)
        snprintf(g->result, sizeof g->result, "%s", name);
    return e;
}

/* An abort cancels this call, so it needs no errand. */
static void on_created(void *ctx, enum err e, const struct fault *why)
{
    struct goods *g = ctx;
    struct fault  copy = e ? *why : (struct fault){0};

    if (e)
        blob_abort(goods_detach_result(g));
    g->created(g->created_ctx, e, &copy);
}

enum err goods_create(struct goods *g, struct blob_store *b, const char *name, int64_t bytes, goods_fn *done, void *ctx,
                      struct fault *why)
{
    enum err e = begin_result(g, b, name, bytes, why);

    if (e)
        return e;
    g->created = done;
    g->created_ctx = ctx;
    blob_await(g->writer, on_created, g);
    return ERR_OK;
}

enum err goods_put(struct goods *g, struct blob_store *b, const char *name, const void *bytes, size_t len,
                   struct fault *why)
{
    enum err e;

    blob_abort(goods_detach_result(g));
    e = begin_result(g, b, name, (int64_t)len, why);
    if (!e)
        e = blob_append(g->writer, bytes, len, why);
    if (e)
        blob_abort(goods_detach_result(g));
    return e;
}

struct blob_writer *goods_detach_result(struct goods *g)
{
    struct blob_writer *writer = g->writer;

    g->writer = NULL;
    return writer;
}

int goods_output(const struct goods *g)
{
    return g->has_scratch ? g->scratch : g->writer ? blob_writer_fd(g->writer) : -1;
}

int64_t goods_output_bytes(const struct goods *g, uint64_t reported)
{
    struct stat st;

    if (g->has_scratch)
        return fstat(g->scratch, &st) ? -1 : st.st_size;
    return goods_output(g) < 0 ? -1 : (int64_t)reported;
}

static void on_sealed(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct errand *r = ctx;
    struct fault   mismatch;

    if (!e && info->size != r->bytes) {
        e = fault_set(&mismatch, ERR_INTERNAL, "the result has %" PRId64 " bytes, and its file %" PRId64, r->bytes,
                      info->size);
        why = &mismatch;
    }
    come_back(r, e, why);
}

void goods_seal(struct goods *g, const char *sum, int64_t bytes, goods_fn *done, void *ctx)
{
    struct errand *r = send_out(g, 1, done, ctx);

    r->bytes = bytes;
    blob_seal(goods_detach_result(g), NULL, sum, NULL, on_sealed, r);
}

/* ---- results of members --------------------------------------------------------- */

/* PARENT-MEMBER-FENCE; the parent's own result has one number less. */
static bool read_name(const char *name, const char *parent, struct store_sealed *out)
{
    size_t len = strlen(parent);
    int    end = 0;

    return strncmp(name, parent, len) == 0 &&
           sscanf(name + len, "-%" SCNd64 "-%" SCNd64 "%n", &out->member, &out->fence, &end) == 2 &&
           name[len + (size_t)end] == '\0' && out->member >= 0 && out->fence > 0;
}

static int by_member(const void *a, const void *b)
{
    const struct store_sealed *x = a, *y = b;

    return (x->member > y->member) - (x->member < y->member);
}

static void on_listed(void *ctx, enum err e, const char *const *names, size_t count)
{
    struct errand *r = ctx;
    struct goods  *g = r->goods;
    struct fault   why = {0};
    size_t         kept = 0;

    if (e)
        fault_set(&why, e, "the results that are there already cannot be listed");
    if (g && !e && count > 0) {
        g->sealed = xmalloc(count * sizeof *g->sealed);
        for (size_t i = 0; i < count; i++)
            g->sealed_count += read_name(names[i], r->parent, &g->sealed[g->sealed_count]);
        qsort(g->sealed, g->sealed_count, sizeof *g->sealed, by_member);
        for (size_t i = 0; i < g->sealed_count; i++)
            if (kept == 0 || g->sealed[kept - 1].member != g->sealed[i].member)
                g->sealed[kept++] = g->sealed[i];
        g->sealed_count = kept;
    }
    come_back(r, e, &why);
}

void goods_list(struct goods *g, struct blob_store *b, const char *parent, goods_fn *done, void *ctx)
{
    struct errand *r = send_out(g, 1, done, ctx);

    snprintf(r->parent, sizeof r->parent, "%s", parent);
    blob_list(b, parent, on_listed, r);
}

bool goods_use_directory(const struct goods *g)
{
    for (int i = 0; i < g->input_count; i++)
        if (g->is_blob[i])
            return true;
    return g->errand || g->writer || g->has_state;
}

/* ---- the end ---------------------------------------------------------------------- */

void goods_drop(struct goods *g)
{
    if (g->errand)
        g->errand->goods = NULL;
    for (int i = 0; i < g->input_count; i++)
        close_input(g, i);
    if (g->has_state)
        blob_close(g->store, g->state);
    if (g->has_scratch)
        close(g->scratch);
    blob_abort(g->writer);
    free(g->sealed);
    *g = (struct goods){0};
}

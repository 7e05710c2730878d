/* SPDX-License-Identifier: Apache-2.0 */
/* calls_output.c - store calls for the output of jobs. The comment at the top of each script lists its arguments. */
#include "common/store/internal.h"

void store_output_append(struct store *s, const struct store_output_chunk *chunk, store_fn *fn, void *ctx)
{
    struct call *c = call_request(s, SCRIPT_output_append, fn, ctx,
                                  ARGS(ARG_TEXT("id", chunk->id), ARG_INT("fence", chunk->fence),
                                       ARG_INT("attempt", chunk->attempt), ARG_INT("offset", (int64_t)chunk->from),
                                       ARG_INT("max", chunk->job_max), ARG_INT("all_max", chunk->all_max)));

    call_body(c, "bytes", chunk->bytes, chunk->len);
    call_run(c);
}

void store_output_read(struct store *s, const char *id, int64_t after, int64_t max_bytes, store_fn *fn, void *ctx)
{
    CALL(s, output_read, fn, ctx, ARG_TEXT("id", id), ARG_INT("after", after), ARG_INT("max_bytes", max_bytes));
}

static const char *class_of(bool is_completed) { return is_completed ? "completed" : "other"; }

void store_output_due(struct store *s, bool is_completed, int64_t count, store_fn *fn, void *ctx)
{
    CALL(s, output_archive, fn, ctx, ARG_TEXT("verb", "due"), ARG_TEXT("class", class_of(is_completed)),
         ARG_INT("count", count));
}

static void pack_output(struct buf *out, const void *item)
{
    const struct store_output *o = item;

    pack_map(out, ARGS(ARG_TEXT("id", o->id), ARG_INT("position", o->end), ARG_INT("offset", o->offset),
                       ARG_INT("length", o->len)));
}

void store_output_archive(struct store *s, bool is_completed, const struct store_archive *archive, store_fn *fn,
                          void *ctx)
{
    CALL(s, output_archive, fn, ctx, ARG_TEXT("verb", "keep"), ARG_TEXT("class", class_of(is_completed)),
         ARG_TEXT("blob", archive->blob), ARG_INT("bytes", archive->bytes), ARG_INT("max", archive->all_max),
         ARG_INT("retention", s->config.retention_ms),
         ARG_LIST("outputs", archive->outputs, archive->count, pack_output));
}

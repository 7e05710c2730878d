/* SPDX-License-Identifier: Apache-2.0 */
/* calls_output.c - store calls for the output of jobs. The comment at the top of each script lists its arguments. */
#include "common/store/internal.h"

void store_output_append(struct store *s, const struct store_output_chunk *chunk, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_output_append, chunk->id, fn, ctx);

    call_int(c, chunk->fence);
    call_int(c, chunk->attempt);
    call_int(c, (int64_t)chunk->from);
    call_bytes(c, chunk->bytes, chunk->len);
    call_int(c, chunk->job_max);
    call_int(c, chunk->all_max);
    call_run(c);
}

void store_output_read(struct store *s, const char *id, int64_t after, int64_t max_bytes, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_output_read, id, fn, ctx);

    call_int(c, after);
    call_int(c, max_bytes);
    call_run(c);
}

static const char *class_of(bool is_completed) { return is_completed ? "completed" : "other"; }

void store_output_due(struct store *s, bool is_completed, int64_t count, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_output_archive, fn, ctx);

    call_text(c, "due");
    call_text(c, class_of(is_completed));
    call_int(c, count);
    call_run(c);
}

void store_output_archive(struct store *s, bool is_completed, const struct store_archive *archive, store_fn *fn,
                          void *ctx)
{
    struct call *c = call_new(s, SCRIPT_output_archive, fn, ctx);

    call_text(c, "keep");
    call_text(c, class_of(is_completed));
    call_text(c, archive->blob);
    call_int(c, archive->bytes);
    call_int(c, archive->all_max);
    call_int(c, s->config.retention_ms);
    for (size_t i = 0; i < archive->count; i++) {
        call_text(c, archive->outputs[i].id);
        call_int(c, archive->outputs[i].end);
        call_int(c, archive->outputs[i].offset);
        call_int(c, archive->outputs[i].len);
    }
    call_run(c);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* calls_output.c - what is said of the output of jobs: each a script, its arguments in the order of the comment at the
 * script's top. */
#include "common/store/internal.h"

void store_output_append(struct store *s, const struct store_output_chunk *words, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_output_append, fn, ctx);

    snprintf(c->subject, sizeof c->subject, "%s", words->id);
    call_text(c, words->id);
    call_int(c, words->fence);
    call_int(c, words->attempt);
    call_int(c, (int64_t)words->from);
    call_bytes(c, words->bytes, words->len);
    call_int(c, words->job_max);
    call_int(c, words->all_max);
    call_run(c);
}

void store_output_read(struct store *s, const char *id, int64_t after, int64_t most, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_output_read, fn, ctx);

    snprintf(c->subject, sizeof c->subject, "%s", id);
    call_text(c, id);
    call_int(c, after);
    call_int(c, most);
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

void store_output_archive(struct store *s, bool is_completed, const struct store_archive *bundle, store_fn *fn,
                          void *ctx)
{
    struct call *c = call_new(s, SCRIPT_output_archive, fn, ctx);

    call_text(c, "keep");
    call_text(c, class_of(is_completed));
    call_text(c, bundle->blob);
    call_int(c, bundle->bytes);
    call_int(c, bundle->all_max);
    call_int(c, s->config.retention_ms);
    for (size_t i = 0; i < bundle->count; i++) {
        call_text(c, bundle->outputs[i].id);
        call_int(c, bundle->outputs[i].end);
        call_int(c, bundle->outputs[i].offset);
        call_int(c, bundle->outputs[i].len);
    }
    call_run(c);
}

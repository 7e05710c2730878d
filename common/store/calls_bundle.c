/* SPDX-License-Identifier: Apache-2.0 */
/* calls_bundle.c - store calls for all jobs of one bundle, and for the dead queue's counter. */
#include <stdlib.h>

#include "common/job/bundle.h"
#include "common/store/internal.h"

static struct call *bundle_call(struct store *s, const char *what, const struct store_batch *batch, store_fn *fn,
                                void *ctx)
{
    struct call *c = call_new(s, SCRIPT_bundle, fn, ctx);

    snprintf(c->subject, sizeof c->subject, "%s", batch->count ? batch->jobs[0]->id : "");
    call_text(c, what);
    call_int(c, batch->epoch);
    call_int(c, batch->sent_ms);
    call_text(c, batch->kind);
    call_text(c, batch->count ? sender_of(batch->jobs[0]) : "");
    return c;
}

static void put_member(struct buf *b, const char *name, const char *value)
{
    if (!*value)
        return;
    buf_text(b, b->len ? "," : "{");
    buf_text(b, name);
    buf_json(b, value);
}

/* Appends `born` without the fields that are other arguments: the replay ring keeps each call for seconds. */
static void call_short_born(struct call *c, const struct msg *m)
{
    struct buf b = {0}, options = {0};

    put_member(&b, "\"idem\":", m->idempotency);
    put_member(&b, "\"digest\":", m->digest);
    put_member(&b, "\"group\":", m->group);
    if (job_options_pack(&options, m->options)) {
        buf_text(&b, b.len ? ",\"options\":" : "{\"options\":");
        buf_append(&b, options.data, options.len);
    }
    buf_text(&b, b.len ? "}" : "{}");
    call_bytes(c, b.data, b.len);
    buf_free(&b);
    buf_free(&options);
}

/* Appends the arguments from which the script creates a missing record. */
static void call_job(struct call *c, const struct msg *m)
{
    call_text(c, m->id);
    call_int(c, m->created_ms);
    call_int(c, attempts_of(c->store, m));
    if (bundle_needs_record(m))
        call_short_born(c, m);
    else
        call_text(c, "");
}

/* Appends the fields that bundle_create.lua copies into the record. A tiny job has only its options, to save memory. */
static void call_fields(struct call *c, const struct msg *m)
{
    struct buf fields = {0};

    if (bundle_is_large_job(m)) {
        char *params = recorded_params(m);

        put_record_fields(&fields, m, params);
        free(params);
    } else {
        job_options_pack(&fields, m->options);
    }
    call_bytes(c, fields.data, fields.len);
    buf_free(&fields);
}

void store_create_all(struct store *s, struct msg *const *jobs, size_t count, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_bundle_create, fn, ctx);

    snprintf(c->subject, sizeof c->subject, "%s", jobs[0]->id);
    call_text(c, jobs[0]->kind);
    call_text(c, sender_of(jobs[0]));
    for (size_t i = 0; i < count; i++) {
        const struct msg *m = jobs[i];

        call_text(c, m->id);
        call_int(c, m->created_ms);
        call_int(c, attempts_of(s, m));
        call_text(c, m->idempotency);
        call_text(c, m->digest);
        call_text(c, m->group);
        call_fields(c, m);
    }
    call_run(c);
}

void store_accept_all(struct store *s, const struct store_batch *batch, store_fn *fn, void *ctx)
{
    struct call *c = bundle_call(s, "accept", batch, fn, ctx);

    for (size_t i = 0; i < batch->count; i++)
        call_job(c, batch->jobs[i]);
    call_run(c);
}

void store_finish_all(struct store *s, const struct store_batch *batch, const struct store_done *done,
                      const struct store_run *run, store_fn *fn, void *ctx)
{
    char         what[32];
    struct call *c;

    snprintf(what, sizeof what, "finish %lld", (long long)run->turn);
    c = bundle_call(s, what, batch, fn, ctx);
    call_int(c, s->config.retention_ms);
    call_text(c, run->owner);
    call_int(c, run->run_ms);
    call_text(c, run->content_type);
    call_int(c, run->with_pull);
    for (size_t i = 0; i < batch->count; i++) {
        call_job(c, batch->jobs[i]);
        call_bytes(c, done[i].bytes, done[i].len);
        call_text(c, done[i].verified);
    }
    call_run(c);
}

void store_bundle_begin(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_bundle, fn, ctx);

    call_text(c, "begin");
    call_text(c, id);
    call_run(c);
}

void store_count_dead(struct store *s) { call_run(call_new(s, SCRIPT_count_dead, NULL, NULL)); }

void store_readers(struct store *s, const char *const *kinds, int count, store_fn *fn, void *ctx)
{
    CALL(s, readers, fn, ctx, ARG_LIST("kinds", kinds, count, pack_text));
}

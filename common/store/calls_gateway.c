/* SPDX-License-Identifier: Apache-2.0 */
/* calls_gateway.c - what a gateway asks of the store. */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/store/internal.h"

#define LIST_CHUNK 1000  /* jobs that one script looks at: a millisecond of the server's time */
#define COMPACT_BYTES 64 /* one longer value takes a whole hash out of the compact form of Redis */

bool store_keeps_message(const struct msg *m)
{
    return (m->body_len == 0 && (*m->refs || strcmp(m->kind, "run") == 0)) || m->options[JOB_OPTION_after];
}

char *recorded_params(const struct msg *m)
{
    char *shown = msg_shown_params(m);

    if (strcmp(shown, "{}") == 0)
        *shown = '\0';
    return shown;
}

/* In pieces of whole characters that keep the record compact; the last one has all the rest. */
static void call_params(struct call *c, const char *params)
{
    for (int piece = 1; *params; piece++) {
        size_t len = piece < PARAMS_PIECES ? strnlen(params, COMPACT_BYTES) : strlen(params);

        while (len > 1 && (params[len] & 0xc0) == 0x80)
            len--;
        call_bytes(c, params, len);
        params += len;
    }
}

void put_record_fields(struct buf *out, const struct msg *m, const char *params)
{
    size_t start = out->len;

    if (job_options_pack(out, m->options))
        out->len--; /* the brace */
    if (m->estimate_us)
        buf_printf(out, "%s\"estimate\":\"%lld\"", out->len > start ? "," : "{", (long long)m->estimate_us);
    if (*m->history)
        buf_printf(out, "%s\"history\":\"%s\"", out->len > start ? "," : "{", m->history);
    if (*m->pool)
        buf_printf(out, "%s\"placed\":\"%s\"", out->len > start ? "," : "{", m->pool);
    if (*params) {
        buf_text(out, out->len > start ? ",\"params0\":" : "{\"params0\":");
        buf_json(out, params);
    }
    if (out->len > start)
        buf_text(out, "}");
}

void store_create(struct store *s, const struct msg *m, const char *own, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_create, m->id, fn, ctx);
    struct buf   packed = {0}, options = {0};
    char        *shown = recorded_params(m);

    call_text(c, m->kind);
    call_int(c, m->created_ms);
    call_int(c, m->deadline_ms);
    call_int(c, attempts_of(s, m));
    call_text(c, sender_of(m));
    call_text(c, *m->record_digest ? m->id : m->idempotency);
    call_text(c, *m->record_digest ? m->record_digest : m->digest);
    call_text(c, m->refs);
    call_text(c, m->group);
    if (store_keeps_message(m))
        msg_pack(m, &packed);
    call_bytes(c, packed.data, packed.len);
    call_text(c, own);
    put_record_fields(&options, m, "");
    call_bytes(c, options.data, options.len);
    call_params(c, shown);
    free(shown);
    buf_free(&packed);
    buf_free(&options);
    call_run(c);
}

void store_accept(struct store *s, const struct msg *m, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_accept, m->id, fn, ctx);

    call_int(c, m->epoch);
    call_born(c, m, NULL);
    call_run(c);
}

void store_outbox(struct store *s, const struct msg *m, bool has_record, int64_t bound, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_outbox, m->id, fn, ctx);

    call_int(c, m->epoch);
    call_born(c, m, NULL);
    call_int(c, bound);
    call_msg(c, m);
    if (!has_record)
        call_text(c, "new");
    call_run(c);
}

void store_due(struct store *s, const struct msg *m, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_due, m->id, fn, ctx);

    call_int(c, m->epoch);
    call_born(c, m, NULL);
    if (m->options[JOB_OPTION_after]) {
        call_msg(c, m);
    } else if (may_lack_spare(s, m)) {
        call_msg(c, m);
        call_text(c, "spare");
    }
    call_run(c);
}

void store_place(struct store *s, const struct msg *m, const char *pool, const char *refusal, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_place, m->id, fn, ctx);

    call_born(c, m, NULL);
    call_text(c, pool);
    if (refusal) {
        call_text(c, refusal);
        call_int(c, s->config.retention_ms);
        call_int(c, s->config.kept_max);
        call_msg(c, m);
    }
    call_run(c);
}

void store_outbox_take(struct store *s, int count, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_outbox_take, fn, ctx);

    call_int(c, count);
    call_run(c);
}

static struct reservation *find_reservation(struct store *s, const char *id)
{
    for (size_t i = 0; i < s->reservation_count; i++)
        if (strcmp(s->reservations[i].id, id) == 0)
            return &s->reservations[i];
    return NULL;
}

static void drop_reservation(struct store *s, struct reservation *r) { *r = s->reservations[--s->reservation_count]; }

void reservations_add(struct store *s, const struct store_item *items, size_t count, int64_t until_ms)
{
    for (size_t i = s->reservation_count; i-- > 0;) /* never published: another take has them by now */
        if (s->reservations[i].until_ms + RESERVED_KEPT_MS < until_ms)
            drop_reservation(s, &s->reservations[i]);
    s->reservations = xrealloc(s->reservations, (s->reservation_count + count) * sizeof *s->reservations);
    for (size_t i = 0; i < count; i++) {
        struct reservation *r = find_reservation(s, items[i].id);

        if (!r)
            r = &s->reservations[s->reservation_count++];
        snprintf(r->id, sizeof r->id, "%s", items[i].id);
        r->until_ms = until_ms;
    }
}

void store_outbox_done(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    struct call        *c = call_about(s, SCRIPT_outbox_done, id, fn, ctx);
    struct reservation *r = find_reservation(s, id);

    call_int(c, r ? r->until_ms : 0);
    if (r)
        drop_reservation(s, r);
    call_run(c);
}

void store_get(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx)
{
    CALL(s, get, fn, ctx, ARG_TEXT("id", id), ARG_FLAG("watch", watch));
}

void store_result(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx)
{
    CALL(s, get, fn, ctx, ARG_TEXT("id", id), ARG_FLAG("watch", watch), ARG_FLAG("with_result", true));
}

void store_read(struct store *s, const char *id, bool with_result, store_fn *fn, void *ctx)
{
    CALL(s, read, fn, ctx, ARG_TEXT("id", id), ARG_FLAG("with_result", with_result));
}

void store_cancel(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, cancel, fn, ctx, ARG_TEXT("id", id), ARG_INT("retention", s->config.retention_ms));
}

void store_tile_states(struct store *s, const char *id, int64_t from, int64_t to, store_fn *fn, void *ctx)
{
    CALL(s, tile_states, fn, ctx, ARG_TEXT("id", id), ARG_INT("from", from), ARG_INT("to", to));
}

void store_discard(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, discard, fn, ctx, ARG_TEXT("id", id));
}

void store_lend(struct store *s, const char *id, const char *sender, store_fn *fn, void *ctx)
{
    CALL(s, lend, fn, ctx, ARG_TEXT("id", id), ARG_TEXT("sender", sender));
}

void store_mark_fetched(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, discard, fn, ctx, ARG_TEXT("id", id), ARG_INT("fetched_max", s->config.fetched_max));
}

void store_reclaim_disk(struct store *s, int64_t needed, int64_t wanted, store_fn *fn, void *ctx)
{
    CALL(s, reclaim, fn, ctx, ARG_TEXT("verb", "disk"), ARG_INT("needed", needed), ARG_INT("wanted", wanted));
}

void store_why(struct store *s, const char *id, store_fn *fn, void *ctx) { CALL(s, why, fn, ctx, ARG_TEXT("id", id)); }

void store_why_gone(struct store *s, const char *id, const char *sender, store_fn *fn, void *ctx)
{
    CALL(s, why_gone, fn, ctx, ARG_TEXT("id", id), ARG_TEXT("sender", sender));
}

void store_retry(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, retry, fn, ctx, ARG_TEXT("id", id));
}

void store_retry_unless_in_place(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, retry, fn, ctx, ARG_TEXT("id", id), ARG_FLAG("is_foreign", true));
}

void store_replay(struct store *s, const struct msg *m, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_replay, m->id, fn, ctx);

    call_msg(c, m);
    call_run(c);
}

void store_pull(struct store *s, const char *kind, int64_t top, const char *idempotency, store_fn *fn, void *ctx)
{
    CALL(s, pull, fn, ctx, ARG_TEXT("kind", kind), ARG_INT("top", top), ARG_TEXT("idem", idempotency),
         ARG_INT("retention", s->config.retention_ms)); /* for its replay */
}

void store_overdue(struct store *s, const char *leader, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_overdue, fn, ctx);

    boot_measure(s);
    call_text(c, leader);
    call_int(c, s->config.retention_ms);
    call_int(c, s->percent_full >= STORE_NEARLY_FULL);
    call_int(c, s->config.fetched_max);
    call_run(c);
}

void store_trim_surplus(struct store *s, const struct store_surplus *limits, store_fn *fn, void *ctx)
{
    if (limits->is_memory_short)
        boot_measure(s);
    CALL(s, trim_surplus, fn, ctx, ARG_INT("keep", limits->keep_ms), ARG_INT("retention", s->config.retention_ms),
         ARG_INT("blob_ttl", limits->blob_ttl_ms), ARG_INT("kept_max", s->config.kept_max),
         ARG_INT("disk_lack", limits->disk_lack), ARG_INT("disk_free", limits->disk_free),
         ARG_FLAG("is_memory_short", limits->is_memory_short));
}

int64_t store_memory_used(const struct store *s) { return s->memory_used; }

void store_evictions(struct store *s, store_fn *fn, void *ctx) { call_run(call_new(s, SCRIPT_evictions, fn, ctx)); }

void store_set_evictable(struct store *s, int64_t bytes) { s->memory_evictable = bytes; }

int store_percent_needed(const struct store *s)
{
    int64_t needed = s->memory_used - s->memory_evictable;

    return s->memory_max > 0 && needed > 0 ? (int)MIN(100 * needed / s->memory_max, INT_MAX) : 0;
}

void store_check_pools(struct store *s, const char *const *queues, int count, store_fn *fn, void *ctx)
{
    CALL(s, pools, fn, ctx, ARG_LIST("queues", queues, count, pack_text));
}

void store_task_step(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, tasks, fn, ctx, ARG_INT("retention", s->config.retention_ms), ARG_INT("kept_max", s->config.kept_max),
         ARG_TEXT("task", id), ARG_INT("inline_max", s->config.inline_max));
}

void store_blobs_age(struct store *s, int64_t grace_ms, store_fn *fn, void *ctx)
{
    CALL(s, blobs_age, fn, ctx, ARG_INT("grace", grace_ms));
}

void store_blobs_needed(struct store *s, const char *const *names, size_t count, int64_t grace_ms, store_fn *fn,
                        void *ctx)
{
    CALL(s, blobs_needed, fn, ctx, ARG_INT("grace", grace_ms), ARG_LIST("names", names, count, pack_text));
}

void store_spent(struct store *s, int count, store_fn *fn, void *ctx)
{
    CALL(s, spent, fn, ctx, ARG_INT("count", count));
}

void store_list(struct store *s, const char *filter, int64_t limit, int64_t after, const char *after_id, store_fn *fn,
                void *ctx)
{
    CALL(s, list, fn, ctx, ARG_INT("limit", limit), ARG_INT("chunk", LIST_CHUNK), ARG_TEXT("filter", filter),
         ARG_INT("position", after), ARG_TEXT("last_id", after_id));
}

void store_counts(struct store *s, const char *filter, int64_t after, const char *after_id, store_fn *fn, void *ctx)
{
    CALL(s, counts, fn, ctx, ARG_INT("chunk", LIST_CHUNK), ARG_TEXT("filter", filter), ARG_INT("position", after),
         ARG_TEXT("last_id", after_id));
}

void store_outcomes(struct store *s, const char *filter, const char *kind, int64_t after, const char *after_id,
                    store_fn *fn, void *ctx)
{
    CALL(s, outcomes, fn, ctx, ARG_TEXT("kind", kind), ARG_INT("chunk", LIST_CHUNK), ARG_TEXT("filter", filter),
         ARG_INT("position", after), ARG_TEXT("last_id", after_id));
}

static struct call *call_audit(struct store *s, const char *what, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_audit, fn, ctx);

    call_text(c, what);
    return c;
}

void store_audit_walk(struct store *s, int64_t since_ms, store_fn *fn, void *ctx)
{
    struct call *c = call_audit(s, "walk", fn, ctx);

    call_int(c, since_ms);
    call_run(c);
}

void store_audit_oldest(struct store *s, const char *kind, int count, store_fn *fn, void *ctx)
{
    struct call *c = call_audit(s, "oldest", fn, ctx);

    call_text(c, kind);
    call_int(c, count);
    call_run(c);
}

void store_audit_check(struct store *s, const char *kind, const char *const *ids, size_t count, store_fn *fn, void *ctx)
{
    struct call *c = call_audit(s, "check", fn, ctx);

    call_text(c, kind);
    for (size_t i = 0; i < count; i++)
        call_text(c, ids[i]);
    call_run(c);
}

void store_stats(struct store *s, enum stats_detail detail, store_fn *fn, void *ctx)
{
    store_pool_stats(s, detail, "{}", fn, ctx);
}

void store_pool_stats(struct store *s, enum stats_detail detail, const char *pools, store_fn *fn, void *ctx)
{
    static const char *const words[] = {
        [STATS_NO_WORKERS] = "none", [STATS_PROFILES] = "profiles", [STATS_BEATS] = "beats"};

    CALL(s, stats, fn, ctx, ARG_TEXT("detail", words[detail]), ARG_TEXT("pools", pools));
}

void store_demand(struct store *s, int64_t horizon_s, const char *kinds, store_fn *fn, void *ctx)
{
    CALL(s, demand, fn, ctx, ARG_INT("horizon", horizon_s), ARG_TEXT("queues", kinds));
}

void store_workers(struct store *s, store_fn *fn, void *ctx) { call_run(call_new(s, SCRIPT_workers, fn, ctx)); }

void store_drain_workers(struct store *s, const char *ids, store_fn *fn, void *ctx)
{
    CALL(s, drain_workers, fn, ctx, ARG_TEXT("names", ids));
}

void store_job_owners(struct store *s, const char *worker, store_fn *fn, void *ctx)
{
    CALL(s, job_owners, fn, ctx, ARG_TEXT("worker", worker));
}

void store_history_append(struct store *s, bool wants_text, store_fn *fn, void *ctx)
{
    CALL(s, history_append, fn, ctx, ARG_FLAG("wants_text", wants_text));
}

void store_job_events(struct store *s, const char *after, int count, store_fn *fn, void *ctx)
{
    CALL(s, events, fn, ctx, ARG_TEXT("after", after), ARG_INT("count", count));
}

void store_history(struct store *s, int step_s, int64_t ms, store_fn *fn, void *ctx)
{
    CALL(s, history, fn, ctx, ARG_INT("step", step_s), ARG_INT("ms", ms));
}

void store_history_times(struct store *s, int64_t ms, store_fn *fn, void *ctx)
{
    CALL(s, history_times, fn, ctx, ARG_INT("ms", ms));
}

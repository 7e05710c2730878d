/* SPDX-License-Identifier: Apache-2.0 */
/* calls_worker.c - what a worker asks of the store: each a script, its
 * arguments in the order of the comment at the script's top. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/store/internal.h"

#define RING_NEARLY_FULL_PERCENT 75

static const char *const class_names[] = {
    [ERR_CLASS_NONE] = "transient",
    [ERR_CLASS_PERMANENT] = "permanent",
    [ERR_CLASS_TRANSIENT] = "transient",
    [ERR_CLASS_LOSS] = "loss",
};

static void put_number(struct buf *b, const char *name, int64_t value)
{
    buf_text(b, name);
    buf_int(b, value);
}

static void put_string(struct buf *b, const char *name, const char *value)
{
    buf_text(b, name);
    buf_json(b, value);
}

int64_t attempts_of(const struct store *s, const struct msg *m)
{
    return m->attempts_max > 0 && m->attempts_max <= ATTEMPTS_MAX ? m->attempts_max : s->config.attempts_max;
}

const char *sender_of(const struct msg *m)
{
    const char *sender = m->options[JOB_OPTION_sender];

    return sender ? sender : "";
}

static void put_options(struct buf *b, const struct msg *m)
{
    struct buf options = {0};

    if (job_options_pack(&options, m->options)) {
        buf_text(b, ",\"options\":");
        buf_append(b, options.data, options.len);
    }
    buf_free(&options);
}

static void put_contact(struct buf *b, const struct store_contact *contact)
{
    put_number(b, ",\"contact\":[", contact->since_ms);
    put_number(b, ",", contact->due_ms);
    buf_text(b, contact->was_broken ? ",true" : ",false");
    buf_text(b, contact->is_local ? ",true]" : ",false]");
}

static void put_guard(struct buf *b, const struct lease *l)
{
    if (!l->guard_ms)
        return;
    put_number(b, ",\"guard\":", l->guard_ms);
    put_string(b, ",\"killed\":", l->killed);
}

void call_msg(struct call *c, const struct msg *m)
{
    struct buf packed = {0};

    msg_pack(m, &packed);
    call_bytes(c, packed.data, packed.len);
    buf_free(&packed);
}

void call_born(struct call *c, const struct msg *m, const struct lease *l)
{
    const struct store_config *config = &c->store->config;
    struct buf                 b = {0};

    put_string(&b, "{\"kind\":", m->kind);
    put_number(&b, ",\"created\":", m->created_ms);
    put_number(&b, ",\"deadline\":", m->deadline_ms);
    put_string(&b, ",\"idem\":", m->idempotency);
    put_string(&b, ",\"digest\":", m->digest);
    put_number(&b, ",\"max\":", attempts_of(c->store, m));
    if (*m->parent) {
        put_string(&b, ",\"parent\":", m->parent);
        put_number(&b, ",\"member\":", m->member);
    }
    if (*m->group)
        put_string(&b, ",\"group\":", m->group);
    if (*m->refs)
        put_string(&b, ",\"refs\":", m->refs);
    if (*sender_of(m))
        put_string(&b, ",\"sender\":", sender_of(m));
    if (*m->pool)
        put_string(&b, ",\"placed\":", m->pool);
    put_options(&b, m);
    if (l) {
        put_number(&b, ",\"attempt\":", l->attempt);
        put_number(&b, ",\"errors\":", l->errors);
        put_number(&b, ",\"started\":", l->started_ms);
        put_string(&b, ",\"owner\":", l->owner);
        put_string(&b, ",\"copy\":", l->copy);
        put_guard(&b, l);
        if (l->incident)
            put_string(&b, ",\"incident\":", l->incident);
        if (l->report) {
            buf_text(&b, ",\"ended\":");
            buf_text(&b, l->report);
        }
    } else {
        put_number(&b, ",\"attempt\":", m->attempt);
    }
    if (c->script == SCRIPT_claim) {
        put_number(&b, ",\"losses_max\":", config->losses_max);
        put_number(&b, ",\"retention\":", config->retention_ms);
        put_number(&b, ",\"kept_max\":", config->kept_max);
        put_guard(&b, c->lease);
        buf_text(&b, c->lease->is_alone ? ",\"alone\":true" : ",\"alone\":false");
        buf_text(&b, ",\"reruns\":1"); /* asks for their count */
        if (m->options[JOB_OPTION_memory_max])
            buf_text(&b, ",\"grows\":1");
        if (c->lease->contact)
            put_contact(&b, c->lease->contact);
        if (m->options[JOB_OPTION_cores] || m->options[JOB_OPTION_memory])
            put_number(
                &b, ",\"slots\":",
                job_options_slots(m->options[JOB_OPTION_cores], m->options[JOB_OPTION_memory], config->slot_bytes));
    }
    buf_text(&b, "}");
    call_bytes(c, b.data, b.len);
    buf_free(&b);
}

/* What a call about this message may have to say again. */
static void note(struct call *c, const struct msg *m)
{
    memcpy(c->subject, m->id, sizeof c->subject);
    if (*m->parent || *m->group)
        memcpy(c->kind, m->kind, sizeof c->kind);
}

bool store_is_local(const struct store *s)
{
    struct sockaddr_storage own = {0};
    socklen_t               len = sizeof own;
    char                    ip[INET6_ADDRSTRLEN];

    if (!s->link || getsockname(link_context(s->link)->c.fd, (struct sockaddr *)&own, &len) != 0)
        return false;
    if (own.ss_family == AF_UNIX)
        return true;
    return uv_ip_name((struct sockaddr *)&own, ip, sizeof ip) == 0 &&
           (strcmp(ip, s->ip) == 0 || strcmp(ip, "127.0.0.1") == 0); /* Debian gives a host's name 127.0.1.1 */
}

void store_claim(struct store *s, struct lease *l, enum claim_mode mode, store_fn *fn, void *ctx)
{
    const struct msg *m = l->msg;
    struct call      *c = call_new(s, SCRIPT_claim, fn, ctx);
    char              dice[COPY_BYTES];

    c->lease = l;
    memcpy(l->copy, m->copy, COPY_BYTES);
    note(c, m);
    job_copy_new(dice);
    dice[1] = 0;
    call_text(c, m->id);
    call_text(c, m->copy);
    call_text(c, l->owner);
    call_int(c, m->epoch);
    call_int(c, strtol(dice, NULL, 16));
    call_int(c, s->config.lease_ms);
    call_int(c, mode);
    call_born(c, m, NULL);
    if (may_lack_spare(s, m))
        call_msg(c, m);
    call_run(c);
}

/* The arguments that all calls of an owner begin with. */
static struct call *call_of_owner(struct store *s, enum script script, const struct lease *l, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, script, fn, ctx);

    note(c, l->msg);
    call_text(c, l->msg->id);
    call_int(c, l->fence);
    call_int(c, l->claim_epoch);
    call_born(c, l->msg, l);
    return c;
}

static void call_progress(struct call *c, double progress)
{
    char text[32];

    snprintf(text, sizeof text, "%.4g", progress);
    call_text(c, text);
}

void store_renew(struct store *s, const struct lease *l, double progress, bool detached, store_fn *fn, void *ctx)
{
    struct call *c = call_of_owner(s, SCRIPT_renew, l, fn, ctx);

    call_int(c, s->config.lease_ms);
    call_progress(c, progress);
    call_int(c, detached);
    call_int(c, s->config.retention_ms);
    if (l->cpu_ms || l->peak_bytes || l->checkpoint.done) {
        call_int(c, l->cpu_ms);
        call_int(c, l->peak_bytes);
    }
    if (l->checkpoint.done) {
        call_int(c, l->checkpoint.done);
        call_bytes(c, l->checkpoint.bytes, sizeof l->checkpoint.bytes);
    }
    call_run(c);
}

void store_move(struct store *s, const struct lease *l, store_fn *fn, void *ctx)
{
    struct call *c = call_of_owner(s, SCRIPT_move, l, fn, ctx);

    call_text(c, l->msg->copy);
    call_run(c);
}

void store_renew_all(struct store *s, const struct store_renewal *renewals, size_t count, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_renew_all, fn, ctx);

    call_int(c, s->config.lease_ms);
    for (size_t i = 0; i < count; i++) {
        const struct lease *l = renewals[i].lease;
        char                key[sizeof "job:" + JOB_ID_BYTES];

        snprintf(key, sizeof key, "job:%s", l->msg->id);
        call_text(c, key);
        call_int(c, l->fence);
        call_int(c, l->cpu_ms);
        if (renewals[i].is_same && !*l->msg->parent && *l->msg->group != '*') { /* a foreign group may be any text */
            call_text(c, l->msg->group);
            continue;
        }
        call_text(c, "*");
        call_int(c, l->peak_bytes);
        call_progress(c, renewals[i].progress);
        call_int(c, l->checkpoint.done);
        call_bytes(c, l->checkpoint.bytes, l->checkpoint.done ? sizeof l->checkpoint.bytes : 0);
    }
    call_run(c);
}

void store_finish(struct store *s, const struct lease *l, const struct store_result *result, store_fn *fn, void *ctx)
{
    struct call *c = call_of_owner(s, SCRIPT_finish, l, fn, ctx);

    call_int(c, s->config.retention_ms);
    call_text(c, result->content_type);
    call_int(c, result->with_pull);
    if (*result->blob || result->written) {
        call_text(c, result->written ? result->written : "");
        call_text(c, result->verified);
        call_text(c, result->written ? "object" : result->blob);
        call_int(c, result->size);
    } else {
        call_bytes(c, result->bytes, (size_t)result->size);
        call_text(c, result->verified);
        call_text(c, "");
        call_text(c, "");
    }
    call_run(c);
}

/* The message of a job, with the attempts that it has had. */
static void call_packed(struct call *c, const struct lease *l)
{
    struct msg *m = msg_dup(l->msg); /* others may hold the message: it is not to be written */

    m->attempt = l->attempt;
    call_msg(c, m);
    msg_free(m);
}

/* What the messages of all members have in common: split.lua adds the rest in front and at @MEMBER@. */
static void call_form(struct call *c, const struct msg *parent, const char *params)
{
    struct msg *m = msg_dup(parent);

    assert(strstr(params, "@MEMBER@"));
    memcpy(m->parent, parent->id, sizeof m->parent);
    m->id[0] = m->copy[0] = m->idempotency[0] = m->digest[0] = m->group[0] = 0;
    m->member = m->epoch = m->attempt = m->created_ms = m->deadline_ms = 0; /* what is 0 is left out */
    free(m->params);
    m->params = xstrdup(params);
    call_msg(c, m);
    msg_free(m);
}

void store_split(struct store *s, const struct lease *l, int64_t count, const char *member_params, const char *layout,
                 int64_t result_bytes, const char *content_type, const struct store_sealed *sealed, size_t sealed_count,
                 store_fn *fn, void *ctx)
{
    struct call *c = call_of_owner(s, SCRIPT_split, l, fn, ctx);

    call_int(c, s->config.retention_ms);
    call_int(c, s->config.kept_max);
    call_int(c, count);
    call_text(c, layout);
    call_int(c, result_bytes);
    call_text(c, content_type);
    call_packed(c, l);
    call_form(c, l->msg, member_params);
    for (size_t i = 0; i < sealed_count; i++) {
        call_int(c, sealed[i].member);
        call_int(c, sealed[i].fence);
    }
    call_run(c);
}

struct call *call_fail(struct store *s, const struct lease *l, const char *class, const char *code, const char *detail,
                       int64_t wait_ms)
{
    struct call *c = call_of_owner(s, SCRIPT_fail, l, NULL, NULL);

    call_int(c, s->config.retention_ms);
    call_text(c, class);
    call_text(c, code);
    call_text(c, detail);
    call_int(c, wait_ms);
    call_int(c, s->config.losses_max);
    call_int(c, s->config.kept_max);
    call_packed(c, l);
    return c;
}

void store_fail(struct store *s, const struct lease *l, const struct fault *why, int64_t wait_ms, store_fn *fn,
                void *ctx)
{
    const char  *usual = class_names[l->is_loss ? ERR_CLASS_LOSS : err_class(why->err)];
    const char  *name = l->is_last ? class_names[ERR_CLASS_PERMANENT] : usual;
    struct call *c = call_fail(s, l, name, err_code(why->err), why->detail, wait_ms);

    c->fn = fn;
    c->ctx = ctx;
    call_run(c);
}

void store_drain(struct store *s, const struct lease *l, enum drain_reason reason, store_fn *fn, void *ctx)
{
    static const char *const words[] = {[DRAIN_PAUSED] = "paused", [DRAIN_STOPPED] = "stopped"};
    struct call             *c = call_of_owner(s, SCRIPT_drain, l, fn, ctx);

    if (words[reason])
        call_text(c, words[reason]);
    call_run(c);
}

void store_pass_on(struct store *s, const struct lease *l, bool has_started, const struct fault *why, store_fn *fn,
                   void *ctx)
{
    struct call *c = call_of_owner(s, SCRIPT_drain, l, fn, ctx);

    call_text(c, "unfit");
    if (has_started) {
        call_text(c, why ? err_code(why->err) : "drained");
        call_text(c, why ? why->detail : "");
    }
    call_run(c);
}

void store_grow(struct store *s, const struct lease *l, int64_t from, int64_t to, const char *detail, store_fn *fn,
                void *ctx)
{
    struct call *c = call_of_owner(s, SCRIPT_drain, l, fn, ctx);

    call_text(c, "grown");
    call_int(c, from);
    call_int(c, to);
    call_text(c, detail);
    if (l->sizing.is_for_slots)
        call_text(c, "for-slots");
    call_run(c);
}

void store_successor(struct store *s, const struct msg *m, int64_t wait_ms, int64_t bound, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_successor, fn, ctx);
    struct msg   entry = *m;
    bool         is_safe = store_is_durable(s) && store_ring_percent_full(s) < RING_NEARLY_FULL_PERCENT;

    entry.options[JOB_OPTION_after] = NULL; /* the relay would take it for a job that still waits, and never release it */
    note(c, m);
    call_text(c, m->id);
    call_int(c, m->epoch);
    call_born(c, &entry, NULL);
    call_int(c, is_safe ? bound : 0);
    call_int(c, wait_ms);
    call_msg(c, &entry);
    call_run(c);
}

void store_unfit(struct store *s, const struct msg *m, const char *worker, const char *host, const char *question,
                 store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_unfit, fn, ctx);

    call_text(c, m->id);
    call_text(c, m->params);
    call_text(c, worker);
    call_text(c, host);
    call_text(c, question);
    call_run(c);
}

void store_offer(struct store *s, const char *worker, const char *offer, store_fn *fn, void *ctx)
{
    CALL(s, offer, fn, ctx, ARG_TEXT("worker", worker), ARG_TEXT("offer", offer));
}

void store_beat(struct store *s, const char *worker, const char *json, const char *samples, const char *slots,
                const char *profile, int busy, store_fn *fn, void *ctx)
{
    CALL(s, beat, fn, ctx, ARG_TEXT("name", worker), ARG_TEXT("json", json), ARG_TEXT("samples", samples),
         ARG_TEXT("slots", slots), ARG_TEXT("profile", profile), ARG_INT("busy", busy));
}

void store_idle_slots(struct store *s, const char *kind, store_fn *fn, void *ctx)
{
    CALL(s, idle_slots, fn, ctx, ARG_TEXT("kind", kind));
}

void store_leave(struct store *s, const char *worker, store_fn *fn, void *ctx)
{
    CALL(s, leave, fn, ctx, ARG_TEXT("worker", worker));
}

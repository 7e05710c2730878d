/* SPDX-License-Identifier: Apache-2.0 */
/* wait.c - withholds an answer until a replica has the data that it rests on, if Redis has min-replicas-to-write.
 *
 *   an answer that must wait (scripts.def) -> touch.lua, WAIT 1 -> the caller gets it
 *
 * One WAIT is in flight at a time. It covers every answer that arrives before its own, since those scripts ran before
 * touch.lua. Answers that need no replica queue up behind those that do, so that callers get them in order. If no
 * replica confirms, the connection counts as lost, which all callers handle.
 *
 * A single Redis needs nothing of this: with `appendfsync always` it sends no answer before its sync.
 */
#include <stdlib.h>
#include <string.h>

#include "common/store/internal.h"
#include "common/str.h"

#define WAIT_MS 2500  /* below the silence after which store.c gives a server up */
#define FRESH_MS 1000 /* for so long INFO's word on min-replicas-to-write is trusted */

/* ---- the wait rules of scripts.def ---- */

static bool has_verb(const struct call *c, const char *verb) { return strcmp(c->verb, verb) == 0; }

static enum wait_need wait_always(const struct call *c, const struct store_reply *reply)
{
    (void)c;
    (void)reply;
    return WAIT_REQUIRED;
}

/* The caller will ack the message without a successor. */
static enum wait_need wait_if_ended(const struct call *c, const struct store_reply *reply)
{
    (void)c;
    return reply->answer == STORE_TERMINAL || reply->answer == STORE_GONE ? WAIT_REQUIRED : WAIT_NONE;
}

/* The caller will delete, publish or report the items. */
static enum wait_need wait_if_items(const struct call *c, const struct store_reply *reply)
{
    (void)c;
    return reply->item_count ? WAIT_REQUIRED : WAIT_NONE;
}

/* Without an Idempotency-Key, no later pull returns these results. To drop the answer would then be worse than to risk
 * that they come twice. */
static enum wait_need wait_pull(const struct call *, const struct store_reply *reply)
{
    if (!reply->item_count)
        return WAIT_NONE;
    return reply->is_repeatable ? WAIT_REQUIRED : WAIT_PREFERRED;
}

static enum wait_need wait_objects(const struct call *c, const struct store_reply *reply)
{
    return has_verb(c, "broken") ? wait_if_items(c, reply) : WAIT_REQUIRED;
}

/* The gateways' own polls promise nothing. */
static enum wait_need wait_schedule(const struct call *c, const struct store_reply *reply)
{
    (void)reply;
    return has_verb(c, "take") || has_verb(c, "changes") ? WAIT_NONE : WAIT_REQUIRED;
}

static enum wait_need (*const rules[SCRIPT_COUNT])(const struct call *c, const struct store_reply *reply) = {
#define SCRIPT(name, reader, replay, wait) [SCRIPT_##name] = (wait),
#include "common/store/scripts.def"
#undef SCRIPT
};

static bool may_wait(const struct call *c) { return rules[c->script] && c->fn && !c->store->config.is_relaxed; }

/* ---- whether this Redis wants a replica ---- */

void wait_read_info(struct store *s, const char *info)
{
    s->wait.has_min_replicas = strstr(info, "\nmin_slaves_good_slaves:"); /* listed only if neither setting is 0 */
}

static void on_info(redisAsyncContext *ac, void *reply, void *data)
{
    const redisReply *r = reply;

    (void)ac;
    if (r && r->type == REDIS_REPLY_STRING)
        wait_read_info(data, r->str);
}

void wait_before_send(const struct call *c)
{
    struct store *s = c->store;

    if (!may_wait(c) || uv_now(s->loop) - s->wait.asked_ms < FRESH_MS)
        return;
    s->wait.asked_ms = uv_now(s->loop);
    store_expect(s);
    redisAsyncCommand(link_context(s->link), on_info, s, "INFO replication");
}

/* ---- withheld answers ---- */

/* hiredis frees a reply when its callback returns. */
static redisReply *copy_reply(const redisReply *r) /* NOLINT(misc-no-recursion): as deep as a script's answer */
{
    redisReply *copy = xmalloc(sizeof *copy);

    *copy = *r;
    if (r->str)
        copy->str = memcpy(xmalloc(r->len + 1), r->str, r->len + 1);
    if (r->element) {
        copy->element = xcalloc(r->elements, sizeof(redisReply *));
        for (size_t i = 0; i < r->elements; i++)
            copy->element[i] = copy_reply(r->element[i]);
    }
    return copy;
}

/* A listener may close the store, which takes the rest of the list. */
static void release(struct store *s, bool is_confirmed)
{
    struct call *c;

    while ((c = call_list_take(&s->wait.calls))) {
        redisReply *answer = c->answer;

        c->answer = NULL;
        if (s->phase != PHASE_CLOSED && (is_confirmed || c->wait_need != WAIT_REQUIRED))
            call_release(c, answer);
        else
            call_unanswered(c);
        freeReplyObject(answer);
    }
}

void wait_abort(struct store *s) { release(s, false); }

static void on_touched(redisAsyncContext *ac, void *reply, void *data)
{
    struct store     *s = data;
    const redisReply *r = reply;

    (void)ac;
    if (!r)
        return;
    s->heard_ms = uv_now(s->loop);
    if (r->type == REDIS_REPLY_ERROR)
        store_lose(s, r->str);
    else if (r->type != REDIS_REPLY_STRING || strcmp(r->str, "ok") != 0)
        store_lose(s, "it lost data before a replica had confirmed it");
}

/* The other errors of WAIT mean that the server is now a replica. */
bool wait_is_forbidden(const char *error)
{
    return starts_with(error, "NOPERM") || (starts_with(error, "ERR ") && !strstr(error, "replica"));
}

static void on_drained(redisAsyncContext *, void *reply, void *data)
{
    if (reply)
        store_lose(data, "no replica confirmed a write within 2.5 s; check the replicas and their network");
}

/* Redis now runs the calls that were queued behind the WAIT. A pull among them must not lose its answer. */
static void lose_after_answers(struct store *s)
{
    if (!s->link)
        return;
    merge_flush(s);
    s->phase = PHASE_BOOT; /* in which no call is sent */
    store_expect(s);
    redisAsyncCommand(link_context(s->link), on_drained, s, "INFO replication");
}

static void on_waited(redisAsyncContext *ac, void *reply, void *data)
{
    struct store     *s = data;
    const redisReply *r = reply;
    bool              is_error = r && r->type == REDIS_REPLY_ERROR;

    (void)ac;
    if (!r)
        return;
    s->heard_ms = uv_now(s->loop);
    if (is_error && !wait_is_forbidden(r->str)) {
        store_lose(s, r->str);
    } else if (!is_error && r->integer < 1) {
        lose_after_answers(s);
    } else if (s->link) { /* else the write before has failed */
        guard_on_wait(s, is_error);
        release(s, true);
    }
}

static void send_wait(struct store *s)
{
    struct call touch = {.store = s, .script = SCRIPT_touch};

    merge_flush(s); /* so that this WAIT covers those calls too */
    buf_reserve(&touch.bytes, CALL_HEAD);
    touch.bytes.len = CALL_HEAD;
    call_write(&touch, on_touched, s);
    buf_free(&touch.bytes);
    redisAsyncCommand(link_context(s->link), on_waited, s, "WAIT 1 %d", WAIT_MS);
}

bool wait_keep(struct call *c, const redisReply *r, const struct store_reply *reply)
{
    struct store *s = c->store;

    c->wait_need = s->wait.has_min_replicas && may_wait(c) ? rules[c->script](c, reply) : WAIT_NONE;
    if (!s->wait.calls.first) {
        if (c->wait_need == WAIT_NONE)
            return false;
        send_wait(s);
    }
    c->answer = copy_reply(r);
    call_list_add(&s->wait.calls, c);
    return true;
}

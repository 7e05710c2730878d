/* SPDX-License-Identifier: Apache-2.0 */
/* call.c - one script call, from its arguments to its answer.
 *
 * A call keeps its arguments as RESP behind some free room, into which the head
 * (function, epoch) is written at each sending: a call that met another epoch is
 * sent again with nothing but the head made anew.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "common/store/internal.h"
#include "common/str.h"

#define FUNCTION_BYTES 64

const char *const script_names[SCRIPT_COUNT] = {
#define SCRIPT(name, reader, replay, wait) #name,
#include "common/store/scripts.def"
#undef SCRIPT
};

void call_list_init(struct call_list *list)
{
    list->first = NULL;
    list->last = &list->first;
}

void call_list_add(struct call_list *list, struct call *c)
{
    c->next = NULL;
    *list->last = c;
    list->last = &c->next;
}

struct call *call_list_take(struct call_list *list)
{
    struct call *c = list->first;

    if (!c)
        return NULL;
    list->first = c->next;
    if (!list->first)
        list->last = &list->first;
    return c;
}

struct call *call_new(struct store *s, enum script script, store_fn *fn, void *ctx)
{
    struct call *c = xcalloc(1, sizeof *c);

    c->store = s;
    c->script = script;
    c->fn = fn;
    c->ctx = ctx;
    c->held_rule = s->held.next_rule;
    c->is_wanted = s->held.next_is_wanted;
    s->held.next_rule = HELD_NEVER;
    s->held.next_is_wanted = NULL;
    buf_reserve(&c->bytes, 512);
    c->bytes.len = CALL_HEAD;
    return c;
}

struct call *call_about(struct store *s, enum script script, const char *id, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, script, fn, ctx);

    snprintf(c->subject, sizeof c->subject, "%s", id);
    call_text(c, id);
    return c;
}

void call_free(struct call *c)
{
    buf_free(&c->bytes);
    free(c);
}

char *put_int(char *p, int64_t value)
{
    char     digits[INT_TEXT_BYTES];
    int      n = 0;
    uint64_t rest = value < 0 ? 0 - (uint64_t)value : (uint64_t)value;

    do {
        digits[n++] = (char)('0' + rest % 10);
        rest /= 10;
    } while (rest);
    if (value < 0)
        *p++ = '-';
    while (n)
        *p++ = digits[--n];
    return p;
}

static char *put_bytes(char *p, const void *bytes, size_t len)
{
    *p++ = '$';
    p = put_int(p, (int64_t)len);
    *p++ = '\r';
    *p++ = '\n';
    if (len)
        memcpy(p, bytes, len);
    p += len;
    *p++ = '\r';
    *p++ = '\n';
    return p;
}

void call_bytes(struct call *c, const void *bytes, size_t len)
{
    char *p = buf_reserve(&c->bytes, len + 32);

    c->bytes.len += (size_t)(put_bytes(p, bytes, len) - p);
    c->argc++;
}

void call_text(struct call *c, const char *text) { call_bytes(c, text, strlen(text)); }

void call_int(struct call *c, int64_t value)
{
    char digits[INT_TEXT_BYTES];

    call_bytes(c, digits, (size_t)(put_int(digits, value) - digits));
}

/* A claim that ends its job has to leave the input behind: the same again with the message. */
static struct call *with_message(const struct call *c)
{
    struct call *again = call_new(c->store, c->script, c->fn, c->ctx);
    struct buf   packed = {0};

    again->lease = c->lease;
    memcpy(again->subject, c->subject, sizeof again->subject);
    again->bytes.len = 0;
    buf_append(&again->bytes, c->bytes.data, c->bytes.len);
    again->argc = c->argc;
    msg_pack(c->lease->msg, &packed);
    call_bytes(again, packed.data, packed.len);
    buf_free(&packed);
    return again;
}

static void answer_bare(struct call *c, enum store_answer answer)
{
    struct store_reply reply = {.answer = answer, .epoch = c->store->epoch};

    if (c->fn)
        c->fn(c->ctx, &reply);
    call_free(c);
}

/* Takes c and tells its listener that there was no answer. */
static void call_down(struct call *c) { answer_bare(c, STORE_DOWN); }

void call_unanswered(struct call *c)
{
    if (!held_keep(c))
        call_down(c);
}

/* True if the error comes from this script or its data, so that another connection would not help. Every other error,
 * also an unknown one, means that the server cannot keep the records now; docs/internals/delivery.md lists them. After
 * an ACL error the next connect is refused with the name of the missing right, so no further script fails half way. */
static bool is_script_error(const char *text)
{
    static const char *const refusals[] = {"The user executing the script can't", "ACL failure in script",
                                           "Script killed", "on readonly replica", NO_FUNCTION};

    for (size_t i = 0; i < sizeof refusals / sizeof *refusals; i++)
        if (strstr(text, refusals[i]))
            return false;
    return starts_with(text, "ERR ") || starts_with(text, "WRONGTYPE ");
}

/* Also if nothing was freed, the calls are sent once more: the step of another program may have made room. */
static void on_reclaimed(void *ctx, const struct store_reply *reply)
{
    struct store    *s = ctx;
    struct call_list refused = s->full;
    struct call     *c;

    call_list_init(&s->full);
    while ((c = call_list_take(&refused))) {
        c->is_last_try = !reply->has_more;
        if (reply->answer == STORE_OK)
            call_run(c);
        else
            answer_bare(c, STORE_FULL);
    }
}

/* Takes c. Redis refuses a script for lack of memory before it begins, so it can be repeated. Calls that are refused
 * together share one step, since a step for each would evict far more than they need. */
static void on_full(struct call *c)
{
    struct store *s = c->store;
    bool          is_reclaiming = s->full.first != NULL;

    if (c->is_last_try || s->config.is_replica) {
        answer_bare(c, STORE_FULL);
        return;
    }
    call_list_add(&s->full, c);
    if (!is_reclaiming)
        CALL(s, reclaim, on_reclaimed, s, ARG_TEXT("verb", "redis"));
}

/* Takes c, whose script did not run, or not to its end. */
static void on_error(struct call *c, const char *text)
{
    if (starts_with(text, "OOM") && !c->is_replay) {
        on_full(c);
        return;
    }
    if (!is_script_error(text)) {
        c->may_have_run = starts_with(text, "ERR "); /* Redis gives the other codes before it starts a script */
        store_lose(c->store, text);
        call_unanswered(c);
        return;
    }
    log_event(EVENT_STORE_SCRIPT_FAILED, LOG_TEXT("job_id", c->subject), LOG_TEXT("script", script_names[c->script]),
              LOG_TEXT("reason", text));
    call_down(c);
}

static bool is_error(const redisReply *r, const char *code)
{
    return r->type == REDIS_REPLY_ERROR && starts_with(r->str, code);
}

static bool is_word(const redisReply *r, const char *word)
{
    return r->type == REDIS_REPLY_STRING && strcmp(r->str, word) == 0;
}

/* Takes c. */
static void answer_caller(struct call *c, struct reply_parts *parts)
{
    struct store *s = c->store;

    if (parts->reply.answer == STORE_LATER && held_keep_for_later(c))
        return;
    parts->reply.epoch = s->epoch;
    if (c->lease && (parts->reply.answer == STORE_RUN || parts->reply.answer == STORE_MINE)) {
        c->lease->fence = parts->reply.fence;
        c->lease->claim_epoch = s->epoch;
        c->lease->attempt = parts->reply.attempt;
        c->lease->errors = parts->reply.errors;
        c->lease->started_ms = parts->started_ms;
        c->lease->losses = parts->losses;
        c->lease->reruns = parts->reruns;
        c->lease->is_tiled = parts->is_tiled;
        c->lease->sizing = parts->sizing;
        c->lease->checkpoint = parts->checkpoint;
    }
    if (c->script == SCRIPT_outbox_take)
        reservations_add(s, parts->items, parts->reply.item_count, parts->until_ms);
    if (c->script == SCRIPT_replay && parts->reply.answer == STORE_OK)
        reservations_add(s, &(struct store_item){.id = c->subject}, 1, parts->until_ms);
    if (c->fn)
        c->fn(c->ctx, &parts->reply);
    call_free(c);
}

/* Usually the ring does not wait for a replica, since other programs can already read what the call wrote. But the replay
 * of a pull whose answer was dropped would remove results that nobody has received. */
static bool is_kept_on_release(const struct call *c) { return c->script == SCRIPT_pull && c->wait_need == WAIT_REQUIRED; }

static void deliver(struct call *c, const redisReply *r)
{
    struct store      *s = c->store;
    struct reply_parts parts = {0};
    bool               is_withheld;

    if (!reply_read(c, r, &parts)) {
        log_event(EVENT_STORE_BAD_ANSWER, LOG_TEXT("job_id", c->subject), LOG_TEXT("script", script_names[c->script]));
        call_down(c);
        return;
    }
    is_withheld = wait_keep(c, r, &parts.reply);
    if (!c->is_replay && !is_kept_on_release(c))
        ring_keep(s, c, &parts);
    if (!is_withheld)
        answer_caller(c, &parts);
    reply_free(&parts);
}

void call_release(struct call *c, const redisReply *r)
{
    struct reply_parts parts = {0};

    (void)reply_read(c, r, &parts); /* deliver has checked it */
    if (is_kept_on_release(c))
        ring_keep(c->store, c, &parts);
    answer_caller(c, &parts);
    reply_free(&parts);
}

void call_answered(struct call *c, const redisReply *r)
{
    struct call  *first;
    struct store *s = c->store;
    bool          is_replay = c->is_replay, is_last;

    first = call_list_take(&s->sent);
    assert(first == c);
    (void)first;
    if (!r) {
        if (s->phase != PHASE_CLOSED)
            s->phase = PHASE_AWAY; /* what the listener calls now must not go to this connection */
        wait_abort(s);             /* those calls are older */
        call_unanswered(c);
        return;
    }
    s->heard_ms = uv_now(s->loop);
    /* A replica gets the library only from its primary. */
    if (is_word(r, "epoch") || (is_error(r, NO_FUNCTION) && !s->config.is_replica)) {
        c->may_have_run = false;
        boot_again(s);
        if (is_replay)
            call_free(c);
        else
            call_run(c);
        return;
    }
    is_last = is_replay && s->phase == PHASE_REPLAY && --s->replaying == 0;
    if (r->type == REDIS_REPLY_ERROR) {
        on_error(c, r->str);
    } else if (is_word(r, "pack")) {
        call_run(with_message(c));
        call_free(c);
    } else {
        deliver(c, r);
    }
    if (is_last && s->phase == PHASE_REPLAY)
        boot_replayed(s);
}

void call_write(struct call *c, redisCallbackFn *fn, void *data)
{
    struct store *s = c->store;
    char          head[CALL_HEAD], *p = head, *start, name[FUNCTION_BYTES];
    char         *name_end = stpcpy(stpcpy(name, script_names[c->script]), c->is_replay ? "_replay_" : "_");
    size_t        len;
    int           status;

    name_end = stpcpy(name_end, library_id);
    *p++ = '*';
    p = put_int(p, 4 + c->argc);
    p = stpcpy(p, "\r\n");
    p = put_bytes(p, "FCALL", 5);
    p = put_bytes(p, name, (size_t)(name_end - name));
    p = put_bytes(p, "0", 1);
    p = put_bytes(p, s->epoch_text, strlen(s->epoch_text));
    len = (size_t)(p - head);
    start = c->bytes.data + CALL_HEAD - len;
    memcpy(start, head, len);
    store_expect(s);
    status = redisAsyncFormattedCommand(link_context(s->link), fn, data, start, c->bytes.len - CALL_HEAD + len);
    assert(status == REDIS_OK); /* a dying connection has no phase that sends */
    (void)status;
}

void call_send(struct call *c)
{
    c->sent_ms = uv_now(c->store->loop);
    c->may_have_run = true;
    wait_before_send(c);
    call_list_add(&c->store->sent, c); /* first: the send may fail */
    merge_add(c);
}

void call_run(struct call *c)
{
    struct store *s = c->store;

    if (c->has_begun && c->is_wanted && !c->is_wanted(c->ctx)) {
        call_down(c);
        return;
    }
    c->has_begun = true;
    if (held_keep(c))
        return;
    switch (s->phase) {
    case PHASE_UP:
        call_send(c);
        break;
    case PHASE_BOOT:
    case PHASE_REPLAY:
        call_list_add(&s->waiting, c);
        break;
    case PHASE_AWAY:
        call_list_add(&s->refused, c);
        uv_idle_start(&s->refuser, store_on_refuse);
        break;
    case PHASE_CLOSED:
        call_down(c);
        break;
    }
}

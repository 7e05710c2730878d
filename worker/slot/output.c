/* SPDX-License-Identifier: Apache-2.0 */
/* output.c - copies new bytes from the executor's ring buffer to the store at each tick.
 *
 * After a failure the buffer's current content is sent; the store skips bytes that it has. The last append precedes the
 * settle on the same connection, so a client that sees the end finds all output. If it fails, it is retried until the
 * slot runs another job.
 *
 * Claims and renewals wait behind the appends on that connection. So all slots share a window of bytes in flight, which
 * follows what the link carries in a second. A job whose output does not fit waits in STEP_OUTPUT.
 */
#include "worker/slot/output.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "worker/slot/slot.h"

#define BYTES_PER_S INT64_C(262144) /* rate limit of one slot */
#define RETRY_MS 2000               /* after a failure */
#define SMALL_BYTES 4096            /* an append up to this size is outside the window */
#define WINDOW_MIN 16384
#define WINDOW_START 65536
#define IDLE_MS 5000 /* the window then starts anew, because the link may have become slower */
#define SLOW_MS 1000 /* of an append. The window may double after it, and three silent seconds end the connection */

/* An append in flight. */
struct append {
    struct slot *slot;
    int64_t      number; /* as in struct output */
    uint64_t     end;
    size_t       counted; /* its bytes in the window */
    int64_t      sent_ms;
};

static size_t room_in(const struct output_window *window)
{
    return window->in_flight + SMALL_BYTES <= window->size ? window->size - window->in_flight : 0;
}

static void restart_if_idle(struct output_window *window)
{
    if (!window->in_flight && window->size > WINDOW_START && mono_ms() - window->used_ms > IDLE_MS)
        window->size = WINDOW_START;
}

static void adapt(struct output_window *window, const struct append *call, enum store_answer answer)
{
    if (answer == STORE_DOWN || mono_ms() - call->sent_ms > SLOW_MS)
        window->size = window->size / 2 > WINDOW_MIN ? window->size / 2 : WINDOW_MIN;
    else if (window->in_flight > window->size / 2)
        window->size += call->counted;
    if (call->counted)
        window->used_ms = mono_ms();
}

static void send_new(struct slot *s, size_t room);

/* The shortest rest first, so that a job with little output does not wait for those with much. */
static struct slot *next_waiting(const struct worker *w)
{
    struct slot *best = NULL;

    for (struct slot *s = w->slots; s; s = s->next) {
        const struct output *out = &s->output;

        if (out->unsent && !out->is_pending && !out->is_settling && (!best || out->unsent < best->output.unsent))
            best = s;
    }
    return best;
}

static void settle_if_sent(struct slot *s)
{
    if (s->step == STEP_OUTPUT && !s->output.unsent)
        slot_go(s, s->output.settle);
}

/* Ends the wait for the window. */
static void send_rest(struct slot *s)
{
    bool has_rest = s->output.unsent && !s->output.is_settling;

    s->output.is_settling = true;
    if (has_rest)
        send_new(s, SIZE_MAX);
}

static void send_within_window(struct slot *s)
{
    restart_if_idle(&s->worker->output_window);
    send_new(s, room_in(&s->worker->output_window));
}

static void take_answer(struct slot *s, enum store_answer answer, uint64_t end)
{
    struct output *out = &s->output;
    enum phase     phase = s->worker->phase;

    out->is_pending = false;
    if (answer == STORE_OK) {
        out->from = end > out->from ? end : out->from;
    } else if (answer == STORE_STALE) {
        out->child = NULL;
        out->unsent = 0;
    } else {
        out->due_ms = mono_ms() + RETRY_MS;
        /* The outcome waits neither for output that the store refuses, nor while a stopping worker has no store. */
        if (out->unsent && phase != PHASE_ENDED && (answer != STORE_DOWN || phase != PHASE_SERVING))
            send_rest(s);
    }
}

static void on_appended(void *ctx, const struct store_reply *reply)
{
    struct append *call = ctx;
    struct slot   *s = call->slot;
    struct worker *w = s->worker;

    adapt(&w->output_window, call, reply->answer);
    w->output_window.in_flight -= call->counted;
    if (call->number == s->output.number)
        take_answer(s, reply->answer, call->end);
    free(call);
    if (w->phase == PHASE_ENDED)
        return;
    settle_if_sent(s);
    while (reply->answer == STORE_OK && room_in(&w->output_window) && (s = next_waiting(w))) {
        send_within_window(s);
        settle_if_sent(s);
    }
}

static void append(struct slot *s, uint64_t from, size_t len)
{
    struct worker *w = s->worker;
    struct output *out = &s->output;
    struct append *call = xcalloc(1, sizeof *call);

    *call = (struct append){s, out->number, from + len, len > SMALL_BYTES ? len : 0, mono_ms()};
    out->is_pending = true;
    out->due_ms = call->sent_ms + (int64_t)len * 1000 / BYTES_PER_S;
    w->output_window.in_flight += call->counted;
    store_output_append(w->store,
                        &(struct store_output_chunk){.id = out->id,
                                                     .fence = out->fence,
                                                     .attempt = out->attempt,
                                                     .from = from,
                                                     .bytes = w->output_buffer,
                                                     .len = len,
                                                     .job_max = w->settings->output_max,
                                                     .all_max = w->settings->output_live_max},
                        on_appended, call);
}

static void send_new(struct slot *s, size_t room)
{
    struct output *out = &s->output;
    uint64_t       from = out->from;
    size_t         all = child_printed(out->child, &from, s->worker->output_buffer), len = all;

    if (all > SMALL_BYTES && all > room)
        len = out->is_pending ? 0 : room;
    out->unsent = out->has_ended ? all - len : 0;
    if (len)
        append(s, from, len);
    else if (!all && out->has_ended)
        out->child = NULL;
}

void output_begin(struct slot *s, const struct child *c)
{
    struct worker *w = s->worker;
    struct output *out = &s->output;

    *out = (struct output){.number = out->number + 1,
                           .child = c->config->ringbuf_bytes ? c : NULL,
                           .fence = s->lease.fence,
                           .attempt = s->lease.attempt};
    memcpy(out->id, s->delivery->msg->id, sizeof out->id);
    if (out->child && !w->output_buffer) {
        w->output_buffer = xmalloc(c->config->ringbuf_bytes / 2);
        w->output_window.size = WINDOW_START;
    }
}

void output_end(struct slot *s)
{
    if (!s->output.child || s->output.has_ended)
        return;
    s->output.has_ended = true;
    send_within_window(s);
}

/* A connection that breaks takes the last append and the settle with it, so they are repeated in that order. Only once:
 * the append itself may be what broke it. */
static void repeat_rest(struct slot *s)
{
    struct output *out = &s->output;

    if (out->child && !out->is_pending && !out->is_repeated) {
        out->is_repeated = store_is_up(s->worker->store);
        send_new(s, SIZE_MAX);
    }
}

enum step output_before_step(struct slot *s, enum step step)
{
    struct output *out = &s->output;
    bool           is_outcome = step == STEP_FINISH || step == STEP_FAIL;
    bool           must_revoke = step == STEP_FAIL && s->in_place.has_permit; /* its program may still run */

    if (is_outcome && out->unsent && !out->is_settling && !must_revoke) {
        if (!step_has(step, HAS_FILES))
            slot_drop_files(s); /* a transfer that ended later would bring a second outcome */
        out->settle = step;
        return STEP_OUTPUT;
    }
    if (!step_has(step, IS_AT_WORK))
        send_rest(s);
    if (is_outcome)
        repeat_rest(s);
    return step;
}

void output_settle_now(struct slot *s)
{
    send_rest(s);
    settle_if_sent(s);
}

void output_tick(struct slot *s, int64_t now_ms)
{
    if (s->output.child && !s->output.is_pending && now_ms >= s->output.due_ms) {
        send_within_window(s);
        settle_if_sent(s);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* output.c - copies new bytes from the executor's ring buffer to the store at each tick.
 *
 * Nothing waits for an append. After a failure the buffer's current content is sent; the store skips bytes that it has.
 * The last append precedes the settle on the same connection, so a client that sees the end finds all output. If it
 * fails, it is retried until the slot runs another job.
 */
#include "worker/slot/output.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"

#define BYTES_PER_S INT64_C(262144) /* rate limit of one slot */
#define RETRY_MS 2000               /* after a failure */

/* An append in flight. */
struct append {
    struct slot *slot;
    int64_t      number; /* as in struct output */
    uint64_t     end;
};

static void on_appended(void *ctx, const struct store_reply *reply)
{
    struct append *call = ctx;
    struct output *out = &call->slot->output;

    if (call->number == out->number) {
        out->is_pending = false;
        if (reply->answer == STORE_OK && call->end > out->from)
            out->from = call->end;
        else if (reply->answer == STORE_STALE)
            out->child = NULL;
        else if (reply->answer != STORE_OK)
            out->due_ms = mono_ms() + RETRY_MS;
    }
    free(call);
}

static void send_new(struct slot *s)
{
    struct worker *w = s->worker;
    struct output *out = &s->output;
    uint64_t       from = out->from;
    size_t         len = child_printed(out->child, &from, w->output_buffer);
    struct append *call;

    if (!len) {
        if (out->has_ended)
            out->child = NULL;
        return;
    }
    call = xcalloc(1, sizeof *call);
    *call = (struct append){s, out->number, from + len};
    out->is_pending = true;
    out->due_ms = mono_ms() + (int64_t)len * 1000 / BYTES_PER_S;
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

void output_begin(struct slot *s, const struct child *c)
{
    struct output *out = &s->output;

    *out = (struct output){.number = out->number + 1,
                           .child = c->config->ringbuf_bytes ? c : NULL,
                           .fence = s->lease.fence,
                           .attempt = s->lease.attempt};
    memcpy(out->id, s->delivery->msg->id, sizeof out->id);
    if (out->child && !s->worker->output_buffer)
        s->worker->output_buffer = xmalloc(c->config->ringbuf_bytes / 2);
}

void output_end(struct slot *s)
{
    if (!s->output.child || s->output.has_ended)
        return;
    s->output.has_ended = true;
    send_new(s);
}

void output_tick(struct slot *s, int64_t now_ms)
{
    if (s->output.child && !s->output.is_pending && now_ms >= s->output.due_ms)
        send_new(s);
}

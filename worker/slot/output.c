/* SPDX-License-Identifier: Apache-2.0 */
/* output.c - what the program of a job prints, on its way to the store while it runs.
 *
 *   tape of the executor --at each tick, what is new--> store
 *
 * Nobody waits for it. A call that failed is made again with what the tape then has; the store leaves out what it
 * knows. The last call goes out before the attempt is settled, on the same connection: who hears of the end finds all
 * of it. What the store did not take by then is tried until the slot has another job.
 */
#include "worker/slot/output.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"

#define SECOND_BYTES INT64_C(262144) /* of one slot */
#define AGAIN_MS 2000                /* after a refusal */

/* One call on its way. */
struct telling {
    struct slot *slot;
    int64_t      number; /* of the attempt, as in struct output */
    uint64_t     end;
};

static void on_told(void *ctx, const struct store_reply *reply)
{
    struct telling *t = ctx;
    struct output  *said = &t->slot->output;

    if (t->number == said->number) {
        said->is_asked = false;
        if (reply->answer == STORE_OK && t->end > said->from)
            said->from = t->end;
        else if (reply->answer == STORE_STALE)
            said->child = NULL;
        else if (reply->answer != STORE_OK)
            said->due_ms = mono_ms() + AGAIN_MS;
    }
    free(t);
}

static void tell(struct slot *s)
{
    struct worker  *w = s->worker;
    struct output  *said = &s->output;
    uint64_t        from = said->from;
    size_t          len = child_printed(said->child, &from, w->output_buffer);
    struct telling *t;

    if (!len) {
        if (said->has_ended)
            said->child = NULL;
        return;
    }
    t = xcalloc(1, sizeof *t);
    *t = (struct telling){s, said->number, from + len};
    said->is_asked = true;
    said->due_ms = mono_ms() + (int64_t)len * 1000 / SECOND_BYTES;
    store_output_append(w->store,
                        &(struct store_output_chunk){.id = said->id,
                                                     .fence = said->fence,
                                                     .attempt = said->attempt,
                                                     .from = from,
                                                     .bytes = w->output_buffer,
                                                     .len = len,
                                                     .job_max = w->settings->output_max,
                                                     .all_max = w->settings->output_live_max},
                        on_told, t);
}

void output_begin(struct slot *s, const struct child *c)
{
    struct output *said = &s->output;

    *said = (struct output){.number = said->number + 1,
                            .child = c->config->ringbuf_bytes ? c : NULL,
                            .fence = s->lease.fence,
                            .attempt = s->lease.attempt};
    memcpy(said->id, s->delivery->msg->id, sizeof said->id);
    if (said->child && !s->worker->output_buffer)
        s->worker->output_buffer = xmalloc(c->config->ringbuf_bytes / 2);
}

void output_end(struct slot *s)
{
    if (!s->output.child || s->output.has_ended)
        return;
    s->output.has_ended = true;
    tell(s);
}

void output_tick(struct slot *s, int64_t now_ms)
{
    if (s->output.child && !s->output.is_asked && now_ms >= s->output.due_ms)
        tell(s);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* budget.c - keeps the memory of all request bodies within BODIES_MEMORY_MAX.
 *
 * Handlers report what they hold. When a body grows beyond the budget, stalled bodies are refused first, so that they
 * cannot lock out those that move. Only then is the growing one refused. To pause it would not do: bodies that are all
 * half received would wait for each other. */
#include "api/http/http_impl.h"
#include "common/clock.h"

#define SMALL_BYTES (16u << 10)    /* never refused: the limit on connections bounds these */
#define UNPACKER_BYTES (72u << 10) /* zlib's state and window, and one piece of input */
#define STALLED_MS 2000            /* without a further PROGRESS_BYTES */

void request_set_memory(struct request *r, size_t bytes, enum err refusal)
{
    bytes += r->unpacker ? UNPACKER_BYTES : 0;
    r->http->body_memory = r->http->body_memory - r->memory + bytes;
    r->memory = bytes;
    r->memory_refusal = refusal;
}

size_t http_body_memory(const struct http *h) { return h->body_memory; }

void budget_release(struct request *r)
{
    r->http->body_memory -= r->memory;
    r->memory = 0;
}

static bool is_stalled(const struct request *r, int64_t now_ms)
{
    return r->link->part == IN_BODY && !request_is_our_turn(r) && now_ms - r->progress_ms >= STALLED_MS;
}

/* Returns the stalled request that holds the most, or NULL. */
static struct request *find_stalled(const struct http *h)
{
    struct request *found = NULL;
    int64_t         now_ms = mono_ms();

    for (const struct connection *c = h->connections; c; c = c->next)
        if (c->request && c->request->memory > (found ? found->memory : SMALL_BYTES) && is_stalled(c->request, now_ms))
            found = c->request;
    return found;
}

static void refuse(struct request *r)
{
    if (r->duplex)
        duplex_abort(r);
    else
        request_fail(r, r->memory_refusal,
                     "the bodies that this gateway is receiving have filled its memory for them; try again, with "
                     "fewer uploads at a time");
    request_end_handler(r);
}

/* Its last piece has come, so a refusal would only waste what was received. */
static bool is_complete(const struct request *r) { return !r->unpacker && r->link->bytes == request_wire_length(r); }

void budget_enforce(struct request *growing)
{
    const struct http *h = growing->http;
    struct request    *stalled;

    while (h->body_memory > BODIES_MEMORY_MAX && (stalled = find_stalled(h))) {
        refuse(stalled);
        if (stalled->text && !stalled->is_early)
            request_send_early(stalled);
    }
    if (h->body_memory > BODIES_MEMORY_MAX && growing->memory > SMALL_BYTES && !is_complete(growing))
        refuse(growing);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* budget.c - keeps the memory of all request bodies within one budget, which leaves room for the open connections.
 *
 * Handlers report what they hold. When a body grows beyond the budget, stalled bodies are refused first, so that they
 * cannot lock out those that move. Only then is the growing one refused. To pause it would not do: bodies that are all
 * half received would wait for each other. */
#include <malloc.h>
#include <sys/param.h>

#include "api/http/http_impl.h"
#include "common/clock.h"

#define TOTAL_BYTES ((int64_t)384 << 20) /* for bodies and connections, of the 512 MiB of the pod */
#define BUDGET_MAX_BYTES ((int64_t)256 << 20)
#define BUDGET_MIN_BYTES ((int64_t)48 << 20)
#define PLAIN_BYTES (36 << 10) /* of a connection, as `./run bench polls` measures it */
#define TLS_BYTES (56 << 10)   /* likewise, and most of a half-received record */
#define TRIM_CONNECTIONS 512   /* closed since the peak */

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

size_t http_body_budget(const struct http *h)
{
    int64_t left = TOTAL_BYTES - (int64_t)h->connection_count * (h->certificate ? TLS_BYTES : PLAIN_BYTES);

    return (size_t)MIN(MAX(left, BUDGET_MIN_BYTES), BUDGET_MAX_BYTES);
}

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

static bool is_exceeded(const struct http *h) { return h->body_memory > http_body_budget(h); }

static void refuse_stalled(const struct http *h)
{
    struct request *stalled;

    while (is_exceeded(h) && (stalled = find_stalled(h))) {
        refuse(stalled);
        if (stalled->text && !stalled->is_early)
            request_send_early(stalled);
    }
}

void budget_enforce(struct request *growing)
{
    refuse_stalled(growing->http);
    if (is_exceeded(growing->http) && growing->memory > SMALL_BYTES && !is_complete(growing))
        refuse(growing);
}

void budget_on_connection(struct http *h)
{
    h->connection_peak = MAX(h->connection_peak, h->connection_count);
    refuse_stalled(h);
}

/* The heap would keep the memory of closed connections, and large bodies, which are mapped, would come on top of it. */
void budget_on_tick(struct http *h)
{
    refuse_stalled(h);
    if (h->connection_peak - h->connection_count < TRIM_CONNECTIONS)
        return;
    h->connection_peak = h->connection_count;
    malloc_trim(0);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* batch.c - POST /jobs, POST /groups/ID/jobs: many jobs in one call, one a line, and an answer a line for each.
 *
 *   body -> orders (batch_parser.c) -> submits under way (submit.c) -> answers, in the order of the jobs -> client
 *
 * Each of these has its bound, and what is full stops what comes before it: a client that does not read its answers
 * soon cannot send any more. Answers begin when the body has ended, or there are many of them before that.
 *
 * The id of a job follows from the Idempotency-Key of the call, the job's number and what it is. So a client whose
 * connection broke sends the jobs again that had no answer, with the number of the first one, and gets the same ones,
 * whichever gateway has them now, and whatever Redis has lost.
 */
#include "api/submit/batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/submit/batch_parser.h"
#include "api/http/query.h"

#define UNDER_WAY_MAX 1000       /* jobs: some bundles (bundler.c) for each message without a confirm */
#define ANSWERS_MAX (256u << 10) /* bytes that wait for the client */
#define EARLY_BYTES (64u << 10)  /* of answers that do not wait for the end of the body */
#define LINE_SLACK (64u << 10)   /* of a line, beside an inline input as base64 */

struct answer {
    struct answer *next;
    struct many   *call;
    int64_t        number;
    char          *text; /* owned; NULL: it is under way */
};

struct many {
    struct request *request; /* NULL: the client has gone */
    struct gateway *gw;
    struct orders  *orders; /* owned */
    char            key[MANY_KEY_BYTES + 1];
    int             holders; /* the request, its answer, and each job under way */
    int             under_way;
    int64_t         number; /* of the next job */
    struct answer  *first, **last;
    struct buf      ready; /* answers that can be sent */
    size_t          sent;  /* of these */
    bool            is_whole, is_answering, is_working;
    bool            is_closed; /* nobody reads any answer more */
    struct denial   denial;    /* of the first job that met a limit */
    bool            is_denial_logged;
};

static void let_go(struct many *m)
{
    if (--m->holders)
        return;
    orders_free(m->orders);
    buf_free(&m->ready);
    free(m);
}

/* ---- answers ------------------------------------------------------------------------- */

static char *answer_text(int64_t number, const struct outcome *o)
{
    struct buf text = {0};

    buf_printf(&text, "{\"number\":%" PRId64, number);
    if (o->err) {
        buf_printf(&text, ",\"error\":{\"status\":%d,\"code\":\"%s\",\"detail\":", err_http(o->err), err_code(o->err));
        buf_json(&text, o->detail);
        if (o->denial && o->err == ERR_LIMIT)
            buf_printf(&text, ",\"retry_after\":%" PRId64, o->denial->retry_s);
        buf_text(&text, "}}\n");
    } else {
        buf_printf(&text, ",\"id\":\"%s\"%s}\n", o->id, o->is_reused ? ",\"reused\":true" : "");
    }
    buf_append(&text, "", 1);
    return buf_detach(&text);
}

/* Those that have none before them under way. */
static void make_ready(struct many *m)
{
    struct answer *a;

    if (m->sent) {
        memmove(m->ready.data, m->ready.data + m->sent, m->ready.len - m->sent);
        m->ready.len -= m->sent;
        m->sent = 0;
    }
    while ((a = m->first) && a->text) {
        buf_text(&m->ready, a->text);
        m->first = a->next;
        free(a->text);
        free(a);
    }
    if (!m->first)
        m->last = &m->first;
}

static bool is_over(const struct many *m) { return m->is_whole && !m->under_way && !orders_are_waiting(m->orders); }

static void work(struct many *m);

/* A gateway that stops takes no more lines: the answer breaks off behind those that it has taken. */
static int64_t read_ready(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct many *m = ctx;
    size_t       left;

    (void)offset;
    work(m);
    left = m->ready.len - m->sent;
    if (!left)
        return is_over(m) ? 0 : m->gw->is_stopping && !m->under_way ? -1 : HTTP_SOURCE_IDLE;
    len = len < left ? len : left;
    memcpy(out, m->ready.data + m->sent, len);
    m->sent += len;
    return (int64_t)len;
}

static void close_ready(void *ctx)
{
    struct many *m = ctx;

    m->is_answering = false;
    m->is_closed = true;
    let_go(m);
}

static void begin_answer(struct many *m)
{
    const struct http_source source = {m, read_ready, close_ready};

    m->is_answering = true;
    m->holders++;
    if (m->is_whole)
        request_answer_stream(m->request, 200, "application/x-ndjson", -1, &source);
    else
        request_answer_beside(m->request, 200, "application/x-ndjson", &source);
}

/* ---- jobs ------------------------------------------------------------------------------ */

static void on_told(void *ctx, const struct outcome *outcome)
{
    struct answer *a = ctx;
    struct many   *m = a->call;

    a->text = answer_text(a->number, outcome);
    if (outcome->err == ERR_LIMIT && m->request && !m->is_denial_logged) {
        m->is_denial_logged = true;
        request_log_refused(m->request, ERR_LIMIT);
    }
    m->under_way--;
    if (!m->is_working)
        work(m);
    let_go(m);
}

static void submit_next(struct many *m)
{
    struct answer  *a = xcalloc(1, sizeof *a);
    struct job_spec order;
    struct fault    why;
    char            key[IDEMPOTENCY_BYTES] = "";
    enum err        e = orders_next(m->orders, &order, &why);

    *a = (struct answer){.call = m, .number = m->number++};
    *m->last = a;
    m->last = &a->next;
    if (e) {
        a->text = answer_text(a->number, &(struct outcome){.err = e, .detail = why.detail});
        return;
    }
    m->under_way++;
    m->holders++;
    if (*m->key)
        snprintf(key, sizeof key, "%s:%" PRId64, m->key, a->number);
    order.key = key;
    order.first_denial = &m->denial;
    order.group = request_segment(m->request);
    submit_spec(m->request, &order, on_told, a);
}

static bool has_room(const struct many *m)
{
    return m->request && !m->is_closed && !m->gw->is_stopping && m->under_way < UNDER_WAY_MAX &&
           m->ready.len - m->sent < ANSWERS_MAX;
}

/* Begins jobs while there is room for them, and moves on what has come of others. */
static void work(struct many *m)
{
    if (m->is_working)
        return;
    m->is_working = true;
    make_ready(m);
    while (has_room(m) && orders_are_waiting(m->orders)) {
        submit_next(m);
        make_ready(m);
    }
    m->is_working = false;
    if (!m->request || m->is_closed)
        return;
    if (!orders_are_waiting(m->orders))
        request_release(m->request);
    if (m->is_answering)
        request_go_on(m->request);
    else if (!m->is_whole && m->ready.len >= EARLY_BYTES)
        begin_answer(m);
}

/* ---- the call ----------------------------------------------------------------------------- */

static enum err read_head(struct many *m, struct request *r, struct fault *why)
{
    const char *group = request_segment(r);
    enum err    e = query_only(r, why);

    if (!e)
        e = query_number(r, "first", &m->number, why);
    if (!e)
        e = submit_copy_header(r, "Idempotency-Key", m->key, MANY_KEY_BYTES + 1, why);
    if (!e && *group && !job_id_is_valid(group))
        e = fault_set(why, ERR_NOT_FOUND, "the path names no group: an id is a UUID");
    if (!e && !store_is_up(m->gw->store))
        e = fault_set(why, ERR_STORE_DOWN, "Redis does not answer; nothing was accepted");
    return e;
}

static void many_start(struct request *r)
{
    struct many *m = xcalloc(1, sizeof *m);
    struct fault why;

    m->request = r;
    m->gw = request_gateway(r);
    m->holders = 1;
    m->last = &m->first;
    m->orders = orders_new((size_t)m->gw->settings.inline_max / 3 * 4 + LINE_SLACK);
    request_set_state(r, m);
    if (read_head(m, r, &why))
        request_fail_why(r, &why);
}

static void many_body(struct request *r, const char *bytes, size_t len)
{
    struct many *m = request_state(r);

    orders_feed(m->orders, bytes, len);
    work(m);
    if (orders_are_waiting(m->orders))
        request_hold(r);
}

static void many_end(struct request *r)
{
    struct many *m = request_state(r);

    m->is_whole = true;
    orders_end(m->orders);
    if (!m->is_answering)
        begin_answer(m);
    work(m);
}

static void many_gone(struct request *r)
{
    struct many *m = request_state(r);

    m->request = NULL;
    let_go(m);
}

const struct handler batch_handler = {many_start, many_body, many_end, many_gone};

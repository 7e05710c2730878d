/* SPDX-License-Identifier: Apache-2.0 */
/* batch.c - body -> job specs (batch_parser.c) -> submits in flight -> answers, in job order -> client.
 *
 * Each stage is bounded and blocks the one before it, so a client must read answers to keep sending.
 */
#include "api/submit/batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "api/http/query.h"
#include "api/input/spill.h"
#include "api/submit/batch_parser.h"
#include "api/submit/submit_impl.h"
#include "common/str.h"

#define IN_FLIGHT_MAX 1000       /* jobs: enough for several unconfirmed bundles */
#define INPUTS_MAX (16u << 20)   /* bytes of the inputs of those */
#define JOB_MEMORY 4096          /* bytes of a job in flight, besides its input */
#define INPUT_COPIES 3           /* the message, its frames for the broker, and the spare copy */
#define OUTPUT_MEMORY 128        /* bytes of a remembered address, besides its text */
#define ANSWERS_MAX (256u << 10) /* unsent bytes */
#define EARLY_BYTES (64u << 10)  /* of answers that start the response before the body ends */
#define LINE_SLACK (64u << 10)   /* bytes of a line besides its input in base64 */
#define OUTPUTS_MAX 10000        /* addresses that a batch remembers */

/* A batch must not push recent jobs out of the redo ring. It never stops, since other submits may keep that full. */
#define RING_SERIAL_PERCENT 75 /* from here on, one job at a time */
#define RING_PAUSE_PERCENT 90  /* and a pause after each */
#define PAUSE_MS 20

struct answer {
    struct answer *next;
    struct batch  *batch;
    int64_t        number;
    size_t         input_bytes;
    char          *text; /* owned; NULL while the job is in flight */
};

struct batch {
    struct request      *request; /* NULL: the client has left */
    struct gateway      *gw;
    struct batch_parser *parser;  /* owned */
    struct spill        *lookups; /* owned */
    uv_timer_t           pause;
    char                 key[BATCH_KEY_BYTES + 1];
    int                  refs; /* the request, the response, and each job in flight */
    int                  in_flight;
    size_t               input_bytes;    /* of the jobs in flight */
    size_t               outputs_memory; /* bytes */
    bool                 has_submitted;
    int64_t              number; /* of the next job */
    struct answer       *first, **last;
    struct buf           ready; /* answers that can be sent */
    size_t               sent;  /* bytes of ready */
    bool                 has_ended, is_answering, is_pumping;
    bool                 is_closed;    /* the response */
    bool                 uses_results; /* some line had result= */
    struct denial        denial;       /* of the first job over a quota */
    bool                 is_denial_logged;
    json_t              *outputs; /* owned: the objects that its jobs write -> the job's digest, or "" */
};

static void on_timer_closed(uv_handle_t *timer) { free(timer->data); }

static void unref(struct batch *b)
{
    if (--b->refs)
        return;
    batch_parser_free(b->parser);
    spill_free(b->lookups);
    json_decref(b->outputs);
    buf_free(&b->ready);
    uv_close((uv_handle_t *)&b->pause, on_timer_closed);
}

static enum err claim_output(void *ctx, const char *output, const char *digest, struct fault *why)
{
    struct batch *b = ((struct answer *)ctx)->batch;
    const char   *earlier = json_string_value(json_object_get(b->outputs, output));

    if (earlier && (!*digest || strcmp(earlier, digest) != 0))
        return fault_set(why, ERR_PARAM,
                         "another job of this batch writes %.120s; give each job an address of its own, in an array "
                         "with {index}",
                         output);
    if (!earlier && json_object_size(b->outputs) < OUTPUTS_MAX) {
        json_object_set_new(b->outputs, output, json_string(digest));
        b->outputs_memory += strlen(output) + strlen(digest) + OUTPUT_MEMORY;
    }
    return ERR_OK;
}

static void set_answer(struct answer *a, const struct outcome *o)
{
    struct buf text = {0};

    buf_printf(&text, "{\"number\":%" PRId64, a->number);
    if (o->err) {
        buf_text(&text, ",\"error\":{");
        http_put_refusal(&text, o->err, o->detail);
        if (o->denial && err_general(o->err) == ERR_LIMIT)
            buf_printf(&text, ",\"retry_after\":%" PRId64, o->denial->retry_s);
        buf_text(&text, "}}\n");
    } else {
        buf_printf(&text, ",\"id\":\"%s\"%s}\n", o->id, o->is_reused ? ",\"reused\":true" : "");
    }
    a->text = buf_detach(&text);
}

/* Moves the finished answers at the front of the list into ready. */
static void make_ready(struct batch *b)
{
    struct answer *a;

    if (b->sent) {
        memmove(b->ready.data, b->ready.data + b->sent, b->ready.len - b->sent);
        b->ready.len -= b->sent;
        b->sent = 0;
    }
    while ((a = b->first) && a->text) {
        buf_text(&b->ready, a->text);
        b->first = a->next;
        free(a->text);
        free(a);
    }
    if (!b->first)
        b->last = &b->first;
}

static bool is_done(const struct batch *b)
{
    return b->has_ended && !b->in_flight && !batch_parser_has_next(b->parser);
}

static void pump(struct batch *b);

/* At the end of its time a stopping gateway starts no more jobs, and aborts the response after the last answer. */
static int64_t read_ready(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct batch *b = ctx;
    size_t        left;

    (void)offset;
    pump(b);
    left = b->ready.len - b->sent;
    if (!left)
        return is_done(b) ? 0 : b->gw->is_closing && !b->in_flight ? -1 : HTTP_SOURCE_IDLE;
    len = len < left ? len : left;
    memcpy(out, b->ready.data + b->sent, len);
    b->sent += len;
    return (int64_t)len;
}

static void close_ready(void *ctx)
{
    struct batch *b = ctx;

    b->is_answering = false;
    b->is_closed = true;
    unref(b);
}

static void begin_answer(struct batch *b)
{
    const struct http_source source = {b, read_ready, close_ready};

    b->is_answering = true;
    b->refs++;
    if (b->has_ended)
        request_answer_stream(b->request, 200, "application/x-ndjson", -1, &source);
    else
        request_answer_duplex(b->request, 200, "application/x-ndjson", &source);
}

static void on_pause_end(uv_timer_t *timer)
{
    struct batch *b = timer->data;

    b->refs++;
    pump(b);
    unref(b);
}

static void on_outcome(void *ctx, const struct outcome *outcome)
{
    struct answer *a = ctx;
    struct batch  *b = a->batch;

    set_answer(a, outcome);
    if (err_general(outcome->err) == ERR_LIMIT && b->request && !b->is_denial_logged) {
        b->is_denial_logged = true;
        request_log_refused(b->request, ERR_LIMIT);
    }
    if (!outcome->err && store_ring_percent_full(b->gw->store) >= RING_PAUSE_PERCENT)
        uv_timer_start(&b->pause, on_pause_end, PAUSE_MS, 0);
    b->in_flight--;
    b->input_bytes -= a->input_bytes;
    pump(b);
    unref(b);
}

static void submit_next(struct batch *b)
{
    struct answer  *a = xcalloc(1, sizeof *a);
    struct job_spec spec;
    struct fault    why;
    char            key[IDEMPOTENCY_BYTES] = "";
    int             lookups = b->gw->result_lookups;
    enum err        e = batch_parser_next(b->parser, &spec, &why);

    *a = (struct answer){.batch = b, .number = b->number++};
    *b->last = a;
    b->last = &a->next;
    if (e) {
        set_answer(a, &(struct outcome){.err = e, .detail = why.detail});
        return;
    }
    b->in_flight++;
    a->input_bytes = spec.len;
    b->input_bytes += spec.len;
    b->has_submitted = true;
    b->refs++;
    if (*b->key)
        snprintf(key, sizeof key, "%s:%" PRId64, b->key, a->number);
    spec.key = key;
    spec.first_denial = &b->denial;
    spec.lookups = b->lookups;
    spec.client = &b->request;
    spec.claim_output = claim_output;
    spec.group = request_segment(b->request);
    submit_spec(b->request, &spec, on_outcome, a);
    b->uses_results = b->uses_results || b->gw->result_lookups > lookups;
}

/* A line may write a blob for each result=, and would be refused beyond SPILL_WRITERS_MAX. Only a job in flight
 * resumes the batch, so one is always allowed. */
static bool has_writers(const struct batch *b)
{
    return !b->uses_results || !b->in_flight ||
           b->gw->writers + b->gw->result_lookups * INPUT_BLOBS_MAX < SPILL_WRITERS_MAX / 2;
}

/* During an outage of Redis, one held job is enough to resume the batch. */
static int in_flight_max(const struct batch *b)
{
    const struct store *store = b->gw->store;

    if (uv_is_active((const uv_handle_t *)&b->pause))
        return 0;
    return store_is_holding(store) || store_ring_percent_full(store) >= RING_SERIAL_PERCENT ? 1 : IN_FLIGHT_MAX;
}

/* One job at a time needs little memory, so more than that take only half of the budget. */
static bool has_memory(const struct batch *b)
{
    const struct http *http = b->gw->http;

    return !b->in_flight || (b->input_bytes < INPUTS_MAX && http_body_memory(http) < http_body_budget(http) / 2);
}

/* A plain 503 would say that no job was accepted. */
static void report_memory(struct batch *b)
{
    size_t jobs = (size_t)b->in_flight * JOB_MEMORY + b->input_bytes * INPUT_COPIES;

    request_set_memory(b->request, batch_parser_trim(b->parser) + jobs + b->ready.cap + b->outputs_memory,
                       b->has_submitted ? ERR_UNKNOWN_OUTCOME : ERR_BUSY);
}

static bool may_submit(const struct batch *b)
{
    return b->request && !b->is_closed && !b->gw->is_closing && b->in_flight < in_flight_max(b) &&
           b->ready.len - b->sent < ANSWERS_MAX && has_writers(b) && has_memory(b);
}

/* Starts as many jobs as the bounds allow. Not reentrant: a submit may call on_outcome at once. */
static void pump(struct batch *b)
{
    if (b->is_pumping)
        return;
    b->is_pumping = true;
    make_ready(b);
    while (may_submit(b) && batch_parser_has_next(b->parser)) {
        submit_next(b);
        make_ready(b);
    }
    b->is_pumping = false;
    if (!b->request || b->is_closed)
        return;
    report_memory(b);
    if (!batch_parser_has_next(b->parser))
        request_release(b->request);
    if (b->is_answering)
        request_go_on(b->request);
    else if (is_done(b))
        request_answer(b->request, 200, "application/x-ndjson", &b->ready);
    else if (b->ready.len >= (b->has_ended ? 1 : EARLY_BYTES))
        begin_answer(b);
}

static enum err read_head(struct batch *b, struct request *r, struct fault *why)
{
    enum err e = query_only(r, why);

    if (!e)
        e = query_number(r, "first", &b->number, why);
    if (!e)
        e = request_copy_header(r, "Idempotency-Key", b->key, sizeof b->key, why);
    if (!e && !store_is_up(b->gw->store) && !store_is_holding(b->gw->store))
        e = fault_set(why, ERR_STORE_DOWN, NO_STORE);
    return e ? e : store_check_safe(b->gw->store, why);
}

static void on_start(struct request *r)
{
    struct batch *b = xcalloc(1, sizeof *b);
    struct fault  why;

    b->request = r;
    b->gw = request_gateway(r);
    b->refs = 1;
    uv_timer_init(b->gw->loop, &b->pause);
    b->pause.data = b;
    b->lookups = spill_new(b->gw);
    b->outputs = json_object();
    b->last = &b->first;
    b->parser = batch_parser_new((size_t)b->gw->settings.inline_max / 3 * 4 + LINE_SLACK);
    request_set_state(r, b);
    if (read_head(b, r, &why))
        request_fail_why(r, &why);
}

static void on_body(struct request *r, const char *bytes, size_t len)
{
    struct batch *b = request_state(r);

    batch_parser_feed(b->parser, bytes, len);
    pump(b);
    if (batch_parser_has_next(b->parser))
        request_hold(r);
}

static void on_end(struct request *r)
{
    struct batch *b = request_state(r);

    b->has_ended = true;
    batch_parser_end(b->parser);
    /* Otherwise the head waits for the first answer, so that the client of a short batch wakes only once. */
    if (!b->is_answering && batch_parser_has_next(b->parser))
        begin_answer(b);
    pump(b);
}

static void on_gone(struct request *r)
{
    struct batch *b = request_state(r);

    b->request = NULL;
    unref(b);
}

const struct handler batch_handler = {on_start, on_body, on_end, on_gone};

/* SPDX-License-Identifier: Apache-2.0 */
/* output.c - GET /jobs/ID/output: what a job's program prints, as streamed text or as JSON.
 *
 * The output comes from the store, or from the archive of an ended job. The store is read again only after the last
 * text was sent, so a stalled client holds one read's worth. It is polled while the job may print more.
 */
#include "api/results/output.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "api/auth/admit.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/reply/reads.h"
#include "api/results/output_text.h"
#include "common/blob/reading.h"
#include "common/clock.h"
#include "common/text.h"
#include "common/ticker.h"

#define READ_BYTES 65536 /* approximate size of one read from the store */
#define POLL_MS 250      /* after a read without new output */
#define READER_MS 1      /* or this for each reader, if that is more: together they read 1,000 times a second */
#define RETRY_MS 1000    /* while the store is down */
#define WAIT_MAX_S 55    /* as for the other long polls */

/* One request. The request, its response stream and a store call in flight each hold a reference. */
struct reader {
    LIST_ENTRY(reader) link;
    struct outputs *all;
    struct request *request; /* NULL once it is gone */
    int             refs;
    char            id[JOB_ID_BYTES];
    enum { AS_TEXT, AS_JSON, AS_BASE64 } form;
    bool                 is_following;
    int64_t              until_ms; /* mono: the end of a JSON long poll */
    struct output_cursor cursor;
    struct buf           text; /* the bytes from `sent` on are still to be sent */
    size_t               sent;
    bool                 is_stream;          /* the text response has begun */
    bool                 is_idle;            /* the stream waits for wake() */
    bool                 is_over, is_broken; /* once `text` is sent, the stream ends or is aborted */
    bool                 is_reading, has_no_output_note;
    struct record        ended;         /* its state alone, while the archive is read */
    bool                 has_no_output; /* likewise */
    size_t               archived_len;
    struct ticker        ticker; /* scheduled until the next poll */
};

struct outputs {
    struct gateway *gw;
    LIST_HEAD(reader_list, reader) readers;
    int64_t count; /* of readers */
    bool    is_stopped;
};

static void unref(struct reader *rd)
{
    if (--rd->refs)
        return;
    LIST_REMOVE(rd, link);
    rd->all->count--;
    buf_free(&rd->text);
    ticker_close(&rd->ticker);
}

static store_fn on_output;

static void read_store(struct reader *rd)
{
    ticker_cancel(&rd->ticker);
    rd->is_reading = true;
    rd->refs++;
    store_output_read(store_held(rd->all->gw->store), rd->id, rd->cursor.next, READ_BYTES, on_output, rd);
}

/* Resumes an idle stream, which has new text or has ended. */
static void wake(struct reader *rd)
{
    if (!rd->is_idle || !rd->request)
        return;
    rd->is_idle = false;
    request_go_on(rd->request);
}

/* Ends a stream whose job or archive has gone, or that breaks off. */
static void end_early(struct reader *rd)
{
    if (!rd->is_broken)
        output_put_note(&rd->cursor, &rd->text, "any further output is missing: it has expired or was deleted");
    rd->is_over = true;
    wake(rd);
}

static void on_timer(void *rd) { read_store(rd); }

static int64_t poll_ms(const struct outputs *all) { return MAX(POLL_MS, all->count * READER_MS); }

static void answer_now(void *ctx)
{
    struct reader *rd = ctx;

    rd->until_ms = 0;
    if (ticker_is_scheduled(&rd->ticker)) /* else a read or the 404 is under way */
        read_store(rd);
}

/* Parses the next piece that has unread bytes, and cuts off the bytes that the client has. */
static bool next_unread(const struct reader *rd, const char **text, const char *end, struct output_piece *p)
{
    while (output_next_piece(text, end, p)) {
        int64_t seen = rd->cursor.next > p->at ? rd->cursor.next - p->at : 0;

        if (seen < (int64_t)p->len) {
            *p = (struct output_piece){p->attempt, p->fence, p->at + seen, p->bytes + seen, p->len - (size_t)seen};
            return true;
        }
    }
    return false;
}

/* ---- responses ---- */

static int64_t read_text(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct reader *rd = ctx;

    (void)offset;
    if (rd->request && request_has_lost_key(rd->request))
        return -1;
    if (rd->sent == rd->text.len) {
        rd->sent = rd->text.len = 0;
        if (rd->is_over && !rd->is_broken)
            return 0;
        if (rd->is_broken || rd->all->gw->is_closing)
            return -1;
        rd->is_idle = true;
        if (!rd->is_reading && !ticker_is_scheduled(&rd->ticker))
            read_store(rd);
        return HTTP_SOURCE_IDLE;
    }
    len = len < rd->text.len - rd->sent ? len : rd->text.len - rd->sent;
    memcpy(out, rd->text.data + rd->sent, len);
    rd->sent += len;
    return (int64_t)len;
}

static void close_text(void *ctx)
{
    struct reader *rd = ctx;

    ticker_cancel(&rd->ticker);
    unref(rd);
}

static void start_stream(struct reader *rd)
{
    rd->is_stream = true;
    rd->refs++;
    request_add_header(rd->request, "Cache-Control", "no-store");
    request_add_header(rd->request, "X-Accel-Buffering", "no");           /* nginx must not buffer */
    request_add_header(rd->request, "X-Content-Type-Options", "nosniff"); /* browsers must not render it as a page */
    request_add_header(rd->request, "Content-Security-Policy", "sandbox");
    if (rd->is_following)
        request_begin_following(rd->request);
    request_answer_stream(rd->request, 200, "text/plain; charset=utf-8", -1,
                          &(struct http_source){rd, read_text, close_text});
}

static void send_text(struct reader *rd, const struct store_reply *reply, const char *text, const char *end)
{
    struct output_piece piece;
    bool                has_news = false, may_wait = rd->is_following && !job_has_ended(reply);

    for (; next_unread(rd, &text, end, &piece); has_news = true)
        output_put_text(&rd->cursor, &piece, &rd->text);
    if (reply->has_no_output && !rd->has_no_output_note)
        output_put_note(&rd->cursor, &rd->text,
                        "the worker that runs the job shows no output: it has MILLRACE_OUTPUT_MAX=0");
    rd->has_no_output_note |= reply->has_no_output;
    rd->is_over = !may_wait && reply->data_len < READ_BYTES; /* a short read has reached the end, as has an archive */
    rd->is_broken = may_wait && rd->all->is_stopped; /* a normal end would tell the client that the job has ended */
    if (!has_news && may_wait && !rd->is_broken)
        ticker_after(&rd->ticker, poll_ms(rd->all), on_timer);
    if (rd->is_stream)
        wake(rd);
    else
        start_stream(rd);
}

static void send_json(struct reader *rd, const struct store_reply *reply, const char *text, const char *end)
{
    struct buf          body = {0};
    struct output_piece piece;
    bool                has_ended = job_has_ended(reply);
    int                 count = 0;
    int64_t             left_ms = rd->until_ms - mono_ms();

    buf_printf(&body, "{\"id\":\"%s\",\"state\":\"%s\",\"live\":%s,\"pieces\":[", rd->id,
               job_state_name(reply->record->state), reply->has_no_output ? "false" : "true");
    while (next_unread(rd, &text, end, &piece)) {
        if (text == end && !has_ended && rd->form == AS_JSON) /* an incomplete UTF-8 character waits for its rest */
            piece.len -= text_unfinished(piece.bytes, piece.len);
        if (!piece.len)
            continue;
        buf_text(&body, count++ ? "," : "");
        output_put_json(&rd->cursor, &piece, rd->form == AS_BASE64, &body);
    }
    if (!count && !has_ended && left_ms > 0 && !rd->all->is_stopped) {
        buf_free(&body);
        request_begin_poll(rd->request, answer_now, rd);
        ticker_after(&rd->ticker, MIN(left_ms, poll_ms(rd->all)), on_timer);
        return;
    }
    buf_printf(&body, "],\"next\":%lld,\"ended\":%s}\n", (long long)rd->cursor.next,
               has_ended && !count ? "true" : "false");
    request_answer(rd->request, 200, "application/json", &body);
}

static void send_pieces(struct reader *rd, const struct store_reply *reply, const char *text, size_t len)
{
    if (rd->form == AS_TEXT)
        send_text(rd, reply, text, text + len);
    else
        send_json(rd, reply, text, text + len);
}

static void refuse_archive(struct reader *rd, enum err e, const struct fault *why)
{
    rd->is_broken = blob_is_unreachable(e);
    if (rd->is_stream)
        end_early(rd);
    else if (rd->is_broken)
        request_fail_why(rd->request, why);
    else
        request_fail(rd->request, ERR_OUTPUT_GONE,
                     "the job exists, but its output has expired or was deleted to free space");
}

static void on_archive(void *ctx, enum err e, const struct fault *why, const struct blob_found *found)
{
    struct reader           *rd = ctx;
    const struct store_reply reply = {.record = &rd->ended, .has_no_output = rd->has_no_output};

    rd->is_reading = false;
    if (!rd->request)
        rd->is_over = true;
    else if (e || found->len != rd->archived_len)
        refuse_archive(rd, e, why);
    else
        send_pieces(rd, &reply, found->bytes, found->len);
    unref(rd);
}

/* An ended job's output comes from the archive, unless the client has all of it. */
static void send_output(struct reader *rd, const struct store_reply *reply)
{
    struct output_location archived;

    if (reply->data_len || !job_has_ended(reply) || !output_parse_location(reply->record->said, &archived) ||
        archived.end <= rd->cursor.next) {
        send_pieces(rd, reply, reply->data, reply->data_len);
    } else if (!rd->all->gw->blobs) {
        refuse_archive(rd, ERR_NO_BLOB, NULL);
    } else {
        rd->ended.state = reply->record->state;
        rd->has_no_output = reply->has_no_output;
        rd->archived_len = (size_t)archived.len;
        rd->is_reading = true;
        rd->refs++;
        blob_look_up(rd->all->gw->blobs,
                     &(struct blob_query){.name = archived.blob, .offset = archived.offset, .len = rd->archived_len},
                     on_archive, rd);
    }
}

/* A stream with follow=1 survives an outage of the store. */
static void handle_error(struct reader *rd, enum store_answer answer)
{
    if (!rd->is_stream && answer == STORE_GONE) {
        answer_no_job(rd->request, rd->id);
    } else if (!rd->is_stream) {
        answer_store_error(rd->request, answer);
    } else if (answer != STORE_GONE && rd->is_following && !rd->all->is_stopped) {
        ticker_after(&rd->ticker, RETRY_MS, on_timer);
    } else {
        rd->is_broken = answer != STORE_GONE;
        end_early(rd);
    }
}

static void on_output(void *ctx, const struct store_reply *reply)
{
    struct reader *rd = ctx;

    rd->is_reading = false;
    if (!rd->request)
        rd->is_over = true;
    else if (reply->answer == STORE_OK)
        send_output(rd, reply);
    else
        handle_error(rd, reply->answer);
    unref(rd);
}

/* ---- the handler and the service ---- */

static enum err read_form(struct request *r, struct reader *rd, struct fault *why)
{
    const char *accept = request_header(r, "Accept"), *encoding = request_query(r, "encoding");
    bool        is_json = accept && strstr(accept, "application/json");

    if (encoding && strcmp(encoding, "base64") != 0)
        return fault_set(why, ERR_PARAM, "encoding must be base64, not '%.40s'", encoding);
    if (is_json && rd->is_following)
        return fault_set(why, ERR_PARAM, "follow=1 gives text; to follow as JSON, repeat the call with wait and after");
    if (!is_json && (encoding || rd->until_ms))
        return fault_set(why, ERR_PARAM, "%s needs Accept: application/json", encoding ? "encoding" : "wait");
    rd->form = !is_json ? AS_TEXT : encoding ? AS_BASE64 : AS_JSON;
    return ERR_OK;
}

static enum err read_parameters(struct request *r, struct reader *rd, struct fault *why)
{
    int64_t  follow, wait_s;
    enum err e = query_only(r, why);

    if (!e)
        e = query_number(r, "follow", &follow, why);
    if (!e)
        e = query_number(r, "after", &rd->cursor.next, why);
    if (!e)
        e = query_duration(r, "wait", UNIT_SECONDS, &wait_s, why);
    if (e)
        return e;
    rd->is_following = follow;
    rd->until_ms = wait_s ? request_arrival_ms(r) + (wait_s < WAIT_MAX_S ? wait_s : WAIT_MAX_S) * 1000 : 0;
    return read_form(r, rd, why);
}

static void output_end(struct request *r)
{
    struct outputs *all = request_gateway(r)->outputs;
    const char     *id = request_job_id(r);
    struct reader  *rd;
    struct fault    why;

    if (!id)
        return;
    rd = xcalloc(1, sizeof *rd);
    if (read_parameters(r, rd, &why)) {
        request_fail_why(r, &why);
        free(rd);
        return;
    }
    memcpy(rd->id, id, sizeof rd->id);
    rd->all = all;
    rd->request = r;
    rd->refs = 1;
    LIST_INSERT_HEAD(&all->readers, rd, link);
    all->count++;
    ticker_init(&rd->ticker, all->gw->loop, rd);
    request_set_state(r, rd);
    read_store(rd);
}

static void output_gone(struct request *r)
{
    struct reader *rd = request_state(r);

    if (!rd)
        return;
    rd->request = NULL;
    ticker_cancel(&rd->ticker);
    unref(rd);
}

const struct handler output_handler = {NULL, NULL, output_end, output_gone};

void outputs_start(struct gateway *gw)
{
    gw->outputs = xcalloc(1, sizeof *gw->outputs);
    gw->outputs->gw = gw;
}

void outputs_finish(struct gateway *gw)
{
    gw->outputs->is_stopped = true;
    for (struct reader *rd = LIST_FIRST(&gw->outputs->readers), *next; rd; rd = next) {
        next = LIST_NEXT(rd, link);
        if (ticker_is_scheduled(&rd->ticker))
            read_store(rd); /* on_output ends the response */
    }
}

void outputs_free(struct gateway *gw) { free(gw->outputs); }

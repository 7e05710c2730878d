/* SPDX-License-Identifier: Apache-2.0 */
/* output.c - GET /jobs/ID/output[?follow=1][&after=N][&wait=S]: what the program of a job prints.
 *
 *   the store, or the blob of a job that has ended --some pieces at a time--> text of one reader --> his socket
 *
 * The next pieces are asked for when the last ones are sent: of a reader who does not read only those are held. When
 * there are none the question is repeated after a moment, while there may be more.
 */
#include "api/results/output.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/auth/admit.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/reply/reads.h"
#include "api/results/output_text.h"
#include "common/blob/blob.h"
#include "common/clock.h"
#include "common/ticker.h"

#define PIECES_BYTES 65536 /* about so much of the store's text at a time */
#define AGAIN_MS 250       /* between two questions without news */
#define AWAY_MS 1000       /* while the store is away */
#define WAIT_MAX_S 55      /* as of the other long polls */

/* One call. It is held by its request, by the source of its answer and by a question under way. */
struct listener {
    struct listener *next, *before;
    struct outputs  *set;
    struct request  *request; /* NULL once it is gone */
    int              holders;
    char             id[JOB_ID_BYTES];
    enum { AS_TEXT, AS_JSON, AS_BASE64 } form;
    bool              is_following;
    int64_t           until_ms; /* mono: JSON is answered then at the latest */
    struct said_place place;
    struct buf        text; /* owned: to be sent, of which `given` bytes were */
    size_t            given;
    bool              is_stream; /* the answer has begun */
    bool              is_asking, is_idle, is_over, is_broken;
    bool              is_told; /* that the worker tells nothing */
    struct ticker ticker;   /* active until the next question */
};

struct outputs {
    struct gateway  *gw;
    struct listener *first;
    bool             is_stopped;
};

/* ---- one listener ------------------------------------------------------------------- */

static void let_go(struct listener *l)
{
    if (--l->holders)
        return;
    if (l->next)
        l->next->before = l->before;
    *(l->before ? &l->before->next : &l->set->first) = l->next;
    buf_free(&l->text);
    ticker_close(&l->ticker);
}

static void on_heard(void *ctx, const struct store_reply *reply);

static void ask(struct listener *l)
{
    ticker_cancel(&l->ticker);
    l->is_asking = true;
    l->holders++;
    store_output_read(l->set->gw->store, l->id, l->place.next, PIECES_BYTES, on_heard, l);
}

/* The source has something to say, or an end. */
static void wake(struct listener *l)
{
    if (!l->is_idle || !l->request)
        return;
    l->is_idle = false;
    request_go_on(l->request);
}

static void on_timer(void *ctx)
{
    struct listener *l = ctx;

    if (l->is_stream && (!l->request || request_has_left(l->request))) {
        l->is_over = true;
        wake(l);
    } else {
        ask(l);
    }
}

/* ---- as text, sent while it comes ------------------------------------------------------ */

static int64_t read_text(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct listener *l = ctx;

    (void)offset;
    if (l->request && request_has_lost_key(l->request))
        return -1;
    if (l->given == l->text.len) {
        l->given = l->text.len = 0;
        if (l->is_broken || l->is_over || l->set->is_stopped)
            return l->is_broken ? -1 : 0;
        l->is_idle = true;
        if (!l->is_asking && !ticker_is_scheduled(&l->ticker))
            ask(l);
        return HTTP_SOURCE_IDLE;
    }
    len = len < l->text.len - l->given ? len : l->text.len - l->given;
    memcpy(out, l->text.data + l->given, len);
    l->given += len;
    return (int64_t)len;
}

static void close_text(void *ctx)
{
    struct listener *l = ctx;

    ticker_cancel(&l->ticker);
    let_go(l);
}

/* A browser is not to take for a page what a program printed. */
static void add_headers(struct request *r)
{
    request_add_header(r, "Cache-Control", "no-store");
    request_add_header(r, "X-Accel-Buffering", "no"); /* nginx would wait for more */
    request_add_header(r, "X-Content-Type-Options", "nosniff");
    request_add_header(r, "Content-Security-Policy", "sandbox");
}

static void go_on(struct listener *l)
{
    struct http_source source = {l, read_text, close_text};

    if (l->is_stream) {
        wake(l);
        return;
    }
    l->is_stream = true;
    l->holders++;
    add_headers(l->request);
    request_answer_stream(l->request, 200, "text/plain; charset=utf-8", -1, &source);
}

static void take_text(struct listener *l, const char *text, size_t len, bool has_ended, bool is_mute)
{
    struct said_piece piece;

    for (const char *at = text; said_next(&at, text + len, &piece);)
        said_put_text(&l->place, &piece, &l->text);
    if (is_mute && !l->is_told)
        said_put_note(&l->place, &l->text,
                      "the worker that runs the job shows no output: it is of an older release, or "
                      "MILLRACE_OUTPUT_MAX is 0 there");
    l->is_told |= is_mute;
    l->is_over = l->set->is_stopped || (!len && (has_ended || !l->is_following));
    if (!len && !l->is_over)
        ticker_after(&l->ticker, AGAIN_MS, on_timer);
    go_on(l);
}

/* ---- as JSON, at once ----------------------------------------------------------------------- */

/* Appends the pieces; how many. A character that may still become whole is left for the next answer. */
static int put_pieces(struct listener *l, const char *text, size_t len, bool has_ended, struct buf *out)
{
    const char       *end = text + len;
    struct said_piece piece;
    int               count = 0;

    while (said_next(&text, end, &piece)) {
        if (text == end && !has_ended && l->form == AS_JSON)
            said_hold_back(&piece);
        if (!piece.len)
            continue;
        buf_text(out, count++ ? "," : "");
        said_put_json(&l->place, &piece, l->form == AS_BASE64, out);
    }
    return count;
}

static void take_json(struct listener *l, const struct store_reply *reply, const char *text, size_t len, bool has_ended)
{
    struct buf pieces = {0}, body = {0};
    int        count = put_pieces(l, text, len, has_ended, &pieces);
    int64_t    left_ms = l->until_ms - mono_ms();

    if (!count && !has_ended && left_ms > 0 && !l->set->is_stopped) {
        ticker_after(&l->ticker, left_ms < AGAIN_MS ? left_ms : AGAIN_MS, on_timer);
        return;
    }
    buf_printf(&body, "{\"id\":\"%s\",\"state\":\"%s\",\"live\":%s,\"pieces\":[", l->id,
               job_state_name(reply->record->state), reply->is_mute ? "false" : "true");
    buf_append(&body, pieces.data ? pieces.data : "", pieces.len);
    buf_printf(&body, "],\"next\":%lld,\"ended\":%s}\n", (long long)l->place.next,
               has_ended && !count ? "true" : "false");
    buf_free(&pieces);
    request_answer(l->request, 200, "application/json", &body);
}

/* ---- what the store says ------------------------------------------------------------------------ */

/* The output of a job that has ended, from its blob, if there is more than the reader has. ERR_OUTPUT_GONE. */
static enum err read_kept(const struct listener *l, const char *said, struct buf *out)
{
    struct said_kept kept;
    struct blob_info info;
    int              fd;
    ssize_t          got;

    if (!said_read_kept(said, &kept) || kept.end <= l->place.next)
        return ERR_OK;
    if (!l->set->gw->blobs || blob_open(l->set->gw->blobs, kept.blob, &fd, &info, NULL))
        return ERR_OUTPUT_GONE;
    got = kept.len <= info.size ? pread(fd, buf_reserve(out, (size_t)kept.len), (size_t)kept.len, kept.offset) : -1;
    close(fd);
    if (got != kept.len)
        return ERR_OUTPUT_GONE;
    out->len = (size_t)got;
    return ERR_OK;
}

/* Leaves out the pieces that the reader has, and of one the beginning. */
static void skip(struct buf *text, int64_t next)
{
    const char       *at = text->data, *end = text->data + text->len;
    struct buf        rest = {0};
    struct said_piece p;

    while (said_next(&at, end, &p)) {
        size_t had = p.at >= next ? 0 : next - p.at < (int64_t)p.len ? (size_t)(next - p.at) : p.len;

        if (had < p.len) {
            buf_printf(&rest, "%lld %lld %lld %zu\n", (long long)p.attempt, (long long)p.fence,
                       (long long)p.at + (long long)had, p.len - had);
            buf_append(&rest, p.bytes + had, p.len - had);
        }
    }
    buf_free(text);
    *text = rest;
}

static void take(struct listener *l, const struct store_reply *reply)
{
    bool        has_ended = job_has_ended(reply);
    const char *text = reply->data;
    size_t      len = reply->data_len;
    struct buf  kept = {0};

    if (!len && has_ended && read_kept(l, reply->record->said, &kept)) {
        if (l->is_stream)
            l->is_over = true;
        else
            request_fail(l->request, ERR_OUTPUT_GONE,
                         "the record is still there, its output had to make room or has expired");
        wake(l);
        return;
    }
    if (kept.len) {
        skip(&kept, l->place.next);
        text = kept.data;
        len = kept.len;
    }
    if (l->form == AS_TEXT)
        take_text(l, text, len, has_ended, reply->is_mute);
    else
        take_json(l, reply, text, len, has_ended);
    buf_free(&kept);
}

/* Who follows does not mind that the store is away for a while. */
static void take_trouble(struct listener *l, enum store_answer answer)
{
    if (!l->is_stream && answer == STORE_GONE) {
        answer_no_job(l->request, l->id);
    } else if (!l->is_stream) {
        answer_store_trouble(l->request, answer);
    } else if (answer == STORE_GONE || l->set->is_stopped) {
        l->is_over = true;
        wake(l);
    } else if (l->is_following) {
        ticker_after(&l->ticker, AWAY_MS, on_timer);
    } else {
        l->is_broken = true;
        wake(l);
    }
}

static void on_heard(void *ctx, const struct store_reply *reply)
{
    struct listener *l = ctx;

    l->is_asking = false;
    if (!l->request)
        l->is_over = true; /* he has gone */
    else if (reply->answer == STORE_OK)
        take(l, reply);
    else
        take_trouble(l, reply->answer);
    let_go(l);
}

/* ---- the call -------------------------------------------------------------------------------------- */

static enum err read_form(struct request *r, struct listener *l, struct fault *why)
{
    const char *accept = request_header(r, "Accept"), *encoding = request_query(r, "encoding");
    bool        is_json = accept && strstr(accept, "application/json");

    if (encoding && strcmp(encoding, "base64") != 0)
        return fault_set(why, ERR_PARAM, "encoding is '%.40s'; it can be base64", encoding);
    if (is_json && l->is_following)
        return fault_set(why, ERR_PARAM, "follow=1 gives text; to follow as JSON, repeat the call with wait and after");
    if (!is_json && (encoding || l->until_ms))
        return fault_set(why, ERR_PARAM, "%s is for Accept: application/json", encoding ? "encoding" : "wait");
    l->form = !is_json ? AS_TEXT : encoding ? AS_BASE64 : AS_JSON;
    return ERR_OK;
}

static enum err read_parameters(struct request *r, struct listener *l, struct fault *why)
{
    int64_t  follow, wait_s;
    enum err e = query_only(r, why);

    if (!e)
        e = query_number(r, "follow", &follow, why);
    if (!e)
        e = query_number(r, "after", &l->place.next, why);
    if (!e)
        e = query_duration(r, "wait", UNIT_SECONDS, &wait_s, why);
    if (e)
        return e;
    l->is_following = follow;
    l->until_ms = wait_s ? mono_ms() + (wait_s < WAIT_MAX_S ? wait_s : WAIT_MAX_S) * 1000 : 0;
    return read_form(r, l, why);
}

static void output_end(struct request *r)
{
    struct outputs  *set = request_gateway(r)->outputs;
    const char      *id = request_job_id(r);
    struct listener *l;
    struct fault     why;

    if (!id)
        return;
    l = xcalloc(1, sizeof *l);
    if (read_parameters(r, l, &why)) {
        request_fail_why(r, &why);
        free(l);
        return;
    }
    memcpy(l->id, id, sizeof l->id);
    l->set = set;
    l->request = r;
    l->holders = 1;
    l->next = set->first;
    if (l->next)
        l->next->before = l;
    set->first = l;
    ticker_init(&l->ticker, set->gw->loop, l);
    request_set_state(r, l);
    ask(l);
}

static void output_gone(struct request *r)
{
    struct listener *l = request_state(r);

    if (!l)
        return;
    l->request = NULL;
    ticker_cancel(&l->ticker);
    let_go(l);
}

const struct handler output_handler = {NULL, NULL, output_end, output_gone};

/* ---- all of them ------------------------------------------------------------------------------------- */

void outputs_start(struct gateway *gw)
{
    gw->outputs = xcalloc(1, sizeof *gw->outputs);
    gw->outputs->gw = gw;
}

void outputs_finish(struct gateway *gw)
{
    gw->outputs->is_stopped = true;
    for (struct listener *l = gw->outputs->first, *next; l; l = next) {
        next = l->next;
        if (ticker_is_scheduled(&l->ticker))
            ask(l); /* the answer ends it */
    }
}

void outputs_free(struct gateway *gw) { free(gw->outputs); }

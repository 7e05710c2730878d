/* SPDX-License-Identifier: Apache-2.0 */
/* result.c - GET /jobs/ID/result[?wait=S][&rows=A:B][&cols=C:D][&reduce=N]: the result in
 * the form that Accept asks for, whole, a window of it, a range of its bytes, or a small picture of it. DELETE: it is
 * not needed any more.
 *
 * A result in the record is made at once and has a length. One in blobs is
 * made while it is sent, or sent from its file as it lies.
 */
#include "api/results/result.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/http/range.h"
#include "api/reply/blob_stream.h"
#include "api/reply/errors.h"
#include "api/reply/job_error.h"
#include "api/reply/longpoll.h"
#include "api/reply/reads.h"
#include "api/results/pieces.h"
#include "common/base64.h"
#include "common/log.h"
#include "common/str.h"
#include "kinds/render.h"

#define NO_FILE "the file that holds the result is no longer there"

/* ---- Accept ----------------------------------------------------------------- */

/* How well one range of an Accept header fits type, either without its parameters: 3 exactly, 2 by its major type, 1 by
 * "any", 0 not. */
static int range_fits(const char *range, size_t len, const char *type)
{
    size_t major = strcspn(type, "/") + 1;

    if (len == strcspn(type, "; \t") && !strncasecmp(range, type, len))
        return 3;
    if (len == major + 1 && !strncasecmp(range, type, major) && range[major] == '*')
        return 2;
    return len == 3 && !memcmp(range, "*/*", 3);
}

/* The q parameter of one range of an Accept header, 1 without one. */
static double range_quality(const char *item, size_t len)
{
    const char *end = item + len;

    while ((item = memchr(item, ';', (size_t)(end - item)))) {
        item += 1 + strspn(item + 1, " \t");
        if (end - item > 2 && (*item == 'q' || *item == 'Q') && item[1] == '=')
            return strtod(item + 2, NULL);
    }
    return 1;
}

/* The quality that the Accept header gives to type: that of its most specific range. */
static double accept_quality(const char *accept, const char *type)
{
    int    best = 0;
    double quality = 0;

    while (*accept) {
        size_t      item = strcspn(accept, ",");
        const char *start = accept + strspn(accept, " \t");
        int         fit = range_fits(start, strcspn(start, ",; \t"), type);

        if (fit > best) {
            best = fit;
            quality = range_quality(accept, item);
        }
        accept += item + (accept[item] == ',');
    }
    return quality;
}

/* The content type of a form of this result. */
static const char *type_of(const struct rendering *form, const struct record *record)
{
    return *form->content_type ? form->content_type : record->content_type;
}

static const struct rendering *choose_rendering(const struct kind_spec *kind, const struct record *record,
                                                const char *accept, bool is_picture)
{
    const struct rendering *best = NULL;
    double                  best_quality = 0;

    if (is_picture)
        return !accept || !*accept || accept_quality(accept, kind->picture->content_type) > 0 ? kind->picture : NULL;
    if (!accept || !*accept)
        return kind->renderings;
    for (const struct rendering *f = kind->renderings; f->content_type; f++) {
        double quality = accept_quality(accept, type_of(f, record));

        if (quality > best_quality) {
            best = f;
            best_quality = quality;
        }
    }
    return best;
}

/* ---- what is asked for ----------------------------------------------------------- */

struct wanted {
    const struct rendering *form;
    const char             *type;        /* of the form; borrowed from it or from the record */
    const char             *rows, *cols; /* the window; NULL: all */
    int64_t                 side;        /* of a picture; 0: all numbers */
    char                    etag[JOB_ID_BYTES + 32];
};

/* ---- results in the record ------------------------------------------------------ */

static uint64_t data_size(void *ctx, int64_t piece)
{
    (void)piece;
    return ((const struct store_reply *)ctx)->data_len;
}

static bool read_data(void *ctx, int64_t piece, uint64_t offset, void *out, size_t len)
{
    const struct store_reply *reply = ctx;

    (void)piece;
    memcpy(out, (const char *)reply->data + offset, len);
    return true;
}

/* All of a small form; guess: bytes that it may have. */
static enum err render_all(const struct rendering *form, void *stream, size_t guess, struct buf *out, struct fault *why)
{
    int64_t got;

    buf_reserve(out, guess);
    do {
        char *to = buf_reserve(out, 256);

        got = form->read(stream, out->len, to, out->cap - out->len, why);
        out->len += got > 0 ? (size_t)got : 0;
    } while (got > 0);
    return got < 0 ? why->err : ERR_OK;
}

/* Made at once, however it is asked for: it is small. */
static void answer_inline(struct request *r, const struct wanted *w, const struct store_reply *reply)
{
    const char              *verified = reply->record->verified;
    const struct result_face face = {(void *)reply, verified, 1, data_size, read_data, (uint64_t)w->side};
    struct buf               body = {0};
    struct range             range;
    void                    *stream;
    uint64_t                 size;
    struct fault             why;
    enum err                 e = w->form->open(&face, w->rows, w->cols, &stream, &size, &why);

    if (!e) {
        e = render_all(w->form, stream, size == RENDER_SIZE_UNKNOWN ? 4 * reply->data_len : (size_t)size, &body, &why);
        w->form->close(stream);
    }
    if (e) {
        request_fail_why(r, &why);
    } else if (request_range(r, body.len, w->etag, &range)) {
        body.len = (size_t)(range.to - range.from);
        if (range.from)
            memmove(body.data, body.data + range.from, body.len);
        request_answer(r, range.status, w->type, &body);
    }
    buf_free(&body);
}

/* ---- results in blobs -------------------------------------------------------------- */

/* One result on its way to one client. It has copies of what the record says, because the blobs are opened later. */
struct sending {
    struct request *request; /* NULL: it has been refused */
    struct wanted   wanted;
    struct pieces  *pieces;
    void           *stream;
    uint64_t        size;
    uint64_t        from; /* of the form's bytes: where the answer begins */
    char            id[JOB_ID_BYTES];
    char           *type, *verified; /* owned */
    char           *small;           /* owned: all of a result that would fit into a record, or NULL */
    struct fault    broken;          /* why the answer broke off */
    uint64_t        sent;
};

static const struct rendering as_stored = {"", true, render_open_raw, render_read_raw, render_close_raw, NULL};

static int64_t send_more(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct sending *s = ctx;
    struct fault    why;
    int64_t         got = s->wanted.form->read(s->stream, s->from + offset, out, len, &why);

    s->sent = offset;
    if (got < 0 && !pieces_fault(s->pieces, &s->broken))
        s->broken = why;
    return got;
}

static void send_end(void *ctx)
{
    struct sending *s = ctx;

    if (s->broken.err)
        log_event(EVENT_RESULT_BROKE_OFF, LOG_TEXT("job_id", s->id), LOG_INT("sent_bytes", (int64_t)s->sent),
                  LOG_TEXT("reason", s->broken.detail));
    if (s->stream)
        s->wanted.form->close(s->stream);
    pieces_free(s->pieces);
    free(s->type);
    free(s->verified);
    free(s->small);
    free(s);
}

/* A piece is gone, or there and cannot be read: the latter may be better later. */
static void fail_pieces(struct request *r, const struct pieces *pieces, const char *detail)
{
    struct fault why;

    if (pieces_fault(pieces, &why) && why.err != ERR_NO_BLOB)
        request_fail_why(r, &why);
    else
        request_fail(r, ERR_RESULT_GONE, detail);
}

static enum err open_sending(void *ctx, struct fault *why)
{
    struct sending           *s = ctx;
    const struct result_face *face = pieces_face(s->pieces);
    const struct wanted      *w = &s->wanted;
    enum err                  e = ERR_OK;

    if (!s->small)
        e = w->form->open(face, w->rows, w->cols, &s->stream, &s->size, why);
    else if (face->size(face->ctx, 0) != s->size || !face->read(face->ctx, 0, 0, s->small, (size_t)s->size))
        e = fault_set(why, ERR_RESULT_GONE, NO_FILE);
    return !e && pieces_fault(s->pieces, why) ? fault_set(why, ERR_RESULT_GONE, NO_FILE) : e;
}

/* s is taken. */
static void answer_stream(struct sending *s)
{
    const struct wanted *w = &s->wanted;
    struct range         range = {.status = 200};
    int                  fd;

    if (w->form->is_seekable ? !request_range(s->request, s->size, w->etag, &range)
                             : !request_conditions(s->request, w->etag, -1)) {
        send_end(s);
        return;
    }
    fd = w->form == &as_stored ? pieces_detach(s->pieces) : -1;
    if (fd >= 0) {
        answer_blob_file(s->request, &range, w->type, fd);
        send_end(s);
        return;
    }
    s->from = range.from;
    answer_blob_stream(s->request, range.status, w->type, w->form->is_seekable ? (int64_t)(range.to - range.from) : -1,
                       &(struct blob_source){s, send_more, send_end});
}

static void on_overdue(void *ctx, const struct fault *why)
{
    struct sending *s = ctx;

    request_gateway(s->request)->submits--;
    request_fail_why(s->request, why);
    s->request = NULL;
}

static void on_opened(void *ctx, enum err e, const struct fault *why)
{
    struct sending     *s = ctx;
    const struct record record = {.verified = s->verified};

    if (!s->request) {
        send_end(s);
        return;
    }
    request_gateway(s->request)->submits--;
    if (e == ERR_RESULT_GONE) {
        fail_pieces(s->request, s->pieces, why->detail);
    } else if (e) {
        request_fail_why(s->request, why);
    } else if (s->small) {
        answer_inline(s->request, &s->wanted,
                      &(struct store_reply){.record = &record, .data = s->small, .data_len = (size_t)s->size});
    } else {
        answer_stream(s);
        return;
    }
    send_end(s);
}

/* What would fit into a record is answered as if it were there: at once, with its length. pieces is taken. */
static void answer_pieces(struct request *r, const struct wanted *w, struct pieces *pieces, const struct record *record)
{
    struct gateway *gw = request_gateway(r);
    struct sending *s = xcalloc(1, sizeof *s);

    s->request = r;
    s->wanted = *w;
    s->wanted.type = s->type = xstrdup(w->type);
    s->verified = xstrdup(record->verified);
    s->pieces = pieces;
    memcpy(s->id, record->id, sizeof s->id);
    if (w->form != &as_stored && *record->result_blob && record->result_bytes <= gw->settings.inline_max) {
        s->size = (uint64_t)record->result_bytes;
        s->small = xmalloc((size_t)s->size + 1);
    }
    pieces_set_wanted(pieces, s->verified, (uint64_t)w->side);
    gw->submits++;
    blob_try(gw->blobs, open_sending, on_overdue, on_opened, s);
}

/* ---- the call ------------------------------------------------------------------------ */

/* The blobs of a result that is not in the record; NULL when there are none, or no way to them. */
static struct pieces *find_pieces(struct gateway *gw, const struct store_reply *reply)
{
    const struct record *record = reply->record;

    if (!gw->blobs)
        return NULL;
    if (*record->result_blob)
        return pieces_new_single(gw->blobs, &gw->extra_files, record->result_blob);
    if (*record->layout && reply->fence_count)
        return pieces_new_tiles(gw->blobs, &gw->extra_files, record->id, record->layout, reply->fences,
                                reply->fence_count);
    return NULL;
}

struct pieces *result_pieces(struct gateway *gw, const struct store_reply *reply)
{
    return reply->data ? pieces_new_bytes(reply->data, reply->data_len) : find_pieces(gw, reply);
}

/* Answers 406 with the forms that there are. */
static void refuse_accept(struct request *r, const struct kind_spec *kind, const struct record *record, bool is_picture)
{
    struct buf text = {0};
    char      *detail;

    if (is_picture) {
        request_fail(r, ERR_ACCEPT, "a reduced result can be had as application/json");
        return;
    }
    for (const struct rendering *f = kind->renderings; f->content_type; f++)
        buf_printf(&text, "%s%s", text.len ? ", " : "this result can be had as ", type_of(f, record));
    detail = buf_detach(&text);
    request_fail(r, ERR_ACCEPT, detail);
    free(detail);
}

/* Rows and columns of the picture that the call asks for; 0: none. */
static enum err read_side(struct request *r, int64_t *side, struct fault *why)
{
    return query_number(r, "reduce", side, why);
}

/* Its type was said by a program that a client had run: a browser is neither to guess another one, nor to run what
 * the result may contain with the rights of our pages. */
static void guard_type(struct request *r)
{
    request_add_header(r, "X-Content-Type-Options", "nosniff");
    request_add_header(r, "Content-Security-Policy", "sandbox");
}

/* A link cannot set the header: the parameter stands for it. */
static const char *accepted(const struct request *r)
{
    const char *accept = request_query(r, "accept");

    return accept ? accept : request_header(r, "Accept");
}

static const char *why_gone(const struct record *record, struct fault *why)
{
    if (record->evicted && *record->evicted) {
        fault_set(why, ERR_RESULT_GONE,
                  "the record is still there; its result was marked as fetched, and then evicted to make room, "
                  "because %s",
                  record->evicted);
        return why->detail;
    }
    if (!record->removed_ms)
        return "the record is still there, its result has expired or was lost";
    if (record->fetched_ms)
        return "the record is still there; its result was marked as fetched, and then removed by DELETE, beyond "
               "MILLRACE_FETCHED_MAX, or to make room";
    return "the record is still there; its result was removed by DELETE after it was fetched";
}

static void answer_result(struct request *r, const struct store_reply *reply)
{
    const struct record *record = reply->record;
    int                  kind = kind_find(record->kind);
    struct pieces       *pieces = NULL;
    struct wanted        w = {.rows = request_query(r, "rows"), .cols = request_query(r, "cols")};
    struct fault         why;

    if (kind >= 0 && !reply->data)
        pieces = find_pieces(request_gateway(r), reply);
    if (kind < 0 || (!reply->data && !pieces)) {
        request_fail(r, ERR_RESULT_GONE, why_gone(record, &why));
        return;
    }
    if (read_side(r, &w.side, &why) || (w.side && !kinds[kind]->picture)) {
        request_fail(r, ERR_PARAM, "reduce is for products of matrices; this result is none");
        pieces_free(pieces);
        return;
    }
    request_add_header(r, "Vary", "Accept");
    w.form = choose_rendering(kinds[kind], record, accepted(r), w.side > 0);
    if (!w.form) {
        refuse_accept(r, kinds[kind], record, w.side > 0);
        pieces_free(pieces);
        return;
    }
    w.type = type_of(w.form, record);
    if (!*w.form->content_type)
        guard_type(r);
    snprintf(w.etag, sizeof w.etag, "\"%s.%lld.%d\"", record->id, (long long)record->fence,
             w.side ? -1 : (int)(w.form - kinds[kind]->renderings));
    if (!reply->data && !w.rows && !w.cols && *record->result_blob && !strcmp(w.type, record->content_type))
        w.form = &as_stored;
    if (reply->data)
        answer_inline(r, &w, reply);
    else
        answer_pieces(r, &w, pieces, record);
}

/* Who waits for a result has to know whether one may still come. */
static void answer_not_completed(struct request *r, const struct record *record)
{
    const char  *state = job_state_name(record->state);
    struct fault why;

    if (!job_state_is_terminal(record->state)) {
        fault_set(&why, ERR_WRONG_STATE, "the job is %s; there is a result when it is completed", state);
        request_fail_why(r, &why);
        return;
    }
    if (record->state == JOB_FAILED)
        fault_set(&why, ERR_NO_RESULT, "the job failed: %s: %.*s", record->error_code,
                  (int)job_error_cause_len(record->error_detail, strlen(record->error_detail)), record->error_detail);
    else
        fault_set(&why, ERR_NO_RESULT, "the job was %s: it will have no result", state);
    request_fail_with(r, &why, "state", state);
}

/* The result is in the client's bucket, so the answer only says where. */
static void answer_written(struct request *r, const struct record *record)
{
    struct buf body = {0};

    buf_printf(&body, "%s\n", record->written);
    request_answer(r, 200, "application/json", &body);
}

static void answer_reply(struct request *r, const struct store_reply *reply)
{
    if (reply->record->state == JOB_COMPLETED && *reply->record->written)
        answer_written(r, reply->record);
    else if (reply->record->state == JOB_COMPLETED)
        answer_result(r, reply);
    else
        answer_not_completed(r, reply->record);
}

static void ask_result(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx)
{
    read_job(r, id, watch, true, fn, ctx);
}

static const struct longpoll result_poll = {.wants_result = true,
                                            .ask = ask_result,
                                            .is_over = job_has_ended,
                                            .answer = answer_reply,
                                            .answer_gone = answer_no_job};

static void result_end(struct request *r)
{
    const char  *id;
    int64_t      side;
    struct fault why;

    if (query_only(r, &why) || read_side(r, &side, &why))
        request_fail_why(r, &why);
    else if ((id = request_job_id(r)))
        longpoll_start(r, id, &result_poll);
}

const struct handler result_handler = {NULL, NULL, result_end, longpoll_gone};

/* ---- the files that are kept beside a result ---- */

static void answer_files(struct request *r, const struct store_reply *reply)
{
    const struct record *record = reply->record;
    struct gateway      *gw = request_gateway(r);
    struct wanted        w = {.form = &as_stored, .type = "application/x-tar"};

    if (record->state != JOB_COMPLETED) {
        answer_not_completed(r, record);
    } else if (record->removed_ms && !*record->files_blob) {
        request_fail(r, ERR_RESULT_GONE, "the job's result was removed, and any files with it");
    } else if (!*record->files_blob) {
        request_fail(r, ERR_NO_RESULT,
                     "this result has no files beside it: the job wrote none, has `collect`, or lists them in `lost`");
    } else if (!gw->blobs) {
        request_fail(r, ERR_RESULT_GONE, "the files are in a blob, and this gateway has no MILLRACE_BLOB_DIR");
    } else {
        snprintf(w.etag, sizeof w.etag, "\"%s.%lld.files\"", record->id, (long long)record->fence);
        answer_pieces(r, &w, pieces_new_single(gw->blobs, &gw->extra_files, record->files_blob), record);
    }
}

static void ask_record(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx)
{
    read_job(r, id, watch, false, fn, ctx);
}

static void await_end(struct request *r, const struct longpoll *poll)
{
    const char  *id;
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else if ((id = request_job_id(r)))
        longpoll_start(r, id, poll);
}

static void files_end(struct request *r)
{
    static const struct longpoll poll = {
        .ask = ask_record, .is_over = job_has_ended, .answer = answer_files, .answer_gone = answer_no_job};

    await_end(r, &poll);
}

const struct handler files_handler = {NULL, NULL, files_end, longpoll_gone};

/* ---- the exception of a failed call ---- */

static void answer_exception(struct request *r, const struct store_reply *reply)
{
    const struct record *record = reply->record;
    bool                 is_last_error = record->state == JOB_FAILED && starts_with(record->error_code, "command-");
    struct buf           body = {};

    if (is_last_error && *record->exception && base64_read(record->exception, &body))
        request_answer(r, 200, "application/octet-stream", &body);
    else
        request_fail(r, ERR_NO_RESULT, "the job has not failed with an exception; its record has its state and error");
    buf_free(&body);
}

static void exception_end(struct request *r)
{
    static const struct longpoll poll = {
        .ask = ask_record, .is_over = job_has_ended, .answer = answer_exception, .answer_gone = answer_no_job};

    await_end(r, &poll);
}

const struct handler exception_handler = {NULL, NULL, exception_end, longpoll_gone};

/* ---- DELETE: the client has it, it may go ---------------------------------------------- */

static void refuse_discard(struct request *r, const struct record *record)
{
    struct fault why;

    if (record->state != JOB_COMPLETED) {
        answer_not_completed(r, record);
        return;
    }
    fault_set(&why, ERR_WRONG_STATE, "the job is a tile of the job %s; only the result of that can be removed",
              record->parent);
    request_fail_why(r, &why);
}

static void on_discarded(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;

    if (reply->answer == STORE_OK)
        request_answer_empty(r, 204);
    else if (reply->answer == STORE_REFUSED)
        refuse_discard(r, reply->record);
    else
        answer_job_error(r, reply->answer);
}

static void delete_end(struct request *r)
{
    const char  *id = request_job_id(r);
    int64_t      is_fetched;
    struct fault why;

    if (!id)
        return;
    if (query_number(r, "fetched", &is_fetched, &why))
        request_fail_why(r, &why);
    else if (is_fetched)
        store_mark_fetched(store_held(request_gateway(r)->store), id, on_discarded, r);
    else
        store_discard(store_held(request_gateway(r)->store), id, on_discarded, r);
}

const struct handler result_delete_handler = {NULL, NULL, delete_end, NULL};

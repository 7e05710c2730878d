/* SPDX-License-Identifier: Apache-2.0 */
/* results.c - GET /groups/ID/results: what the jobs of a group gave, one after the other in the order in which they
 * ended or were submitted, as lines of JSON or as a tar.
 *
 *   ends of the group, PAGE at a time -> record and result of each -> entries -> client
 *
 * Held are the entries of a page: their small results, and of large ones the way to their blobs. The next page is asked
 * for when these were sent.
 *
 * What is missing is named: a job whose record has expired has a line, and so has a group that has lost jobs. In a tar
 * such a line is a file ID.missing.
 */
#include "api/groups/results.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/admit.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/results/pieces.h"
#include "api/results/result.h"
#include "common/base64.h"
#include "common/clock.h"
#include "common/ticker.h"
#include "kinds/kind.h"

#define PAGE 32
#define ENDS_MAX 1000000        /* as in set.lua */
#define AGAIN_MS 250            /* between two looks whether more jobs have ended */
#define BASE64_BYTES (48 << 10) /* read for a piece of text; a multiple of 3 */
#define TAR_BYTES 512           /* of a block */

#define EXPIRED                                                                                                        \
    "the record and the result of this job are no longer kept: they were deleted, or are older than "                  \
    "MILLRACE_RETENTION_SECONDS. Submit it again; follow=1 gives each result as soon as it is there"
#define INCOMPLETE                                                                                                     \
    "this group may have had more jobs, of which nothing is known any more: Redis lost its data, or they expired "     \
    "long ago. Compare the ids with those that you submitted, and submit the others again"
#define UNREADABLE                                                                                                     \
    "the job has completed, but its result is lost or this gateway cannot read it. Try again, or submit it again"

/* What comes of one end. */
struct part {
    struct results         *results;
    char                    id[JOB_ID_BYTES];
    struct buf              head;   /* of a line: up to the result, or all of it */
    struct pieces          *pieces; /* owned; NULL: there is no result */
    const struct rendering *form;
    char                    type[RESULT_TYPE_BYTES]; /* of the form */
    int64_t                 finished_ms;
    const char             *detail; /* why it has no result, if it turns out so; NULL: the client knows why */
};

struct results {
    struct request *request; /* NULL: the client has gone */
    struct gateway *gw;
    char            id[JOB_ID_BYTES];
    struct ticker ticker;
    int             holders; /* the request, its answer, and what was asked of the store; the timer is closed last */
    bool            is_tar, is_following;
    bool            is_ordered; /* by their submits; then cursor stands for after */
    char            cursor[STORE_CURSOR_BYTES];
    int64_t         after; /* the end up to which all was asked for */
    struct part     page[PAGE];
    int             count, asked, at; /* of the page: entries, those without an answer, the one that is sent */
    bool            has_repeats;      /* some job has more than one end */
    bool            is_continued;     /* it began after a job */
    int64_t         ended, lines;     /* jobs that had ended when it began; results that were asked for */
    bool            is_last;          /* there are no more ends */
    bool            is_checked;       /* and the store was asked whether that is all */
    bool            is_over;          /* and all was made */
    bool            is_broken;
    void           *told;   /* id and last end of jobs that may have several ends: a tree of search.h */
    void           *stream; /* of the entry that is sent; NULL: it has not begun */
    uint64_t        read, size;
    struct buf      out;
    size_t          sent;
};

/* ---- life ----------------------------------------------------------------------------- */

static void free_page(struct results *s)
{
    for (int i = 0; i < s->count; i++) {
        buf_free(&s->page[i].head);
        pieces_free(s->page[i].pieces);
    }
    memset(s->page, 0, sizeof s->page);
    s->count = s->at = 0;
}

static void let_go(struct results *s)
{
    if (--s->holders)
        return;
    if (s->stream)
        s->page[s->at].form->close(s->stream);
    free_page(s);
    tdestroy(s->told, free);
    buf_free(&s->out);
    ticker_close(&s->ticker);
}

/* ---- asking ---------------------------------------------------------------------------- */

static void wake(struct results *s)
{
    if (s->request)
        request_go_on(s->request);
}

/* The form of a result in a tar: one whose size is known before it is made, and bytes rather than text. */
static const struct rendering *choose_form(const struct kind_spec *kind, bool is_tar)
{
    const struct rendering *form = kind->renderings;

    for (const struct rendering *f = form; is_tar && f->content_type; f++)
        if (f->is_seekable && strcmp(f->content_type, "application/json") != 0)
            return f;
    return form;
}

static void put_head(struct part *e, const struct record *record)
{
    const char *label = record->options[JOB_OPTION_label];

    buf_printf(&e->head, "{\"id\":\"%s\",\"kind\":\"%s\",\"state\":\"%s\"", record->id, record->kind,
               job_state_name(record->state));
    if (label) {
        buf_text(&e->head, ",\"label\":");
        buf_json(&e->head, label);
    }
    if (record->state == JOB_FAILED) {
        buf_printf(&e->head, ",\"error\":{\"code\":\"%s\",\"detail\":", record->error_code);
        buf_json(&e->head, record->error_detail);
        buf_text(&e->head, "}");
    }
}

static int compare(const void *a, const void *b) { return strcmp(a, b); }

/* Remembers this end of a job. Returns whether it was known. */
static bool is_repeat(struct results *s, const char *id, int64_t finished_ms)
{
    struct buf end = {0};
    char      *text;
    void     **found;

    buf_printf(&end, "%s %lld", id, (long long)finished_ms);
    text = buf_detach(&end);
    found = tsearch(text, &s->told, compare);
    if (*found == text)
        return false;
    free(text);
    return true;
}

/* A job that ran again has more than one end, and each would give its latest result: that is sent once. */
static bool was_told(struct results *s, const struct record *record)
{
    if (s->is_ordered || (record->attempt < 2 && record->queued_ms == record->created_ms))
        return false;
    return is_repeat(s, record->id, record->finished_ms);
}

static void put_missing(struct part *e, const char *state, const char *detail)
{
    buf_printf(&e->head, "{\"id\":\"%s\",\"state\":\"%s\"", e->id, state);
    e->detail = detail;
    e->finished_ms = wall_ms();
}

static void put_ended(struct part *e, const struct store_reply *reply)
{
    const struct record *record = reply->record;
    int                  kind = kind_find(record->kind);

    put_head(e, record);
    e->finished_ms = record->finished_ms;
    if (record->state != JOB_COMPLETED)
        return;
    e->detail = record->removed_ms ? NULL : UNREADABLE;
    if (kind < 0) /* of a newer version */
        return;
    e->pieces = result_pieces(e->results->gw, reply);
    e->form = choose_form(kinds[kind], e->results->is_tar);
    snprintf(e->type, sizeof e->type, "%s", *e->form->content_type ? e->form->content_type : record->content_type);
}

static void on_result(void *ctx, const struct store_reply *reply)
{
    struct part    *e = ctx;
    struct results *s = e->results;

    if (reply->answer == STORE_GONE) {
        if (s->is_ordered || !s->has_repeats || !is_repeat(s, e->id, 0))
            put_missing(e, "expired", EXPIRED);
    } else if (reply->answer != STORE_OK) {
        s->is_broken = true;
    } else if (job_state_is_terminal(reply->record->state) && !was_told(s, reply->record)) { /* else it ends again */
        put_ended(e, reply);
    }
    if (!--s->asked)
        wake(s);
    let_go(s);
}

static void ask_page(struct results *s);

static void on_time(void *ctx)
{
    struct results *s = ctx;

    ask_page(s);
    let_go(s);
}

static void ask_result(struct results *s, const char *id)
{
    struct part *e = &s->page[s->count++];

    *e = (struct part){.results = s};
    snprintf(e->id, sizeof e->id, "%s", id);
    s->lines++;
    s->asked++;
    s->holders++;
    store_result(s->gw->store, e->id, false, on_result, e);
}

/* The store has said which jobs come next. must_wait: none for now. */
static void end_page(struct results *s, const struct store_reply *reply, bool must_wait)
{
    s->asked--;
    if (reply->answer != STORE_OK || (must_wait && s->gw->is_stopping) ||
        (s->request && request_has_lost_key(s->request))) {
        s->is_broken = true;
    } else if (must_wait && s->request) {
        s->asked = 1;
        s->holders++;
        ticker_after(&s->ticker, AGAIN_MS, on_time);
    }
    if (!s->asked)
        wake(s);
    let_go(s);
}

static void on_ends(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    s->is_last =
        reply->answer == STORE_OK && !reply->record_count && (!s->is_following || reply->group->state == GROUP_ENDED);
    if (reply->record_count)
        s->after = reply->position;
    for (size_t i = 0; i < reply->record_count; i++)
        ask_result(s, reply->records[i].id);
    end_page(s, reply, !reply->record_count && !s->is_last);
}

static void on_ordered(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    if (reply->item_count) {
        s->is_last = !strcmp(reply->items->id, "over");
        snprintf(s->cursor, sizeof s->cursor, "%s", (const char *)reply->items->data);
    }
    for (size_t i = 1; i < reply->item_count; i++)
        ask_result(s, reply->items[i].id);
    end_page(s, reply, reply->item_count == 1 && !strcmp(reply->items->id, "wait"));
}

static void ask_page(struct results *s)
{
    s->asked = 1;
    s->holders++;
    if (s->is_ordered)
        store_group_order(s->gw->store, s->id, s->cursor, PAGE, s->is_following, on_ordered, s);
    else
        store_group_ends(s->gw->store, s->id, s->after, PAGE, false, on_ends, s);
}

static int64_t count_ended(const struct store_group *group)
{
    return group->jobs[JOB_COMPLETED] + group->jobs[JOB_FAILED] + group->jobs[JOB_CANCELLED];
}

/* A group remembers only so many ends (set.lua); the order of the submits has all jobs that have an end or a record. */
static bool has_lost_ends(const struct store_group *group)
{
    return group->ends >= ENDS_MAX || group->ends < count_ended(group);
}

static bool has_left_out(const struct results *s, const struct store_group *group)
{
    return group->is_incomplete ||
           (has_lost_ends(group) && !s->is_continued && s->lines < (s->is_following ? count_ended(group) : s->ended));
}

static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    if (reply->answer == STORE_OK && has_left_out(s, reply->group)) {
        memcpy(s->page->id, s->id, JOB_ID_BYTES);
        put_missing(&s->page[s->count++], "incomplete", INCOMPLETE);
    }
    end_page(s, reply, false);
}

/* After the last job: the group may have been lost while the answer was sent. */
static void ask_whether_whole(struct results *s)
{
    s->is_checked = true;
    s->asked = 1;
    s->holders++;
    store_group_get(s->gw->store, s->id, false, on_checked, s);
}

/* ---- entries ------------------------------------------------------------------------------ */

static void put_octal(char *field, size_t room, uint64_t value)
{
    for (size_t i = room - 1; i-- > 0; value /= 8)
        field[i] = (char)('0' + value % 8);
}

/* The header of POSIX ustar. A size that its digits cannot say is written in binary, as GNU tar and others do. */
static void put_tar_head(struct buf *out, const char *name, uint64_t size, int64_t time_s)
{
    char    *head = buf_reserve(out, TAR_BYTES);
    unsigned sum = 0;

    memset(head, 0, TAR_BYTES);
    snprintf(head, 100, "%s", name);
    put_octal(head + 100, 8, 0644);
    put_octal(head + 108, 8, 0);
    put_octal(head + 116, 8, 0);
    if (size >> 33) {
        head[124] = (char)0x80;
        for (int i = 0; i < 8; i++)
            head[135 - i] = (char)(size >> 8 * i);
    } else {
        put_octal(head + 124, 12, size);
    }
    put_octal(head + 136, 12, (uint64_t)time_s);
    head[156] = '0';
    strcpy(head + 257, "ustar"); /* and version 00 */
    head[263] = head[264] = '0';
    memset(head + 148, ' ', 8);
    for (int i = 0; i < TAR_BYTES; i++)
        sum += (unsigned char)head[i];
    put_octal(head + 148, 7, sum);
    out->len += TAR_BYTES;
}

static void put_zeros(struct buf *out, size_t len)
{
    memset(buf_reserve(out, len), 0, len);
    out->len += len;
}

static bool is_json(const struct part *e) { return !strcmp(e->type, "application/json"); }

/* The line of an entry without a result. */
static void put_bare_line(struct buf *out, const struct part *e)
{
    buf_append(out, e->head.data, e->head.len);
    if (e->detail)
        buf_printf(out, ",\"detail\":\"%s\"", e->detail);
    buf_text(out, "}\n");
}

static void put_missing_file(struct buf *out, const struct part *e)
{
    struct buf line = {0};
    char       name[JOB_ID_BYTES + sizeof ".missing"];

    snprintf(name, sizeof name, "%s.missing", e->id);
    put_bare_line(&line, e);
    put_tar_head(out, name, line.len, e->finished_ms / 1000);
    buf_append(out, line.data, line.len);
    put_zeros(out, -line.len % TAR_BYTES);
    buf_free(&line);
}

static void begin_entry(struct results *s, struct part *e)
{
    struct fault why;

    s->read = 0;
    if (e->pieces && e->form->open(pieces_face(e->pieces), NULL, NULL, &s->stream, &s->size, &why))
        s->stream = NULL;
    if (s->stream && s->is_tar) {
        put_tar_head(&s->out, e->id, s->size, e->finished_ms / 1000);
    } else if (s->stream) {
        buf_append(&s->out, e->head.data, e->head.len);
        buf_text(&s->out, is_json(e) ? ",\"result\":" : ",\"base64\":\"");
    } else if (s->is_tar && e->detail) {
        put_missing_file(&s->out, e);
    } else if (!s->is_tar && e->head.len) {
        put_bare_line(&s->out, e);
    }
}

static void end_entry(struct results *s, struct part *e)
{
    if (s->stream) {
        e->form->close(s->stream);
        s->stream = NULL;
        if (s->is_tar)
            put_zeros(&s->out, (size_t)(-s->read % TAR_BYTES));
        else
            buf_text(&s->out, is_json(e) ? "}\n" : "\"}\n");
    }
    s->at++;
}

/* The next bytes of the entry's result; 0: that was all, -1: it broke off. */
static int64_t read_on(struct results *s, const struct part *e)
{
    char         bytes[BASE64_BYTES];
    size_t       len = 0;
    int64_t      got = 1;
    struct fault why;

    while (len < sizeof bytes && got > 0) { /* base64 is made of whole groups of three */
        got = e->form->read(s->stream, s->read, bytes + len, sizeof bytes - len, &why);
        len += got > 0 ? (size_t)got : 0;
        s->read += got > 0 ? (uint64_t)got : 0;
    }
    if (got < 0)
        return -1;
    if (!s->is_tar && !is_json(e)) {
        base64_put(&s->out, bytes, len);
        return (int64_t)len;
    }
    for (char *end = bytes; !s->is_tar && (end = memchr(end, '\n', len - (size_t)(end - bytes)));)
        *end = ' '; /* a line end between its tokens */
    buf_append(&s->out, bytes, len);
    return (int64_t)len;
}

/* ---- the answer ------------------------------------------------------------------------------- */

static void end_answer(struct results *s)
{
    if (s->is_tar && !s->is_over)
        put_zeros(&s->out, (size_t)2 * TAR_BYTES);
    s->is_over = true;
}

/* Fills out; false: there is nothing for now, or no more. */
static bool go_on(struct results *s)
{
    struct part *e = &s->page[s->at];
    int64_t      got;

    if (s->asked || s->is_broken)
        return false;
    if (s->at == s->count) {
        free_page(s);
        if (!s->is_last)
            ask_page(s);
        else if (!s->is_checked)
            ask_whether_whole(s);
        else
            end_answer(s);
        return false;
    }
    if (!s->stream) {
        begin_entry(s, e);
        if (!s->stream)
            end_entry(s, e);
        return true;
    }
    got = read_on(s, e);
    s->is_broken = got < 0 || (s->is_tar && !got && s->read != s->size);
    if (!got)
        end_entry(s, e);
    return !s->is_broken;
}

static int64_t read_out(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct results *s = ctx;

    (void)offset;
    if (s->sent == s->out.len) {
        s->sent = s->out.len = 0;
        while (s->out.len < len && go_on(s))
            ;
    }
    if (!s->out.len)
        return s->is_broken ? -1 : s->is_over ? 0 : HTTP_SOURCE_IDLE;
    len = len < s->out.len - s->sent ? len : s->out.len - s->sent;
    memcpy(out, s->out.data + s->sent, len);
    s->sent += len;
    return (int64_t)len;
}

static void close_out(void *ctx) { let_go(ctx); }

/* ---- the call ------------------------------------------------------------------------------------ */

static void on_group(void *ctx, const struct store_reply *reply)
{
    struct request    *r = ctx;
    struct results    *s = request_state(r);
    struct http_source source = {s, read_out, close_out};

    if (reply->answer == STORE_GONE) {
        answer_no_group(r, s->id);
    } else if (reply->answer == STORE_REFUSED) {
        request_fail(r, ERR_NOT_FOUND, "after names no job of this group, or one that has expired long ago");
    } else if (reply->answer != STORE_OK) {
        answer_store_trouble(r, reply->answer);
    } else if (reply->item_count && !strcmp(reply->items->data, s->cursor)) { /* it has not found that job yet */
        store_group_order(s->gw->store, s->id, s->cursor, 0, false, on_group, r);
    } else {
        if (!s->is_continued) {
            s->ended = count_ended(reply->group);
            s->has_repeats = reply->group->ends > s->ended;
            s->is_ordered = s->is_ordered || has_lost_ends(reply->group);
        }
        s->holders++;
        request_answer_stream(r, 200, s->is_tar ? "application/x-tar" : "application/x-ndjson", -1, &source);
    }
}

static void results_start(struct request *r)
{
    struct results *s = xcalloc(1, sizeof *s);

    s->request = r;
    s->gw = request_gateway(r);
    s->holders = 1;
    ticker_init(&s->ticker, s->gw->loop, s);
    request_set_state(r, s);
}

static enum err read_order(struct request *r, struct results *s, struct fault *why)
{
    const char *order = request_query(r, "order"), *after = request_query(r, "after");

    s->is_ordered = order && !strcmp(order, "submitted");
    if (order && !s->is_ordered && strcmp(order, "ended") != 0)
        return fault_set(why, ERR_PARAM, "order is '%.40s'; it can be ended or submitted", order);
    if (after && !(s->is_ordered && query_id(after, s->cursor)))
        return fault_set(why, ERR_PARAM, "after takes the id of a job, and needs order=submitted");
    return ERR_OK;
}

static void results_end(struct request *r)
{
    struct results *s = request_state(r);
    const char     *accept = request_header(r, "Accept");
    int64_t         follow;
    struct fault    why;
    enum err        e = query_only(r, &why);

    if (!e && !query_id(request_segment(r), s->id))
        e = fault_set(&why, ERR_NOT_FOUND, "the path names no group: an id is a UUID");
    if (!e)
        e = query_number(r, "follow", &follow, &why);
    if (!e)
        e = read_order(r, s, &why);
    if (e) {
        request_fail_why(r, &why);
        return;
    }
    s->is_following = follow;
    s->is_tar = accept && strstr(accept, "application/x-tar");
    s->is_continued = *s->cursor;
    if (s->is_continued)
        store_group_order(s->gw->store, s->id, s->cursor, 0, false, on_group, r);
    else
        store_group_get(s->gw->store, s->id, false, on_group, r);
}

static void results_gone(struct request *r)
{
    struct results *s = request_state(r);

    s->request = NULL;
    if (ticker_is_scheduled(&s->ticker)) {
        ticker_cancel(&s->ticker);
        let_go(s);
    }
    let_go(s);
}

const struct handler group_results_handler = {results_start, NULL, results_end, results_gone};

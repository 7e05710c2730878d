/* SPDX-License-Identifier: Apache-2.0 */
/* results.c - streams the results of a group's jobs as JSON lines or a tar, in the order of their ends or submits.
 *
 *   ids of ended jobs, PAGE at a time -> record and result of each -> entries -> client
 *
 * Only one page of entries is in memory, with their small results; blobs are read while they are sent. An expired job
 * gets a line, and so does a group that has lost jobs. In a tar such a line is the file ID.missing. */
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

#define PAGE 32
#define ENDS_MAX 1000000        /* as in common/store/lua/lib/groups.lua */
#define POLL_MS 250             /* with follow=1 */
#define BASE64_BYTES (48 << 10) /* per read; a multiple of 3 */
#define TAR_BYTES 512           /* of a block */

#define EXPIRED                                                                                                        \
    "the record and the result of this job are no longer kept: they were deleted, or are older than "                  \
    "MILLRACE_RETENTION_SECONDS. Submit it again; follow=1 gives each result as soon as it is there"
#define INCOMPLETE                                                                                                     \
    "this group may have had more jobs: Redis lost its data, or they expired long ago. "                               \
    "Compare the ids with those that you submitted, and submit the others again"
#define UNREADABLE                                                                                                     \
    "the job has completed, but its result is lost or this gateway cannot read it. Try again, or submit it again"

/* One line, or one file of the tar. */
struct page_entry {
    struct results         *results;
    char                    id[JOB_ID_BYTES];
    struct buf              head;   /* the JSON line up to the result */
    struct pieces          *pieces; /* owned; NULL: there is no result */
    const struct rendering *form;
    char                    type[RESULT_TYPE_BYTES]; /* of the form */
    int64_t                 finished_ms;
    const char             *detail; /* reported if there is no result; NULL if the client knows why */
};

struct results {
    struct request   *request; /* NULL: the client has gone */
    struct gateway   *gw;
    char              id[JOB_ID_BYTES];
    struct ticker     ticker;
    int               refs; /* the request, its response, store calls and the poll timer */
    bool              is_tar, is_following;
    bool              is_ordered; /* by submit time; then cursor is used, not after */
    char              cursor[STORE_CURSOR_BYTES];
    int64_t           after; /* position of the last end that was read */
    struct page_entry page[PAGE];
    int               count, pending, current; /* entries; store calls or timer; the entry being sent */
    bool              has_repeats;             /* some job has more than one end */
    bool              is_continued;            /* the request has after=ID */
    int64_t           ended, lines;            /* jobs that had ended at the start; results requested */
    bool              is_last;                 /* no page follows */
    bool              is_checked;              /* the store was asked whether jobs are missing */
    bool              is_finished;             /* the whole response was produced */
    bool              is_broken;
    void             *seen;   /* tsearch tree: "ID END_TIME" of jobs that may have several ends */
    void             *stream; /* of the current entry; NULL before it begins */
    uint64_t          read, size;
    struct buf        out;
    size_t            sent;
};

static void free_page(struct results *s)
{
    for (int i = 0; i < s->count; i++) {
        buf_free(&s->page[i].head);
        pieces_free(s->page[i].pieces);
    }
    memset(s->page, 0, sizeof s->page);
    s->count = s->current = 0;
}

static void unref(struct results *s)
{
    if (--s->refs)
        return;
    if (s->stream)
        s->page[s->current].form->close(s->stream);
    free_page(s);
    tdestroy(s->seen, free);
    buf_free(&s->out);
    ticker_close(&s->ticker);
}

/* ---- reading from the store --------------------------------------------------------------------------- */

/* Brackets a store call or the poll timer. The response continues when none is pending. */
static void wait_begin(struct results *s)
{
    s->pending++;
    s->refs++;
}

static void wait_end(struct results *s)
{
    if (!--s->pending && s->request)
        request_go_on(s->request);
    unref(s);
}

/* For a tar, prefers a form that is not JSON and whose size is known in advance. */
static const struct rendering *choose_form(const struct kind_spec *kind, bool is_tar)
{
    const struct rendering *form = kind->renderings;

    for (const struct rendering *f = form; is_tar && f->content_type; f++)
        if (f->is_seekable && strcmp(f->content_type, "application/json") != 0)
            return f;
    return form;
}

static void put_head(struct page_entry *e, const struct record *record)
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

/* Remembers this end of a job. Returns whether it was seen before. */
static bool is_repeat(struct results *s, const char *id, int64_t finished_ms)
{
    struct buf end = {0};
    char      *text;
    void     **found;

    buf_printf(&end, "%s %lld", id, (long long)finished_ms);
    text = buf_detach(&end);
    found = tsearch(text, &s->seen, compare);
    if (*found == text)
        return false;
    free(text);
    return true;
}

/* A job that ran again has several ends, which all lead to its latest result. That result is sent once. */
static bool was_sent(struct results *s, const struct record *record)
{
    if (s->is_ordered || (record->attempt < 2 && record->queued_ms == record->created_ms))
        return false;
    return is_repeat(s, record->id, record->finished_ms);
}

static void put_missing(struct page_entry *e, const char *state, const char *detail)
{
    buf_printf(&e->head, "{\"id\":\"%s\",\"state\":\"%s\"", e->id, state);
    e->detail = detail;
    e->finished_ms = wall_ms();
}

static void put_ended(struct page_entry *e, const struct store_reply *reply)
{
    const struct record *record = reply->record;
    int                  kind = kind_find(record->kind);

    put_head(e, record);
    e->finished_ms = record->finished_ms;
    if (record->state != JOB_COMPLETED)
        return;
    e->detail = record->removed_ms ? NULL : UNREADABLE;
    if (kind < 0) /* a kind of a newer version */
        return;
    e->pieces = result_pieces(e->results->gw, reply);
    e->form = choose_form(kinds[kind], e->results->is_tar);
    snprintf(e->type, sizeof e->type, "%s", *e->form->content_type ? e->form->content_type : record->content_type);
}

static void on_result(void *ctx, const struct store_reply *reply)
{
    struct page_entry *e = ctx;
    struct results    *s = e->results;

    if (reply->answer == STORE_GONE) {
        if (s->is_ordered || !s->has_repeats || !is_repeat(s, e->id, 0))
            put_missing(e, "expired", EXPIRED);
    } else if (reply->answer != STORE_OK) {
        s->is_broken = true;
    } else if (job_state_is_terminal(reply->record->state) && !was_sent(s, reply->record)) { /* a retry ends later */
        put_ended(e, reply);
    }
    wait_end(s);
}

static void request_page(struct results *s);

static void on_poll(void *ctx)
{
    request_page(ctx);
    wait_end(ctx);
}

static void request_result(struct results *s, const char *id)
{
    struct page_entry *e = &s->page[s->count++];

    *e = (struct page_entry){.results = s};
    snprintf(e->id, sizeof e->id, "%s", id);
    s->lines++;
    wait_begin(s);
    store_result(s->gw->store, e->id, false, on_result, e);
}

/* must_wait: no further job has ended yet. */
static void end_page(struct results *s, const struct store_reply *reply, bool must_wait)
{
    if (reply->answer != STORE_OK || (must_wait && s->gw->is_stopping) ||
        (s->request && request_has_lost_key(s->request))) {
        s->is_broken = true;
    } else if (must_wait && s->request) {
        wait_begin(s);
        ticker_after(&s->ticker, POLL_MS, on_poll);
    }
    wait_end(s);
}

static void on_ends(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    s->is_last =
        reply->answer == STORE_OK && !reply->record_count && (!s->is_following || reply->group->state == GROUP_ENDED);
    if (reply->record_count)
        s->after = reply->position;
    for (size_t i = 0; i < reply->record_count; i++)
        request_result(s, reply->records[i].id);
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
        request_result(s, reply->items[i].id);
    end_page(s, reply, reply->item_count == 1 && !strcmp(reply->items->id, "wait"));
}

static void request_page(struct results *s)
{
    wait_begin(s);
    if (s->is_ordered)
        store_group_order(s->gw->store, s->id, s->cursor, PAGE, s->is_following, on_ordered, s);
    else
        store_group_ends(s->gw->store, s->id, s->after, PAGE, false, on_ends, s);
}

static int64_t count_ended(const struct store_group *group)
{
    return group->jobs[JOB_COMPLETED] + group->jobs[JOB_FAILED] + group->jobs[JOB_CANCELLED];
}

/* A group keeps at most ENDS_MAX ends. The order by submit time has every job that still has an end or a record. */
static bool has_lost_ends(const struct store_group *group)
{
    return group->ends >= ENDS_MAX || group->ends < count_ended(group);
}

static bool has_missing_jobs(const struct results *s, const struct store_group *group)
{
    return group->is_incomplete ||
           (has_lost_ends(group) && !s->is_continued && s->lines < (s->is_following ? count_ended(group) : s->ended));
}

static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    if (reply->answer == STORE_OK && has_missing_jobs(s, reply->group)) {
        memcpy(s->page->id, s->id, JOB_ID_BYTES);
        put_missing(&s->page[s->count++], "incomplete", INCOMPLETE);
    }
    end_page(s, reply, false);
}

/* After the last job: Redis may have lost the group while the response was sent. */
static void check_for_missing_jobs(struct results *s)
{
    s->is_checked = true;
    wait_begin(s);
    store_group_get(s->gw->store, s->id, false, on_checked, s);
}

/* ---- entries ------------------------------------------------------------------------------ */

static void put_octal(char *field, size_t size, uint64_t value)
{
    for (size_t i = size - 1; i-- > 0; value /= 8)
        field[i] = (char)('0' + value % 8);
}

/* Writes a POSIX ustar header. A size of 8 GiB or more is written in binary, as GNU tar does. */
static void put_tar_header(struct buf *out, const char *name, uint64_t size, int64_t time_s)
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

static bool is_json(const struct page_entry *e) { return !strcmp(e->type, "application/json"); }

/* Writes the line of an entry that has no result. */
static void put_bare_line(struct buf *out, const struct page_entry *e)
{
    buf_append(out, e->head.data, e->head.len);
    if (e->detail)
        buf_printf(out, ",\"detail\":\"%s\"", e->detail);
    buf_text(out, "}\n");
}

static void put_missing_file(struct buf *out, const struct page_entry *e)
{
    struct buf line = {0};
    char       name[JOB_ID_BYTES + sizeof ".missing"];

    snprintf(name, sizeof name, "%s.missing", e->id);
    put_bare_line(&line, e);
    put_tar_header(out, name, line.len, e->finished_ms / 1000);
    buf_append(out, line.data, line.len);
    put_zeros(out, -line.len % TAR_BYTES);
    buf_free(&line);
}

static void begin_entry(struct results *s, struct page_entry *e)
{
    struct fault why;

    s->read = 0;
    if (e->pieces && e->form->open(pieces_face(e->pieces), NULL, NULL, &s->stream, &s->size, &why))
        s->stream = NULL;
    if (s->stream && s->is_tar) {
        put_tar_header(&s->out, e->id, s->size, e->finished_ms / 1000);
    } else if (s->stream) {
        buf_append(&s->out, e->head.data, e->head.len);
        buf_text(&s->out, is_json(e) ? ",\"result\":" : ",\"base64\":\"");
    } else if (s->is_tar && e->detail) {
        put_missing_file(&s->out, e);
    } else if (!s->is_tar && e->head.len) {
        put_bare_line(&s->out, e);
    }
}

static void end_entry(struct results *s, struct page_entry *e)
{
    if (s->stream) {
        e->form->close(s->stream);
        s->stream = NULL;
        if (s->is_tar)
            put_zeros(&s->out, (size_t)(-s->read % TAR_BYTES));
        else
            buf_text(&s->out, is_json(e) ? "}\n" : "\"}\n");
    }
    s->current++;
}

/* Appends the next bytes of the entry's result. Returns their count, 0 at the end, or -1 on an error. */
static int64_t read_result(struct results *s, const struct page_entry *e)
{
    char         bytes[BASE64_BYTES];
    size_t       len = 0;
    int64_t      got = 1;
    struct fault why;

    while (len < sizeof bytes && got > 0) { /* base64 needs multiples of 3 bytes */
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
        *end = ' '; /* whitespace between JSON tokens */
    buf_append(&s->out, bytes, len);
    return (int64_t)len;
}

/* ---- the response ------------------------------------------------------------------------------ */

static void end_answer(struct results *s)
{
    if (s->is_tar && !s->is_finished)
        put_zeros(&s->out, (size_t)2 * TAR_BYTES);
    s->is_finished = true;
}

/* Appends to s->out. Returns false if the response must wait, or has ended. */
static bool produce(struct results *s)
{
    struct page_entry *e = &s->page[s->current];
    int64_t            got;

    if (s->pending || s->is_broken)
        return false;
    if (s->current == s->count) {
        free_page(s);
        if (!s->is_last)
            request_page(s);
        else if (!s->is_checked)
            check_for_missing_jobs(s);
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
    got = read_result(s, e);
    s->is_broken = got < 0 || (s->is_tar && !got && s->read != s->size);
    if (!got)
        end_entry(s, e);
    return !s->is_broken;
}

static int64_t source_read(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct results *s = ctx;

    (void)offset;
    if (s->sent == s->out.len) {
        s->sent = s->out.len = 0;
        while (s->out.len < len && produce(s))
            ;
    }
    if (!s->out.len)
        return s->is_broken ? -1 : s->is_finished ? 0 : HTTP_SOURCE_IDLE;
    len = len < s->out.len - s->sent ? len : s->out.len - s->sent;
    memcpy(out, s->out.data + s->sent, len);
    s->sent += len;
    return (int64_t)len;
}

static void source_close(void *ctx) { unref(ctx); }

/* ---- the handler --------------------------------------------------------------------------------- */

static void on_group(void *ctx, const struct store_reply *reply)
{
    struct request    *r = ctx;
    struct results    *s = request_state(r);
    struct http_source source = {s, source_read, source_close};

    if (reply->answer == STORE_GONE) {
        answer_no_group(r, s->id);
    } else if (reply->answer == STORE_REFUSED) {
        request_fail(r, ERR_NOT_FOUND, "after names no job of this group, or one that has expired long ago");
    } else if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
    } else if (reply->item_count && !strcmp(reply->items->data, s->cursor)) { /* still searching for that job */
        store_group_order(s->gw->store, s->id, s->cursor, 0, false, on_group, r);
    } else {
        if (!s->is_continued) {
            s->ended = count_ended(reply->group);
            s->has_repeats = reply->group->ends > s->ended;
            s->is_ordered = s->is_ordered || has_lost_ends(reply->group);
        }
        s->refs++;
        request_answer_stream(r, 200, s->is_tar ? "application/x-tar" : "application/x-ndjson", -1, &source);
    }
}

static void results_start(struct request *r)
{
    struct results *s = xcalloc(1, sizeof *s);

    s->request = r;
    s->gw = request_gateway(r);
    s->refs = 1;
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
    if (e || query_number(r, "follow", &follow, &why) || read_order(r, s, &why)) {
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
        unref(s);
    }
    unref(s);
}

const struct handler group_results_handler = {results_start, NULL, results_end, results_gone};

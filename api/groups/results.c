/* SPDX-License-Identifier: Apache-2.0 */
/* results.c - streams the results of a group's jobs as JSON lines or a tar, in the order of their ends or submits.
 *
 *   records and results of ended jobs, PAGE at a time -> entries -> client
 *
 * With follow=1, the store call that returns the last end so far also asks for a notice of the next one. The notice
 * comes on another connection and may overtake the reply, so the stream listens before it asks. A notice may bring the
 * end with its result; the stream takes it if it directly follows the last one, and otherwise asks the store.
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
#include "api/reply/job_error.h"
#include "api/reply/longpoll.h"
#include "api/results/pieces.h"
#include "api/results/result.h"
#include "common/base64.h"
#include "common/blob/reading.h"
#include "common/clock.h"
#include "common/job/collected.h"
#include "common/str.h"
#include "common/sys/tar.h"
#include "common/ticker.h"

#define PAGE 32
#define ENDS_MAX 1000000        /* as in common/store/lua/lib/endings.lua */
#define FALLBACK_MS 2000        /* between store calls with follow=1, in case a notice is lost */
#define ORDERED_POLL_MS 250     /* most ends are not the next in submit order, so that order takes no notices */
#define SILENCE_MS 10000        /* before an empty line */
#define BASE64_BYTES (48 << 10) /* per read; a multiple of 3 */

#define EXPIRED                                                                                                        \
    "the record and the result of this job are no longer kept: they were deleted, or are older than "                  \
    "MILLRACE_RETENTION_SECONDS. Submit it again; follow=1 gives each result as soon as it is there"
#define INCOMPLETE                                                                                                     \
    "this group may have had more jobs: Redis lost its data, or they expired long ago. "                               \
    "Compare the ids with those that you submitted, and submit the others again"
#define FORGOTTEN                                                                                                      \
    "the group no longer remembers some ends that followed this position, because too many jobs have ended since. "    \
    "Ask for the jobs that you still wait for by their ids"
#define UNREADABLE                                                                                                     \
    "the job has completed, but its result is lost or this gateway cannot read it. Try again, or submit it again"

/* One line, or one file of the tar. */
struct page_entry {
    struct results         *results;
    char                    id[JOB_ID_BYTES];
    struct buf              head;   /* the JSON line up to the result */
    struct pieces          *pieces; /* owned; NULL: there is no result */
    const struct rendering *form;
    void                   *opened;                  /* the form's stream, if a thread has opened it */
    bool                    is_opening;              /* or has */
    uint64_t                size;                    /* of that */
    char                    type[RESULT_TYPE_BYTES]; /* of the form */
    int64_t                 finished_ms;
    int64_t                 position; /* from which a client continues after this entry */
    const char             *detail;   /* reported if there is no result; NULL if the client knows why */
};

struct results {
    struct request     *request; /* NULL: the client has gone */
    struct gateway     *gw;
    char                id[JOB_ID_BYTES];
    struct ticker       ticker;
    int                 refs; /* the request, its response, store calls and the poll timer */
    bool                is_tar, is_following;
    bool                is_base64;  /* also for results that are JSON */
    bool                is_ordered; /* by submit time; then cursor is used, not after */
    char                cursor[STORE_CURSOR_BYTES];
    int64_t             after;                   /* position of the last end that was read */
    int64_t             epoch;                   /* of the store that had this end */
    bool                has_positions;           /* the request has from= */
    int64_t             inline_max;              /* bytes of the largest result that is sent */
    struct waiter      *listener;                /* owned */
    bool                is_caught_up;            /* the last page had all ends so far */
    bool                has_news;                /* a notice came after the last page was requested */
    int64_t             sent_ms;                 /* mono: when the client last got bytes */
    struct page_entry   page[PAGE + 1];          /* with a line that reports forgotten ends */
    int                 count, pending, current; /* entries; store calls or timer; the entry being sent */
    bool                has_repeats;             /* some job has more than one end */
    bool                is_continued;            /* the request has after=ID */
    int64_t             ended, lines;            /* jobs that had ended at the start; results requested */
    bool                is_last;                 /* no page follows */
    bool                is_checked;              /* the store was asked whether jobs are missing */
    bool                is_finished;             /* the whole response was produced */
    bool                is_broken;
    void               *seen;   /* tsearch tree: "ID END_TIME" of jobs that may have several ends */
    void               *stream; /* of the current entry; NULL before it begins */
    struct blob_stream *ahead;  /* reads that stream, and owns it, if it is of blobs */
    char                odd[2]; /* read, but not yet encoded: base64 needs multiples of 3 bytes */
    size_t              odd_len;
    uint64_t            read, size;
    struct buf          out;
    size_t              sent;
};

static void free_page(struct results *s)
{
    for (int i = 0; i < s->count; i++) {
        buf_free(&s->page[i].head);
        if (s->page[i].opened)
            s->page[i].form->close(s->page[i].opened);
        pieces_free(s->page[i].pieces);
    }
    memset(s->page, 0, sizeof s->page);
    s->count = s->current = 0;
}

static void close_stream(struct results *s)
{
    if (s->ahead)
        blob_stream_free(s->ahead);
    else if (s->stream)
        s->page[s->current].form->close(s->stream);
    s->stream = s->ahead = NULL;
}

static void unref(struct results *s)
{
    if (--s->refs)
        return;
    close_stream(s);
    free_page(s);
    longpoll_listener_free(s->listener);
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
    static const enum job_option shown[] = {JOB_OPTION_label, JOB_OPTION_index, JOB_OPTION_values, JOB_OPTION_warning};

    buf_printf(&e->head, "{\"id\":\"%s\",\"kind\":\"%s\",\"state\":\"%s\"", record->id, record->kind,
               job_state_name(record->state));
    for (size_t i = 0; i < sizeof shown / sizeof *shown; i++)
        if (record->options[shown[i]]) {
            buf_printf(&e->head, ",\"%s\":", job_options[shown[i]].name);
            job_option_put(&e->head, shown[i], record->options[shown[i]]);
        }
    if (*record->replaced_by)
        buf_printf(&e->head, ",\"replaced_by\":\"%s\"", record->replaced_by);
    if (record->state == JOB_FAILED)
        job_error_put(&e->head, record->error_code, record->error_detail, strlen(record->error_detail), "");
    job_raised_put(&e->head, record);
    job_remarks_put(&e->head, record);
    if (strcmp(record->content_type, COLLECTED_TYPE) == 0)
        buf_text(&e->head, ",\"collected\":true");
}

static int compare(const void *a, const void *b) { return strcmp(a, b); }

/* Remembers this end of a job. Returns whether it was seen before. */
static bool is_repeat(struct results *s, const char *id, int64_t finished_ms)
{
    char  *text = xprintf("%s %lld", id, (long long)finished_ms);
    void **found = tsearch(text, &s->seen, compare);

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
    e->finished_ms = store_clock_now(&e->results->gw->clock);
}

static enum err open_ahead(void *ctx, struct fault *why)
{
    struct page_entry *e = ctx;
    enum err           opened = e->form->open(pieces_face(e->pieces), NULL, NULL, &e->opened, &e->size, why);

    return pieces_fault(e->pieces, why) ? why->err : opened;
}

/* If the bucket or the directory is down, the response breaks off; no result is reported as unreadable. */
static void on_opened_ahead(void *ctx, enum err err, const struct fault *why)
{
    struct page_entry *e = ctx;

    (void)why;
    if (err && e->opened)
        e->form->close(e->opened);
    if (err) {
        pieces_free(e->pieces);
        e->opened = e->pieces = NULL;
    }
    e->results->is_broken |= blob_is_unreachable(err);
    wait_end(e->results);
}

static void on_overdue(void *ctx, const struct fault *why)
{
    struct results *s = ((struct page_entry *)ctx)->results;

    (void)why;
    s->is_broken = true;
    if (s->request)
        request_go_on(s->request);
}

/* Returns whether the entry has blobs that are now being opened. */
static bool open_blobs(struct page_entry *e)
{
    if (!e->pieces || e->is_opening || !pieces_may_block(e->pieces))
        return false;
    e->is_opening = true;
    wait_begin(e->results);
    blob_try(e->results->gw->blobs, open_ahead, on_overdue, on_opened_ahead, e);
    return true;
}

static void put_ended(struct page_entry *e, const struct store_reply *reply)
{
    const struct record *record = reply->record;
    int                  kind = kind_find(record->kind);

    put_head(e, record);
    e->finished_ms = record->finished_ms;
    if (record->state != JOB_COMPLETED)
        return;
    if (*record->written) { /* the result is in the client's bucket */
        buf_printf(&e->head, ",\"written\":%s", record->written);
        return;
    }
    e->detail = record->removed_ms ? NULL : UNREADABLE;
    if (kind < 0) /* a kind of a newer version */
        return;
    e->pieces = result_pieces(e->results->gw, reply);
    if (e->pieces && record->result_bytes > e->results->inline_max) {
        buf_printf(&e->head, ",\"bytes\":%lld", (long long)record->result_bytes);
        pieces_free(e->pieces);
        e->pieces = NULL;
        e->detail = NULL;
    }
    e->form = choose_form(kinds[kind], e->results->is_tar);
    snprintf(e->type, sizeof e->type, "%s", *e->form->content_type ? e->form->content_type : record->content_type);
    /* A page's requests to a bucket run at the same time. Files are opened one by one, to save descriptors. */
    if (e->results->gw->blobs && blob_has_bucket(e->results->gw->blobs))
        (void)open_blobs(e);
}

static void fill_entry(struct page_entry *e, const struct store_reply *reply)
{
    struct results *s = e->results;

    if (reply->answer == STORE_GONE) {
        if (s->is_ordered || !s->has_repeats || !is_repeat(s, e->id, 0))
            put_missing(e, "expired", EXPIRED);
    } else if (reply->answer != STORE_OK) {
        s->is_broken = true;
    } else if (job_state_is_terminal(reply->record->state) && !was_sent(s, reply->record)) { /* a retry ends later */
        put_ended(e, reply);
    }
}

static struct page_entry *add_entry(struct results *s, const char *id)
{
    struct page_entry *e = &s->page[s->count++];

    *e = (struct page_entry){.results = s, .position = s->after};
    snprintf(e->id, sizeof e->id, "%s", id);
    return e;
}

static void on_result(void *ctx, const struct store_reply *reply)
{
    struct page_entry *e = ctx;

    fill_entry(e, reply);
    wait_end(e->results);
}

static void request_result(struct results *s, const char *id)
{
    struct page_entry *e = add_entry(s, id);

    s->lines++;
    wait_begin(s);
    store_result(store_held(s->gw->store), e->id, false, on_result, e);
}

static void end_page(struct results *s, const struct store_reply *reply)
{
    if (reply->answer != STORE_OK || (s->request && request_has_lost_key(s->request)))
        s->is_broken = true;
    wait_end(s);
}

static void add_end(struct results *s, const struct store_end *end)
{
    struct page_entry *e;

    s->after = end->position;
    if (end->is_replaced)
        return;
    s->lines++;
    e = add_entry(s, end->id);
    fill_entry(e, &end->job);
    if (s->has_positions && end->has_output && e->head.len)
        buf_text(&e->head, ",\"output\":true");
}

/* A group that was lost altogether continues, and gets the line `incomplete`. */
static void on_ends_lost(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    if (reply->answer == STORE_OK && !reply->group->is_incomplete)
        s->is_broken = true;
    end_page(s, reply);
}

/* If Redis has lost ends that were sent, their replays have new positions, and those jobs would get a second line. */
static void on_last_end(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    s->epoch = reply->epoch;
    s->is_caught_up = false;
    if (reply->end_count && reply->ends->position == s->after)
        end_page(s, reply);
    else
        store_group_get(store_held(s->gw->store), s->id, false, on_ends_lost, s);
}

/* With from=, clients expect repeats. */
static bool may_have_lost_sent_ends(const struct results *s, const struct store_reply *reply)
{
    return reply->answer == STORE_OK && s->after && reply->epoch != s->epoch && !s->has_positions;
}

static void on_ends(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    if (may_have_lost_sent_ends(s, reply)) {
        store_group_results(store_held(s->gw->store), s->id, s->after - 1, 1, false, on_last_end, s);
        return;
    }
    s->epoch = reply->epoch;
    s->is_caught_up = reply->answer == STORE_OK && reply->end_count < PAGE;
    s->is_last = s->is_caught_up && (!s->is_following || reply->group->state == GROUP_ENDED);
    if (s->has_positions && reply->has_forgotten)
        put_missing(add_entry(s, s->id), "incomplete", FORGOTTEN);
    for (size_t i = 0; i < reply->end_count; i++)
        add_end(s, &reply->ends[i]);
    end_page(s, reply);
}

static void on_ordered(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    if (reply->answer == STORE_OK) {
        s->is_last = !reply->has_more;
        snprintf(s->cursor, sizeof s->cursor, "%s", reply->last_id);
    }
    for (size_t i = 0; i < reply->item_count; i++)
        request_result(s, reply->items[i].id);
    s->is_caught_up = reply->must_wait && !reply->item_count;
    end_page(s, reply);
}

static void request_page(struct results *s)
{
    s->has_news = false;
    wait_begin(s);
    if (s->is_following && !s->is_ordered)
        longpoll_listen(s->listener);
    if (s->is_ordered)
        store_group_order(store_held(s->gw->store), s->id, s->cursor, PAGE, s->is_following, on_ordered, s);
    else
        store_group_results(store_held(s->gw->store), s->id, s->after, PAGE, s->is_following, on_ends, s);
}

static void on_poll(void *ctx)
{
    struct results *s = ctx;

    if (s->has_positions && mono_ms() - s->sent_ms >= SILENCE_MS)
        buf_text(&s->out, "\n");
    request_page(s);
    wait_end(s);
}

/* Returns false if the end must be read from the store. */
static bool take_end(struct results *s, const struct store_end *end)
{
    bool is_idle = ticker_is_scheduled(&s->ticker);

    if (end->job.epoch != s->epoch || end->previous != s->after || (s->pending && !is_idle) || s->count >= PAGE ||
        s->is_last || !s->request)
        return false;
    if (is_idle)
        ticker_cancel(&s->ticker);
    else
        wait_begin(s);
    add_end(s, end);
    end_page(s, &end->job);
    return true;
}

static void on_news(void *ctx, const struct store_end *end)
{
    struct results *s = ctx;

    if (end && take_end(s, end))
        return;
    s->has_news = true;
    if (ticker_is_scheduled(&s->ticker)) {
        ticker_cancel(&s->ticker);
        on_poll(s);
    }
}

static void wait_for_news(struct results *s)
{
    s->is_broken = s->gw->is_stopping;
    if (s->is_broken)
        return;
    wait_begin(s);
    ticker_after(&s->ticker, s->is_ordered ? ORDERED_POLL_MS : FALLBACK_MS, on_poll);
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
    if (group->is_incomplete || s->is_continued || s->has_positions)
        return group->is_incomplete;
    return has_lost_ends(group) && s->lines < (s->is_following ? count_ended(group) : s->ended);
}

static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct results *s = ctx;

    if (reply->answer == STORE_OK && has_missing_jobs(s, reply->group))
        put_missing(add_entry(s, s->id), "incomplete", INCOMPLETE);
    end_page(s, reply);
}

/* After the last job: Redis may have lost the group while the response was sent. */
static void check_for_missing_jobs(struct results *s)
{
    s->is_checked = true;
    wait_begin(s);
    store_group_get(store_held(s->gw->store), s->id, false, on_checked, s);
}

/* ---- entries ------------------------------------------------------------------------------ */

static bool is_json(const struct page_entry *e)
{
    return !e->results->is_base64 && !strcmp(e->type, "application/json");
}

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
    (void)!tar_begin_posix_file(name, line.len, (uint32_t)(e->finished_ms / 1000), tar_to_buf, out);
    buf_append(out, line.data, line.len);
    (void)!tar_end_file(line.len, tar_to_buf, out);
    buf_free(&line);
}

/* What a thread reads. It may outlive the response. */
struct opened {
    struct pieces          *pieces;
    const struct rendering *form;
    void                   *stream;
};

static int64_t read_opened(void *ctx, uint64_t offset, char *out, size_t len)
{
    const struct opened *o = ctx;
    struct fault         why;

    return o->form->read(o->stream, offset, out, len, &why);
}

static void close_opened(void *ctx)
{
    struct opened *o = ctx;

    o->form->close(o->stream);
    pieces_free(o->pieces);
    free(o);
}

static void on_bytes(void *ctx)
{
    struct results *s = ctx;

    if (s->request)
        request_go_on(s->request);
}

static void read_ahead(struct results *s, struct page_entry *e)
{
    const struct opened      opened = {e->pieces, e->form, e->opened};
    const struct blob_source source = {xmemdup(&opened, sizeof opened), read_opened, close_opened};

    s->stream = e->opened;
    s->size = e->size;
    s->ahead = blob_stream_new(s->gw->blobs, &source, -1, on_bytes, s);
    e->opened = e->pieces = NULL;
}

static void begin_entry(struct results *s, struct page_entry *e)
{
    struct fault why;

    s->read = 0;
    if (s->has_positions && e->head.len)
        buf_printf(&e->head, ",\"position\":%lld", (long long)e->position);
    if (e->opened)
        read_ahead(s, e);
    else if (e->pieces && e->form->open(pieces_face(e->pieces), NULL, NULL, &s->stream, &s->size, &why))
        s->stream = NULL;
    if (s->stream && s->is_tar) {
        (void)!tar_begin_posix_file(e->id, s->size, (uint32_t)(e->finished_ms / 1000), tar_to_buf, &s->out);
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
        close_stream(s);
        if (s->is_tar)
            (void)!tar_end_file(s->read, tar_to_buf, &s->out);
        else
            buf_text(&s->out, is_json(e) ? "}\n" : "\"}\n");
    }
    s->current++;
}

/* Appends the next bytes of the entry's result. Returns their count, 0 at the end, -1 on an error, or
 * BLOB_STREAM_IDLE. */
static int64_t read_result(struct results *s, const struct page_entry *e)
{
    char         bytes[BASE64_BYTES];
    size_t       len = s->odd_len;
    int64_t      got = 1;
    struct fault why;

    memcpy(bytes, s->odd, len);
    while (len < sizeof bytes && got > 0) {
        got = s->ahead ? blob_stream_read(s->ahead, bytes + len, sizeof bytes - len)
                       : e->form->read(s->stream, s->read, bytes + len, sizeof bytes - len, &why);
        len += got > 0 ? (size_t)got : 0;
        s->read += got > 0 ? (uint64_t)got : 0;
    }
    if (got == -1)
        return -1;
    if (!s->is_tar && !is_json(e)) {
        s->odd_len = got ? len % 3 : 0;
        memcpy(s->odd, bytes + len - s->odd_len, s->odd_len);
        base64_put(&s->out, bytes, len - s->odd_len);
        return got < 0 ? got : (int64_t)len;
    }
    for (char *end = bytes; !s->is_tar && (end = memchr(end, '\n', len - (size_t)(end - bytes)));)
        *end = ' '; /* whitespace between JSON tokens */
    buf_append(&s->out, bytes, len);
    return got < 0 ? got : (int64_t)len;
}

/* ---- the response ------------------------------------------------------------------------------ */

static void end_answer(struct results *s)
{
    if (s->is_tar && !s->is_finished)
        (void)!tar_end(tar_to_buf, &s->out);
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
        if (!s->is_last && s->is_caught_up && !s->has_news)
            wait_for_news(s);
        else if (!s->is_last)
            request_page(s);
        else if (!s->is_checked)
            check_for_missing_jobs(s);
        else
            end_answer(s);
        return false;
    }
    if (open_blobs(e))
        return false;
    if (!s->stream) {
        begin_entry(s, e);
        if (!s->stream)
            end_entry(s, e);
        return true;
    }
    got = read_result(s, e);
    if (got == BLOB_STREAM_IDLE)
        return false;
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
    s->sent_ms = mono_ms();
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
        request_fail(r, ERR_NO_AFTER, "after names no job of this group, or one that has expired long ago");
    } else if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
    } else if (reply->last_id && !strcmp(reply->last_id, s->cursor)) { /* still searching for that job */
        store_group_order(store_held(s->gw->store), s->id, s->cursor, 0, false, on_group, r);
    } else {
        if (!s->is_continued) {
            s->ended = count_ended(reply->group);
            s->has_repeats = reply->group->ends > s->ended;
            s->is_ordered = s->is_ordered || (!s->has_positions && has_lost_ends(reply->group));
        }
        if (s->has_positions && s->is_following) /* libmicrohttpd holds the headers back until the body begins */
            buf_text(&s->out, "\n");
        if (s->is_following)
            request_begin_following(r);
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

static enum err read_line_options(struct request *r, struct results *s, struct fault *why)
{
    const char *encoding = request_query(r, "encoding");

    if (encoding && strcmp(encoding, "base64") != 0)
        return fault_set(why, ERR_PARAM, "encoding must be base64, not '%.40s'", encoding);
    s->is_base64 = encoding;
    s->has_positions = request_query(r, "from");
    if (query_number(r, "from", &s->after, why) || query_number(r, "inline", &s->inline_max, why))
        return why->err;
    if (!request_query(r, "inline"))
        s->inline_max = INT64_MAX;
    if (s->has_positions && s->is_ordered)
        return fault_set(why, ERR_PARAM, "from is a position in the order of ends; with order=submitted use after");
    if (s->is_tar && (s->has_positions || encoding || request_query(r, "inline")))
        return fault_set(why, ERR_PARAM, "from, inline and encoding are for JSON lines; leave them out to get a tar");
    return ERR_OK;
}

static void results_end(struct request *r)
{
    struct results *s = request_state(r);
    const char     *accept = request_query(r, "accept") ? request_query(r, "accept") : request_header(r, "Accept");
    int64_t         follow;
    struct fault    why;
    enum err        e = query_only(r, &why);

    s->is_tar = accept && strstr(accept, "application/x-tar");
    snprintf(s->id, sizeof s->id, "%s", request_segment(r));
    if (e || query_number(r, "follow", &follow, &why) || read_order(r, s, &why) || read_line_options(r, s, &why)) {
        request_fail_why(r, &why);
        return;
    }
    s->is_following = follow;
    s->listener = longpoll_listener_new(s->gw, s->id, on_news, s);
    s->is_continued = *s->cursor;
    if (s->is_continued)
        store_group_order(store_held(s->gw->store), s->id, s->cursor, 0, false, on_group, r);
    else
        store_group_get(store_held(s->gw->store), s->id, false, on_group, r);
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

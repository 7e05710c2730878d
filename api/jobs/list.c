/* SPDX-License-Identifier: Apache-2.0 */
/* list.c - GET /jobs?state=&kind=&..&limit=&after=: records, the newest first.
 *
 * One call of the store looks at a bounded number of jobs, so that nobody else
 * waits long; it is repeated until the page is full or nothing is left. */
#include "api/jobs/list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/filter.h"
#include "api/reply/errors.h"
#include "api/reply/record_json.h"

struct listing {
    struct request *request;
    struct buf      filter; /* owned: JSON, with a NUL */
    int64_t         limit, after;
    char            after_id[JOB_ID_BYTES];
    struct buf      body; /* owned: the records so far, a comma between two */
};

/* A cursor is the place of the last job that was looked at: its time and its id. */
static enum err read_cursor(const char *text, struct listing *l, struct fault *why)
{
    size_t digits = strspn(text, "0123456789");

    if (!digits || digits > 15 || text[digits] != '-' || !query_id(text + digits + 1, l->after_id))
        return fault_set(why, ERR_PARAM, "after is '%.60s'; it takes what an earlier answer has as next", text);
    l->after = strtoll(text, NULL, 10);
    return ERR_OK;
}

static enum err read_query(struct listing *l, struct fault *why)
{
    struct request *r = l->request;
    const char     *after = request_query(r, "after");
    int             count;
    enum err        e = query_only(r, why);

    if (!e)
        e = query_number(r, "limit", &l->limit, why);
    if (!e)
        e = filter_read(r, true, &l->filter, &count, why);
    buf_append(&l->filter, "", 1);
    return e || !after ? e : read_cursor(after, l, why);
}

static void listing_free(struct listing *l)
{
    buf_free(&l->filter);
    buf_free(&l->body);
    free(l);
}

static void answer_page(struct listing *l, bool has_more)
{
    struct buf page = {0};

    buf_text(&page, "{\"jobs\":[");
    buf_append(&page, l->body.data, l->body.len);
    buf_text(&page, "],\"next\":");
    if (has_more)
        buf_printf(&page, "\"%lld-%s\"}\n", (long long)l->after, l->after_id);
    else
        buf_text(&page, "null}\n");
    request_answer(l->request, 200, "application/json", &page);
}

static void ask(struct listing *l);

static void on_listed(void *ctx, const struct store_reply *reply)
{
    struct listing *l = ctx;

    if (reply->answer != STORE_OK) {
        answer_store_error(l->request, reply->answer);
        listing_free(l);
        return;
    }
    for (size_t i = 0; i < reply->record_count; i++) {
        buf_text(&l->body, l->body.len ? "," : "");
        record_to_json(request_gateway(l->request), request_prefix(l->request), &reply->records[i], &l->body);
    }
    l->limit -= (int64_t)reply->record_count;
    l->after = reply->position;
    snprintf(l->after_id, sizeof l->after_id, "%s", reply->last_id);
    if (reply->has_more && l->limit > 0 && !request_has_left(l->request)) {
        ask(l);
        return;
    }
    answer_page(l, reply->has_more);
    listing_free(l);
}

static void ask(struct listing *l)
{
    store_list(store_held(request_gateway(l->request)->store), l->filter.data, l->limit, l->after, l->after_id,
               on_listed, l);
}

static void list_end(struct request *r)
{
    struct listing *l = xcalloc(1, sizeof *l);
    struct fault    why;

    l->request = r;
    if (read_query(l, &why)) {
        request_fail_why(r, &why);
        listing_free(l);
        return;
    }
    ask(l);
}

const struct handler job_list_handler = {NULL, NULL, list_end, NULL};

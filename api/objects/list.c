/* SPDX-License-Identifier: Apache-2.0 */
/* list.c - GET /objects: lists a prefix for clients, which have no credentials of their own. */
#include "api/objects/list.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/objects/buckets.h"
#include "api/reply/record_json.h"

struct listing {
    struct bucket_task task;
    struct request    *request;
    struct located     prefix;
    bool               may_write;
    int64_t            limit;
    char               after[S3_TOKEN_BYTES];
    struct buf         answer;
};

static void put_page(const struct s3_page *page, bool may_write, struct buf *out)
{
    buf_text(out, "{\"objects\":[");
    for (size_t i = 0; i < page->count; i++) {
        const struct s3_entry *entry = &page->entries[i];

        buf_text(out, i ? ",\n{\"key\":" : "\n{\"key\":");
        buf_json(out, entry->key);
        buf_printf(out, ",\"size\":%lld,\"etag\":", (long long)entry->size);
        buf_json(out, entry->etag);
        json_put_time(out, "modified", entry->modified_ms);
        buf_text(out, "}");
    }
    buf_text(out, "],\"next\":");
    if (*page->next)
        buf_json(out, page->next);
    else
        buf_text(out, "null");
    buf_printf(out, ",\"access\":\"%s\"}\n", may_write ? "write" : "read");
}

static enum err list(struct bucket_task *t, const struct s3_call *call)
{
    struct listing *l = (struct listing *)t;
    struct s3_page  page = {0};
    enum err        e = s3_list(l->prefix.bucket, call, l->prefix.key, l->after, (size_t)l->limit, &page, &t->why);

    if (!e)
        put_page(&page, l->may_write, &l->answer);
    s3_page_free(&page);
    return e;
}

static void on_listed(struct bucket_task *t)
{
    struct listing *l = (struct listing *)t;

    if (t->why.err)
        request_fail_why(l->request, &t->why);
    else
        request_answer(l->request, 200, "application/json", &l->answer);
    buf_free(&l->answer);
    free(l);
}

static enum err read_query(struct request *r, struct listing *l, struct fault *why)
{
    const char *prefix = request_query(r, "prefix"), *after = request_query(r, "after");
    const char *sender = request_caller(r)->name ? request_caller(r)->name : "";

    if (query_only(r, why) || query_number(r, "limit", &l->limit, why))
        return why->err;
    if (!prefix)
        return fault_set(why, ERR_PARAM, "prefix is missing: s3://BUCKET/ or s3://BUCKET/PREFIX");
    if (after && strlen(after) >= sizeof l->after)
        return fault_set(why, ERR_PARAM, "after must be `next` of the page before");
    snprintf(l->after, sizeof l->after, "%s", after ? after : "");
    l->may_write = !buckets_find(request_gateway(r), sender, prefix, BUCKET_WRITE, &l->prefix, why);
    return buckets_find(request_gateway(r), sender, prefix, BUCKET_READ, &l->prefix, why);
}

static void on_end(struct request *r)
{
    struct listing *l = xcalloc(1, sizeof *l);

    l->request = r;
    l->task.work = list;
    l->task.done = on_listed;
    l->task.patience_ms = BUCKET_PATIENCE_MS;
    if (read_query(r, l, &l->task.why))
        on_listed(&l->task);
    else
        buckets_run(&l->prefix, &l->task);
}

const struct handler object_list_handler = {NULL, NULL, on_end, NULL};

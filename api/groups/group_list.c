/* SPDX-License-Identifier: Apache-2.0 */
/* group_list.c - GET /groups: a page of the groups that the caller may see, newest first. */
#include "api/groups/group_list.h"

#include <stdio.h>
#include <stdlib.h>

#include "api/auth/access.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/reply/group_json.h"

#define CHUNK 100 /* groups per store call: about 1 ms of Redis' time */

struct group_page {
    struct request *request;
    int64_t         limit, after;
    char            after_id[JOB_ID_BYTES];
    struct buf      body; /* owned */
};

static void read_chunk(struct group_page *p);

static void page_free(struct group_page *p)
{
    buf_free(&p->body);
    free(p);
}

static void on_listed(void *ctx, const struct store_reply *reply)
{
    struct group_page *p = ctx;

    if (reply->answer != STORE_OK) {
        answer_store_error(p->request, reply->answer);
        page_free(p);
        return;
    }
    for (size_t i = 0; i < reply->group_count; i++) {
        if (!access_has_id(request_caller(p->request), reply->groups[i].id))
            continue;
        buf_text(&p->body, p->body.data[p->body.len - 1] == '[' ? "" : ",");
        group_to_json(request_gateway(p->request), request_prefix(p->request), reply->groups[i].id, &reply->groups[i],
                      &p->body);
        p->limit--;
    }
    p->after = reply->position;
    snprintf(p->after_id, sizeof p->after_id, "%s", reply->last_id);
    if (reply->has_more && p->limit > 0) { /* groups were skipped, or limit exceeds CHUNK */
        read_chunk(p);
        return;
    }
    buf_text(&p->body, "],\"next\":");
    query_put_cursor(&p->body, reply->has_more, p->after, p->after_id);
    buf_text(&p->body, "}\n");
    request_answer(p->request, 200, "application/json", &p->body);
    page_free(p);
}

static void read_chunk(struct group_page *p)
{
    store_group_list(store_held(request_gateway(p->request)->store), request_query(p->request, "name"),
                     p->limit < CHUNK ? p->limit : CHUNK, p->after, p->after_id, on_listed, p);
}

static void group_list_end(struct request *r)
{
    struct group_page *p = xcalloc(1, sizeof *p);
    struct fault       why;

    p->request = r;
    if (query_only(r, &why) || query_number(r, "limit", &p->limit, &why) ||
        query_cursor(r, &p->after, p->after_id, &why)) {
        request_fail_why(r, &why);
        page_free(p);
        return;
    }
    buf_text(&p->body, "{\"groups\":[");
    read_chunk(p);
}

const struct handler group_list_handler = {NULL, NULL, group_list_end, NULL};

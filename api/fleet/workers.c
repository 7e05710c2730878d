/* SPDX-License-Identifier: Apache-2.0 */
/* workers.c - splices the workers' own JSON into one response, without parsing it. */
#include "api/fleet/workers.h"

#include <string.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"

/* worker->id is the beat, a JSON object; worker->data is the JSON of its jobs, which is added as a member. */
static void put_worker(const struct store_item *worker, bool with_jobs, struct buf *out)
{
    const char *end = strrchr(worker->id, '}');

    if (*worker->id != '{' || !end)
        return; /* not written by a worker */
    buf_text(out, out->data[out->len - 1] == '[' ? "" : ",\n");
    buf_append(out, worker->id, (size_t)(end - worker->id));
    if (with_jobs && worker->len) {
        buf_text(out, ",\"jobs\":");
        buf_append(out, worker->data, worker->len);
    }
    buf_text(out, "}");
}

void workers_to_json(const struct store_reply *reply, bool with_jobs, struct buf *out)
{
    buf_text(out, "{\"workers\":[");
    for (size_t i = 0; i < reply->item_count; i++)
        put_worker(&reply->items[i], with_jobs, out);
    buf_text(out, "]}\n");
}

static void on_workers(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct buf      body = {0};

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    workers_to_json(reply, true, &body);
    request_answer(r, 200, "application/json", &body);
}

static void workers_end(struct request *r)
{
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else
        store_workers(store_held(request_gateway(r)->store), on_workers, r);
}

const struct handler workers_handler = {NULL, NULL, workers_end, NULL};

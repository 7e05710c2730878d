/* SPDX-License-Identifier: Apache-2.0 */
/* counts.c - counts the jobs that match a filter, by state and error code. Each store call counts a bounded number of
 * jobs, newest first; the gateway adds them up. */
#include "api/jobs/counts.h"

#include <stdlib.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/filter.h"
#include "api/reply/errors.h"
#include "common/clock.h"

#define COUNTING_MS 2000 /* then partial counts are returned: there may be millions of jobs */

struct counting {
    struct request *request;
    struct buf      filter;         /* owned: JSON, with a NUL */
    json_t         *states, *codes; /* owned: name -> jobs */
    int64_t         until_ms;       /* monotonic */
};

static void counting_free(struct counting *c)
{
    buf_free(&c->filter);
    json_decref(c->states);
    json_decref(c->codes);
    free(c);
}

static void add_up(json_t *sums, json_t *more)
{
    const char   *name;
    const json_t *count;

    json_object_foreach(more, name, count)
    {
        json_int_t before = json_integer_value(json_object_get(sums, name));

        json_object_set_new(sums, name, json_integer(before + json_integer_value(count)));
    }
}

static void answer_counts(const struct counting *c, bool is_complete)
{
    json_t    *all = json_pack("{s:O, s:O, s:b}", "states", c->states, "codes", c->codes, "complete", is_complete);
    char      *text = json_dumps(all, JSON_COMPACT);
    struct buf body = {0};

    buf_printf(&body, "%s\n", text ? text : "{}");
    free(text);
    json_decref(all);
    request_answer(c->request, 200, "application/json", &body);
}

static void on_counted(void *ctx, const struct store_reply *reply)
{
    struct counting *c = ctx;
    json_t          *step;

    if (reply->answer != STORE_OK) {
        answer_store_error(c->request, reply->answer);
        counting_free(c);
        return;
    }
    step = json_loadb(reply->data, reply->data_len, 0, NULL);
    add_up(c->states, json_object_get(step, "states"));
    add_up(c->codes, json_object_get(step, "codes"));
    json_decref(step);
    if (reply->has_more && mono_ms() < c->until_ms && !request_has_left(c->request)) {
        store_counts(request_gateway(c->request)->store, c->filter.data, reply->position, reply->last_id, on_counted,
                     c);
        return;
    }
    answer_counts(c, !reply->has_more);
    counting_free(c);
}

static void counts_end(struct request *r)
{
    struct counting *c = xcalloc(1, sizeof *c);
    struct fault     why;
    int              conditions;

    *c = (struct counting){r, {0}, json_object(), json_object(), mono_ms() + COUNTING_MS};
    if (query_only(r, &why) || filter_read(r, true, &c->filter, &conditions, &why)) {
        request_fail_why(r, &why);
        counting_free(c);
        return;
    }
    for (int state = JOB_PENDING; state < JOB_STATE_COUNT; state++)
        json_object_set_new(c->states, job_state_name(state), json_integer(0));
    store_counts(request_gateway(r)->store, c->filter.data, 0, "", on_counted, c);
}

const struct handler job_counts_handler = {NULL, NULL, counts_end, NULL};

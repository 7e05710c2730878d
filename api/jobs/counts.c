/* SPDX-License-Identifier: Apache-2.0 */
/* counts.c - counts the jobs that match a filter, by state, error code and cause. Each store call counts a bounded
 * number of jobs, newest first; the gateway adds them up. A first pass counts the calls that raised an exception: their
 * jobs have an index of their own, and the second pass does not always read completed jobs. */
#include "api/jobs/counts.h"

#include <stdlib.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/causes.h"
#include "api/jobs/filter.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/text.h"

#define COUNTING_MS 2000 /* then partial counts are returned: there may be millions of jobs */

struct counting {
    struct request *request;
    struct buf      filter;         /* owned: JSON, with a NUL */
    json_t         *states, *codes; /* owned: name -> jobs */
    json_t         *causes;         /* owned: see causes.h */
    struct buf      raised_filter;  /* owned: the filter of the first pass */
    int64_t         raised;
    bool            is_partial;
    int64_t         until_ms; /* monotonic: the end of this pass */
};

static void counting_free(struct counting *c)
{
    buf_free(&c->filter);
    json_decref(c->states);
    json_decref(c->codes);
    json_decref(c->causes);
    buf_free(&c->raised_filter);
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

static void answer_counts(const struct counting *c)
{
    json_t    *all = json_pack("{s:O, s:O, s:o, s:o, s:I, s:b}", "states", c->states, "codes", c->codes, "causes",
                               causes_most_frequent(c->causes), "summary", causes_summarize(c->causes), "raised",
                               (json_int_t)c->raised, "complete", !c->is_partial);
    char      *text = json_dumps(all, JSON_COMPACT);
    struct buf body = {0};

    buf_printf(&body, "%s\n", text ? text : "{}");
    free(text);
    json_decref(all);
    request_answer(c->request, 200, "application/json", &body);
}

/* Returns the step's JSON, owned. After an error of the store it answers the request, frees c and returns NULL. A cause
 * may be cut in the middle of a character, which the JSON parser would refuse. */
static json_t *read_step(struct counting *c, const struct store_reply *reply)
{
    const char *bytes = reply->data;
    struct buf  text = {0};
    json_t     *step;

    if (reply->answer != STORE_OK) {
        answer_store_error(c->request, reply->answer);
        counting_free(c);
        return NULL;
    }
    for (size_t at = 0, len; at < reply->data_len; at += len ? len : 1) {
        len = text_character(bytes + at, reply->data_len - at);
        if (len)
            buf_append(&text, bytes + at, len);
        else
            buf_text(&text, "\\ufffd");
    }
    step = json_loadb(text.data, text.len, 0, NULL);
    buf_free(&text);
    return step ? step : json_object();
}

/* Starts the next step of a pass. Returns false if the pass is over. */
static bool continue_pass(struct counting *c, const struct store_reply *reply, const struct buf *filter, store_fn *fn)
{
    if (!reply->has_more || mono_ms() >= c->until_ms || request_has_left(c->request)) {
        c->is_partial |= reply->has_more;
        return false;
    }
    store_counts(store_held(request_gateway(c->request)->store), filter->data, reply->position, reply->last_id, fn, c);
    return true;
}

static void on_counted(void *ctx, const struct store_reply *reply)
{
    struct counting *c = ctx;
    json_t          *step = read_step(c, reply);

    if (!step)
        return;
    add_up(c->states, json_object_get(step, "states"));
    add_up(c->codes, json_object_get(step, "codes"));
    causes_add(c->causes, json_object_get(step, "causes"));
    json_decref(step);
    if (continue_pass(c, reply, &c->filter, on_counted))
        return;
    answer_counts(c);
    counting_free(c);
}

static void on_raised_counted(void *ctx, const struct store_reply *reply)
{
    struct counting *c = ctx;
    json_t          *step = read_step(c, reply);

    if (!step)
        return;
    c->raised += json_integer_value(json_object_get(step, "raised"));
    json_decref(step);
    if (continue_pass(c, reply, &c->raised_filter, on_raised_counted))
        return;
    c->until_ms = mono_ms() + COUNTING_MS;
    store_counts(store_held(request_gateway(c->request)->store), c->filter.data, 0, "", on_counted, c);
}

static void counts_end(struct request *r)
{
    struct counting *c = xcalloc(1, sizeof *c);
    struct fault     why;
    int              conditions;

    *c = (struct counting){.request = r,
                           .states = json_object(),
                           .codes = json_object(),
                           .causes = json_object(),
                           .until_ms = mono_ms() + COUNTING_MS};
    if (query_only(r, &why) || filter_read(r, true, &c->filter, &conditions, &why)) {
        request_fail_why(r, &why);
        counting_free(c);
        return;
    }
    for (int state = JOB_PENDING; state < JOB_STATE_COUNT; state++)
        json_object_set_new(c->states, job_state_name(state), json_integer(0));
    buf_printf(&c->raised_filter, "{\"raised\":true%s%s", c->filter.data[1] == '}' ? "" : ",", c->filter.data + 1);
    store_counts(store_held(request_gateway(r)->store), c->raised_filter.data, 0, "", on_raised_counted, c);
}

const struct handler job_counts_handler = {NULL, NULL, counts_end, NULL};

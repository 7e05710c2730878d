/* SPDX-License-Identifier: Apache-2.0 */
/* failing_hosts.c - reads the records of the newest ended jobs, kind by kind, and passes them to host_counts.c. So
 * Redis keeps nothing for a host, and the end of a job costs no more. */
#include "api/jobs/failing_hosts.h"

#include <stdlib.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/filter.h"
#include "api/jobs/host_counts.h"
#include "api/reply/errors.h"

/* For each kind. A step reads 200 jobs or more. */
#define FLEET_STEPS 25
#define GROUP_STEPS 250

struct scan {
    struct request    *request;
    struct buf         filter; /* owned: JSON, with a NUL */
    struct host_counts counts;
    int                kind, steps, steps_max;
    bool               is_partial;
};

static void scan_free(struct scan *s)
{
    buf_free(&s->filter);
    host_counts_fini(&s->counts);
    free(s);
}

static void answer_hosts(const struct scan *s)
{
    struct buf body = {0};

    buf_text(&body, "{\"hosts\":");
    host_counts_put_failing(&s->counts, &body);
    buf_printf(&body, ",\"complete\":%s}\n", s->is_partial ? "false" : "true");
    request_answer(s->request, 200, "application/json", &body);
}

static store_fn on_step;

static void start_step(struct scan *s, int64_t after, const char *after_id)
{
    store_outcomes(store_held(request_gateway(s->request)->store), s->filter.data, kinds[s->kind]->name, after,
                   after_id, on_step, s);
}

static void on_step(void *ctx, const struct store_reply *reply)
{
    struct scan *s = ctx;

    if (reply->answer != STORE_OK) {
        answer_store_error(s->request, reply->answer);
        scan_free(s);
        return;
    }
    host_counts_add(&s->counts, reply->data, reply->data_len);
    if (reply->has_more && ++s->steps < s->steps_max && !request_has_left(s->request)) {
        start_step(s, reply->position, reply->last_id);
        return;
    }
    s->is_partial |= reply->has_more;
    s->steps = 0;
    if (++s->kind < KIND_COUNT) {
        start_step(s, 0, "");
        return;
    }
    answer_hosts(s);
    scan_free(s);
}

static void failing_hosts_end(struct request *r)
{
    struct scan *s = xcalloc(1, sizeof *s);
    const char  *group = request_query(r, "group");
    struct fault why;
    int          conditions;

    *s = (struct scan){.request = r, .steps_max = group && *group ? GROUP_STEPS : FLEET_STEPS};
    host_counts_init(&s->counts);
    if (query_only(r, &why) || filter_read(r, true, &s->filter, &conditions, &why)) {
        request_fail_why(r, &why);
        scan_free(s);
        return;
    }
    start_step(s, 0, "");
}

const struct handler failing_hosts_handler = {NULL, NULL, failing_hosts_end, NULL};

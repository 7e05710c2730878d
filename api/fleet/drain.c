/* SPDX-License-Identifier: Apache-2.0 */
/* drain.c - finds the workers of a host, and marks each in the store. The host itself gets no mark, so a worker
 * that starts there later serves as usual. A worker removes its mark when it exits. */
#include "api/fleet/drain.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "common/log.h"
#include "common/member.h"

#define HOSTS_BYTES 900 /* of the list in an error's detail */
#define IN_POD "Kubernetes restarts a container whose worker has exited; to empty a node, use kubectl drain"

struct drain {
    struct request *request;
    json_t         *draining;             /* an array of worker ids */
    json_t         *listed, *other_hosts; /* objects, used as sets */
    bool            is_in_pod;
};

static void drain_free(struct drain *d)
{
    json_decref(d->draining);
    json_decref(d->listed);
    json_decref(d->other_hosts);
    free(d);
}

static void add_worker(struct drain *d, const char *beat)
{
    json_t     *worker = json_loads(beat, 0, NULL);
    const char *host = text_of(worker, "host");

    if (*host && strcasecmp(host, request_segment(d->request)) == 0) {
        json_array_append(d->draining, json_object_get(worker, "id"));
        json_object_set_new(d->listed, text_of(worker, "id"), json_true());
        d->is_in_pod |= json_is_true(json_object_get(worker, "in_pod"));
    } else if (*host) {
        json_object_set_new(d->other_hosts, host, json_true());
    }
    json_decref(worker);
}

static void answer_unknown_host(const struct drain *d)
{
    struct buf   list = {0};
    struct fault why;
    size_t       left = json_object_size(d->other_hosts);

    for (void *at = json_object_iter(d->other_hosts); at && list.len < HOSTS_BYTES;
         at = json_object_iter_next(d->other_hosts, at), left--)
        buf_printf(&list, "%s%s", list.len ? ", " : "hosts with workers: ", json_object_iter_key(at));
    if (left)
        buf_printf(&list, " and %zu more", left);
    if (!list.len)
        buf_text(&list, "the fleet has no workers now");
    fault_set(&why, ERR_NOT_FOUND, "no worker runs on the host '%.128s'; %.*s", request_segment(d->request),
              (int)list.len, list.data);
    buf_free(&list);
    request_fail_why(d->request, &why);
}

static void answer_draining(const struct drain *d)
{
    struct request *r = d->request;
    json_t    *answer = json_pack("{ss sO s[] ss*}", "host", request_segment(r), "draining", d->draining, "unsupported",
                                  "warning", d->is_in_pod ? IN_POD : NULL);
    char      *text = json_dumps(answer, JSON_COMPACT);
    struct buf body = {0};

    log_event(EVENT_HOST_DRAINED, LOG_TEXT("host", request_segment(r)),
              LOG_INT("workers", (int64_t)json_array_size(d->draining)), LOG_BY(r));
    buf_printf(&body, "%s\n", text);
    free(text);
    json_decref(answer);
    request_answer(r, 202, "application/json", &body);
}

static void on_marked(void *ctx, const struct store_reply *reply)
{
    struct drain *d = ctx;

    if (reply->answer == STORE_OK)
        answer_draining(d);
    else
        answer_store_error(d->request, reply->answer);
    drain_free(d);
}

/* Answers the request if it cannot be carried out. */
static bool is_refused(const struct drain *d, enum store_answer answer)
{
    struct request *r = d->request;

    if (answer != STORE_OK)
        answer_store_error(r, answer);
    else if (store_has_just_reconnected(request_gateway(r)->store))
        request_fail(r, ERR_STORE_DOWN, "Redis has just come back and may not list all workers yet; try again");
    else if (json_array_size(d->draining))
        return false;
    else
        answer_unknown_host(d);
    return true;
}

/* The id of a worker is HOST-PID-STARTED. */
static bool is_on_host(const char *id, const char *host)
{
    size_t len = strlen(host);
    int    end = 0;

    return strncasecmp(id, host, len) == 0 && sscanf(id + len, "-%*[0-9]-%*[0-9]%n", &end) == 0 && end &&
           !id[len + (size_t)end];
}

static json_t *read_owners(const struct store_reply *reply)
{
    return reply->answer == STORE_OK ? json_loads(reply->data, 0, NULL) : NULL;
}

/* Adds the host's workers that have a job but no beat: they may only be paused or cut off. */
static void on_owners(void *ctx, const struct store_reply *reply)
{
    struct drain *d = ctx;
    json_t       *known = read_owners(reply), *owners = json_object_get(known, "owners");
    char         *ids;

    for (void *at = json_object_iter(owners); at; at = json_object_iter_next(owners, at)) {
        const char *id = json_object_iter_key(at);

        if (!json_object_get(d->listed, id) && is_on_host(id, request_segment(d->request)))
            json_array_append_new(d->draining, json_string(id));
    }
    json_decref(known);
    if (is_refused(d, reply->answer)) {
        drain_free(d);
        return;
    }
    ids = json_dumps(d->draining, JSON_COMPACT);
    store_drain_workers(store_held(request_gateway(d->request)->store), ids, on_marked, d);
    free(ids);
}

static void on_workers(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct drain   *d;

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    d = xmalloc(sizeof *d);
    *d = (struct drain){r, json_array(), json_object(), json_object(), false};
    for (size_t i = 0; i < reply->item_count; i++)
        add_worker(d, reply->items[i].id);
    store_job_owners(store_held(request_gateway(r)->store), "", on_owners, d);
}

static void drain_end(struct request *r)
{
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else
        store_workers(store_held(request_gateway(r)->store), on_workers, r);
}

const struct handler drain_handler = {NULL, NULL, drain_end, NULL};

static void on_state(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    json_t         *known = read_owners(reply);
    const json_t   *lease = json_object_get(json_object_get(known, "owners"), request_segment(r));
    bool            is_present =
        lease || json_is_true(json_object_get(known, "is_marked")) || json_is_true(json_object_get(known, "has_beat"));
    struct buf body = {0};

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    buf_printf(&body, "{\"exited\":%s,\"has_lease\":%s}\n", is_present ? "false" : "true",
               json_is_true(lease) ? "true" : "false");
    json_decref(known);
    request_answer(r, 200, "application/json", &body);
}

static void state_end(struct request *r)
{
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else
        store_job_owners(store_held(request_gateway(r)->store), request_segment(r), on_state, r);
}

const struct handler drain_state_handler = {NULL, NULL, state_end, NULL};

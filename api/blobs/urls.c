/* SPDX-License-Identifier: Apache-2.0 */
/* urls.c - receives a worker's request, makes room in the quota for a new blob, and passes it to common/blob/grant.h.
 */
#include "api/blobs/urls.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/blobs/blobs.h"
#include "api/gateway.h"
#include "api/reply/errors.h"
#include "common/blob/grant.h"
#include "common/reclaim/reclaim.h"

#define BODY_MAX_BYTES (2UL << 20) /* the ETags of 10,000 parts */

struct signing {
    struct request    *request;
    struct buf         body;
    struct blob_grant *grant; /* owned */
};

static void on_start(struct request *r)
{
    const struct gateway *gw = request_gateway(r);
    struct signing       *s = xcalloc(1, sizeof *s);

    s->request = r;
    request_set_state(r, s);
    if (!gw->blobs || !blob_has_bucket(gw->blobs))
        request_fail(r, ERR_NO_BLOBS, "it has no MILLRACE_BLOB_BUCKET; use GET and PUT /blobs/NAME");
}

static void on_body(struct request *r, const char *bytes, size_t len)
{
    struct signing *s = request_state(r);

    if (s->body.len + len > BODY_MAX_BYTES)
        request_fail(r, ERR_TOO_LARGE, "this call takes a JSON object of at most 2 MiB");
    else
        buf_append(&s->body, bytes, len);
    request_set_memory(r, s->body.len, ERR_BUSY);
}

static void on_granted(void *ctx, enum err e, const struct fault *why)
{
    struct signing *s = ctx;

    request_gateway(s->request)->submits--;
    request_add_header(s->request, "Cache-Control", "no-store");
    if (e)
        request_fail_why(s->request, why);
    else
        request_answer(s->request, 200, "application/json", blob_grant_answer(s->grant));
}

static void on_space(void *ctx, bool has_dropped)
{
    struct signing *s = ctx;

    (void)has_dropped;
    blob_grant_run(s->grant, on_granted, s);
}

/* A tile's result has a name of the same form as a checkpoint, but a job that runs a program has no tiles. */
static void on_job(void *ctx, const struct store_reply *reply)
{
    struct signing *s = ctx;
    const char     *name = request_segment(s->request);
    int             kind = reply->answer == STORE_OK ? kind_find(reply->record->kind) : -1;

    if (kind >= 0 && kinds[kind]->runs_programs && strchr(name + JOB_ID_BYTES, '-')) {
        blob_grant_run(s->grant, on_granted, s);
        return;
    }
    request_gateway(s->request)->submits--;
    if (reply->answer == STORE_OK || reply->answer == STORE_GONE)
        request_fail(s->request, ERR_WRONG_STATE, "this blob is no checkpoint of a job; use DELETE /blobs/NAME");
    else
        answer_store_error(s->request, reply->answer);
}

static void on_end(struct request *r)
{
    struct gateway *gw = request_gateway(r);
    struct signing *s = request_state(r);
    struct fault    why;
    int64_t         size = 0;
    char            job[JOB_ID_BYTES];
    enum err e = blob_grant_new(gw->blobs, request_segment(r), s->body.data, s->body.len, &s->grant, &size, &why);

    if (!e && (uint64_t)size > gw->limits.result_max + RESULT_HEADER_MAX)
        e = fault_set(&why, ERR_TOO_LARGE, "the blob has %lld bytes, more than MILLRACE_RESULT_MAX", (long long)size);
    if (e) {
        request_fail_why(r, &why);
        return;
    }
    gw->submits++;
    snprintf(job, sizeof job, "%.*s", JOB_ID_BYTES - 1, request_segment(r));
    if (blob_grant_deletes(s->grant))
        store_get(gw->store, job, false, on_job, s);
    else if (size && blob_lack(gw->blobs, size).with_reserve)
        reclaim(gw->store, gw->blobs, size, size, on_space, s);
    else
        on_space(s, false);
}

static void on_gone(struct request *r)
{
    struct signing *s = request_state(r);

    if (!s)
        return;
    blob_grant_free(s->grant);
    buf_free(&s->body);
    free(s);
}

const struct handler blob_urls_handler = {on_start, on_body, on_end, on_gone};

/* SPDX-License-Identifier: Apache-2.0 */
/* result_files.c - turns result=JOB/FILE into blob=JOB/FILE, where JOB is an alias of the blob that has the result.
 *
 * So the message names an ordinary blob, which every worker can read and which the store keeps for the job. A result
 * that lies in Redis is written to a new blob, which belongs to the job like a large body.
 */
#include "api/submit/result_files.h"

#include <stdio.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/http/query.h"
#include "api/input/lent.h"
#include "api/input/spill.h"

enum err result_files_add(struct submit *s, const char *value, struct fault *why)
{
    struct result_files *f = &s->result_files;
    char                 given[JOB_ID_BYTES], job[JOB_ID_BYTES];
    size_t               i = 0;

    snprintf(given, sizeof given, "%s", value);
    if (!query_id(given, job) || value[JOB_ID_BYTES - 1] != '/' || !value[JOB_ID_BYTES])
        return fault_set(why, ERR_PARAM, "result must be JOB/FILE, with the id of a completed job, not '%.60s'", value);
    if (s->is_check)
        return fault_set(why, ERR_PARAM, "a schedule's job cannot have result; use result_of, which keeps the result");
    while (i < f->count && strcmp(f->jobs[i], job) != 0)
        i++;
    if (i == INPUT_BLOBS_MAX)
        return fault_set(why, ERR_PARAM, "a job has at most %d blobs, results among them", INPUT_BLOBS_MAX);
    if (i == f->count)
        memcpy(f->jobs[f->count++], job, JOB_ID_BYTES);
    return args_set(s->kind, s->args, "blob", value, why);
}

static enum err use_blob(struct submit *s, const char *job, const char *name, struct fault *why)
{
    size_t   got;
    uint64_t size;
    enum err e = *name ? spill_peek(s->spill, name, NULL, 0, &got, &size, why) : ERR_NO_BLOB;

    if (!e)
        spill_alias(s->spill, job, name);
    return e == ERR_NO_BLOB ? lent_refuse_gone(job, why) : e;
}

static enum err use_bytes(struct submit *s, const char *job, const struct store_reply *reply, struct fault *why)
{
    struct spilled *blob;
    enum err        e = spill_create(s->spill, NULL, (int64_t)reply->data_len, 0, &blob, why);

    if (e)
        return e;
    spill_alias(s->spill, job, spilled_name(blob));
    return spill_append(blob, reply->data, reply->data_len, why);
}

static void ask_next(struct submit *s);

static void end_lookup(struct submit *s, enum err e, const struct fault *why)
{
    s->gw->result_lookups--;
    if (e)
        submit_fail(s, e, why->detail);
    else if (!s->fn && !s->request) /* READ needs the request's headers */
        submit_fail(s, ERR_REQUEST, "the client has left");
    else
        ask_next(s);
}

static void on_blob(void *ctx, enum err e, const struct fault *why)
{
    struct submit             *s = ctx;
    const struct result_files *f = &s->result_files;
    struct fault               own;

    if (e)
        end_lookup(s, e, why);
    else
        end_lookup(s, use_blob(s, f->jobs[f->found - 1], f->blob, &own), &own);
}

static void on_lent(void *ctx, const struct store_reply *reply)
{
    struct submit       *s = ctx;
    struct result_files *f = &s->result_files;
    const char          *job = f->jobs[f->found++];
    struct fault         why;
    enum err             e = lent_check(job, reply, &why);

    if (e || reply->data) {
        end_lookup(s, e ? e : use_bytes(s, job, reply, &why), &why);
        return;
    }
    snprintf(f->blob, sizeof f->blob, "%s", reply->record->result_blob);
    spill_want(s->spill, f->blob, 0);
    spill_look_up(s->spill, on_blob, s);
}

static void ask_next(struct submit *s)
{
    const struct result_files *f = &s->result_files;

    if (f->found == f->count) {
        s->go(s, BLOBS);
        return;
    }
    s->gw->result_lookups++;
    store_lend(store_held(s->gw->store), f->jobs[f->found], access_sole_sender(&s->caller), on_lent, s);
}

void result_files_find(struct submit *s)
{
    struct fault why;
    enum err     e = s->result_files.count ? submit_leave_request(s, &why) : ERR_OK;

    if (!e && s->result_files.count && !s->gw->blobs)
        e = fault_set(&why, ERR_NO_BLOB, "result needs blobs, and this gateway has no MILLRACE_BLOB_DIR");
    if (e)
        submit_fail(s, e, why.detail);
    else
        ask_next(s);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* errors.c - one wording for each error that several routes return. */
#include "api/reply/errors.h"

#include <stdlib.h>

#include "api/gateway.h"
#include "common/buf.h"

void answer_store_error(struct request *r, enum store_answer answer)
{
    if (answer == STORE_FULL)
        request_fail(r, ERR_STORE_FULL,
                     "Redis has reached its maxmemory, or the outbox has reached MILLRACE_OUTBOX_MAX");
    else
        request_fail(r, ERR_STORE_DOWN, "Redis does not answer");
}

/* A request for a job that has no record. */
struct missing {
    struct request *request;
    bool            is_before_epoch;
};

static void on_why_gone(void *ctx, const struct store_reply *reply)
{
    struct missing *m = ctx;
    struct request *r = m->request;

    if (reply->answer == STORE_OK)
        request_fail(r, ERR_NOT_FOUND, reply->data);
    else if (m->is_before_epoch)
        request_fail(r, ERR_NOT_FOUND,
                     "there is no such job; Redis was restarted or lost its data after this id was made: a job that "
                     "is still queued will be known again as soon as a worker takes it, one that waits for a retry "
                     "or a later start within 512 s more");
    else
        request_fail(r, ERR_NOT_FOUND, "there is no such job, or its record has expired");
    free(m);
}

void answer_no_job_of(struct request *r, const char *id, const char *sender)
{
    struct store   *store = request_gateway(r)->store;
    struct missing *m = xmalloc(sizeof *m);

    *m = (struct missing){r, job_id_is_valid(id) && job_id_wall_ms(id) < store_epoch(store) / 1000};
    store_why_gone(store, id, sender, on_why_gone, m);
}

void answer_no_job(struct request *r, const char *id) { answer_no_job_of(r, id, NULL); }

void answer_no_group(struct request *r, const char *id)
{
    struct gateway *gw = request_gateway(r);

    if (job_id_wall_ms(id) < store_epoch(gw->store) / 1000)
        request_fail(r, ERR_NO_GROUP,
                     "there is no such group; Redis was restarted or lost its data after this id was made: a group "
                     "with queued jobs will be known again as soon as a worker takes one");
    else
        request_fail(r, ERR_NO_GROUP, "there is no such group, or it ended and has expired");
}

void answer_no_act(struct request *r, const char *id)
{
    (void)id;
    request_fail(r, ERR_NOT_FOUND, "there is no such act, or it has expired");
}

void answer_no_schedule(struct request *r, const char *id)
{
    (void)id;
    request_fail(r, ERR_NOT_FOUND, "there is no such schedule");
}

void answer_no_blob(struct request *r, const char *name)
{
    struct fault why;

    fault_set(&why, ERR_NOT_FOUND, "there is no blob '%.100s'", name);
    request_fail_why(r, &why);
}

void answer_job_error(struct request *r, enum store_answer answer)
{
    if (answer == STORE_GONE)
        answer_no_job(r, request_segment(r));
    else
        answer_store_error(r, answer);
}

const char *request_job_id(struct request *r)
{
    const char *id = request_segment(r);

    if (job_id_is_valid(id))
        return id;
    request_fail(r, ERR_NOT_FOUND, "the path names no job: an id is a UUID");
    return NULL;
}

const char *error_cause(const struct request *r, enum err err)
{
    if (err_general(err) != ERR_STORE_DOWN || !store_is_disk_full(request_gateway(r)->store))
        return NULL;
    return "The disk of the fleet's data folder is full; free some space there";
}

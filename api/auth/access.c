/* SPDX-License-Identifier: Apache-2.0 */
/* access.c - see the header. */
#include "api/auth/access.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/reply/errors.h"
#include "common/blob/blob.h"

enum part { NONE, OWN, ALL };
enum thing { NOTHING, JOB, GROUP, ACT, SCHEDULE, BLOB }; /* that the path names */

static const struct rule {
    enum part  may[ROLE_COUNT]; /* submit, read, admin, worker */
    enum thing thing;
} rules[ACCESS_COUNT] = {
    [ACCESS_UNSAID] = {{NONE, NONE, ALL, NONE}, NOTHING},
    [ACCESS_OPEN] = {{ALL, ALL, ALL, ALL}, NOTHING},
    [ACCESS_FLEET] = {{ALL, ALL, ALL, NONE}, NOTHING},
    [ACCESS_WATCH] = {{NONE, ALL, ALL, NONE}, NOTHING},
    [ACCESS_OPERATE] = {{NONE, NONE, ALL, NONE}, NOTHING},
    [ACCESS_SUBMIT] = {{OWN, NONE, ALL, NONE}, NOTHING},
    [ACCESS_LIST] = {{OWN, ALL, ALL, NONE}, NOTHING},
    [ACCESS_ACT] = {{OWN, NONE, ALL, NONE}, NOTHING},
    [ACCESS_SEE_JOB] = {{OWN, ALL, ALL, NONE}, JOB},
    [ACCESS_CHANGE_JOB] = {{OWN, NONE, ALL, NONE}, JOB},
    [ACCESS_SEE_GROUP] = {{OWN, ALL, ALL, NONE}, GROUP},
    [ACCESS_CHANGE_GROUP] = {{OWN, NONE, ALL, NONE}, GROUP},
    [ACCESS_SEE_ACT] = {{OWN, ALL, ALL, NONE}, ACT},
    [ACCESS_SEE_SCHEDULE] = {{OWN, ALL, ALL, NONE}, SCHEDULE},
    [ACCESS_CHANGE_SCHEDULE] = {{OWN, NONE, ALL, NONE}, SCHEDULE},
    [ACCESS_UPLOAD] = {{OWN, NONE, ALL, ALL}, NOTHING},
    [ACCESS_SEE_BLOB] = {{OWN, ALL, ALL, ALL}, BLOB},
    [ACCESS_CHANGE_BLOB] = {{OWN, NONE, ALL, ALL}, BLOB},
    [ACCESS_LIST_BLOBS] = {{NONE, ALL, ALL, ALL}, NOTHING},
    [ACCESS_PUT_RESULT] = {{NONE, NONE, ALL, ALL}, NOTHING},
};

static enum part part_of(const struct request *r)
{
    return rules[request_route(r)->access].may[request_caller(r)->role];
}

enum err access_check(const struct request *r, struct fault *why)
{
    if (part_of(r) != NONE)
        return ERR_OK;
    return fault_set(why, ERR_NOT_ALLOWED, "the role of this key is '%s'", role_name(request_caller(r)->role));
}

const char *access_only(const struct caller *c) { return c->role == ROLE_SUBMIT ? c->name : NULL; }

/* ---- ids that tell whose they are --------------------------------------------------------- */

void access_new_id(const struct request *r, char out[JOB_ID_BYTES])
{
    const char *name = request_caller(r)->name;

    owned_id_new(name ? name : "", out);
}

void access_own_key(const struct caller *c, char key[IDEMPOTENCY_BYTES])
{
    char digest[65];

    if (!*key || c->is_plain)
        return;
    digest_hex((struct digest_part[]){{c->name, strlen(c->name) + 1}, {key, strlen(key)}}, 2, digest);
    snprintf(key, IDEMPOTENCY_BYTES, "own:%s", digest);
}

bool access_has_id(const struct caller *c, const char *id)
{
    return !access_only(c) || owned_id_is_of(access_only(c), id);
}

bool access_has_program(const struct gateway *gw, const struct caller *c, const char *name)
{
    return !access_only(c) || c->is_recalled || (gw->blobs && blob_may_be_of(gw->blobs, name, c->name));
}

/* ---- jobs, which say it in their records ----------------------------------------------------- */

/* Of several jobs, one after the other. */
struct question {
    struct store *store;
    char         *only;         /* owned: their sender, if they are the caller's */
    char (*jobs)[JOB_ID_BYTES]; /* owned */
    size_t     count, next;
    access_fn *fn;
    void      *ctx;
};

static void ask(struct question *q);

static void conclude(struct question *q, enum store_answer answer)
{
    q->fn(q->ctx, answer);
    free(q->only);
    free(q->jobs);
    free(q);
}

static void on_record(void *ctx, const struct store_reply *reply)
{
    struct question *q = ctx;
    const char      *sender = reply->answer == STORE_OK ? reply->record->options[JOB_OPTION_sender] : NULL;

    if (reply->answer != STORE_OK)
        conclude(q, reply->answer);
    else if (!sender || strcmp(sender, q->only) != 0)
        conclude(q, STORE_GONE);
    else
        ask(q);
}

static void ask(struct question *q)
{
    if (q->next == q->count)
        conclude(q, STORE_OK);
    else
        store_get(q->store, q->jobs[q->next++], false, on_record, q);
}

static struct question *question_new(const struct gateway *gw, const char *only, size_t room, access_fn *fn, void *ctx)
{
    struct question *q = xcalloc(1, sizeof *q);

    *q = (struct question){.store = gw->store, .only = xstrdup(only), .fn = fn, .ctx = ctx};
    q->jobs = xcalloc(room, sizeof *q->jobs);
    return q;
}

/* Whether the blob is the caller's, as far as its name tells: the result of a job is for q to ask about. */
static bool is_own_blob(struct question *q, const char *name)
{
    if (!blob_name_is_valid(name))
        return false;
    if (strlen(name) < JOB_ID_BYTES)
        return owned_id_is_of(q->only, name);
    memcpy(q->jobs[q->count++], name, JOB_ID_BYTES - 1);
    return true;
}

void access_use_blobs(const struct gateway *gw, const struct caller *c, const char *const *names, size_t count,
                      access_fn *fn, void *ctx)
{
    struct question *q = question_new(gw, access_only(c) ? access_only(c) : "", count + 1, fn, ctx);
    bool             is_own = true;

    for (size_t i = 0; i < count && is_own && access_only(c); i++)
        is_own = blob_name_is_program(names[i]) ? access_has_program(gw, c, names[i]) : is_own_blob(q, names[i]);
    if (is_own)
        ask(q);
    else
        conclude(q, STORE_GONE);
}

void access_use_ends(const struct gateway *gw, const struct caller *c, const char *ids, access_fn *fn, void *ctx)
{
    size_t           len = strlen(ids); /* each takes JOB_ID_BYTES, with its comma */
    struct question *q = question_new(gw, access_only(c), len / JOB_ID_BYTES + 2, fn, ctx);

    for (size_t at = 0; at + JOB_ID_BYTES - 1 <= len; at += JOB_ID_BYTES) {
        memcpy(q->jobs[q->count], ids + at, JOB_ID_BYTES - 1);
        if (!owned_id_is_of(q->only, q->jobs[q->count])) /* else it is a group of his */
            q->count++;
    }
    ask(q);
}

/* ---- the path ------------------------------------------------------------------------------------ */

static void refuse(struct request *r)
{
    static void (*const answers[])(struct request * r, const char *id) = {[JOB] = answer_no_job,
                                                                          [GROUP] = answer_no_group,
                                                                          [ACT] = answer_no_act,
                                                                          [SCHEDULE] = answer_no_schedule,
                                                                          [BLOB] = answer_no_blob};

    request_log_refused(r, ERR_NOT_FOUND);
    answers[rules[request_route(r)->access].thing](r, request_segment(r));
}

static void on_known(void *ctx, enum store_answer answer)
{
    struct request *r = ctx;

    if (answer == STORE_OK)
        request_route(r)->handler->end(r);
    else if (answer == STORE_GONE)
        refuse(r);
    else
        answer_store_trouble(r, answer);
}

void access_end(struct request *r)
{
    enum thing       thing = rules[request_route(r)->access].thing;
    const char      *id = request_segment(r);
    struct question *q;
    bool             is_own;

    if (part_of(r) != OWN || thing == NOTHING || (thing != BLOB && !job_id_is_valid(id))) { /* it says what an id is */
        request_route(r)->handler->end(r);
        return;
    }
    q = question_new(request_gateway(r), access_only(request_caller(r)), 1, on_known, r);
    if (thing == JOB)
        memcpy(q->jobs[q->count++], id, JOB_ID_BYTES);
    is_own = thing == JOB || (thing == BLOB ? is_own_blob(q, id) : access_has_id(request_caller(r), id));
    if (is_own)
        ask(q);
    else
        conclude(q, STORE_GONE);
}

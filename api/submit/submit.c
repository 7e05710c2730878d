/* SPDX-License-Identifier: Apache-2.0 */
/* submit.c - the steps that take every new job from its request to its answer. Start with the table in go(). */
#include "api/submit/submit.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/admit.h"
#include "api/http/query.h"
#include "api/input/body.h"
#include "api/queue/capacity.h"
#include "api/queue/spares.h"
#include "api/submit/commit.h"
#include "api/submit/group_names.h"
#include "api/submit/identity.h"
#include "api/submit/message.h"
#include "api/submit/named_blobs.h"
#include "api/submit/objects.h"
#include "api/submit/refusals.h"
#include "api/submit/result_files.h"

static void go(struct submit *s, enum step step);

static struct submit *submit_new(struct gateway *gw, struct request *r, const struct caller *caller)
{
    struct submit *s = xcalloc(1, sizeof *s);

    s->go = go;
    s->gw = gw;
    s->request = r;
    s->arrival_ms = r ? request_arrival_ms(r) : 0;
    s->msg = msg_new();
    s->spill = spill_new(gw);
    caller_copy(caller, &s->caller);
    spill_confine(s->spill, &s->caller);
    s->sender = s->caller.name ? s->caller.name : "";
    return s;
}

static void submit_free(struct submit *s)
{
    body_free(s->body);
    taken_free(&s->input);
    objects_free(s);
    free(s->args);
    spill_free(s->spill);
    msg_free(s->msg);
    options_fini(&s->options);
    caller_free(&s->caller);
    free(s->group_name);
    free(s->withheld);
    free(s);
}

void submit_refuse_input(struct submit *s, const struct fault *why)
{
    if (spill_unproven(s->spill)) { /* the error may reveal the shape of another sender's result */
        s->withheld = xmemdup(why, sizeof *why);
        go(s, ACCESS);
    } else {
        submit_fail(s, why->err, why->detail);
    }
}

static void read_input(struct submit *s)
{
    struct fault why;

    if (message_read_input(s, &why))
        submit_refuse_input(s, &why);
    else
        go(s, OBJECTS);
}

static void build_job(struct submit *s)
{
    struct fault why;
    enum err     e = message_build(s, &why);

    if (!e && s->request)
        e = request_copy_header(s->request, "traceparent", s->msg->traceparent, TRACEPARENT_BYTES, &why);
    if (!e && !s->fn)
        e = request_copy_header(s->request, "Idempotency-Key", s->msg->idempotency, IDEMPOTENCY_BYTES, &why);
    if (!e && *s->msg->idempotency && !s->fn && s->kind_id == KIND_ID_run)
        e = request_copy_header(s->request, "Millrace-Digest", s->stated_digest, sizeof s->stated_digest, &why);
    if (e)
        submit_refuse_input(s, &why);
    else
        go(s, CAPACITY);
}

static void on_capacity(void *ctx)
{
    struct submit *s = ctx;
    struct fault   why;

    if (capacity_check(s->gw->capacity, s->kind_id, s->msg, &why))
        submit_fail(s, why.err, why.detail);
    else
        go(s, SEAL);
}

static void check_capacity(struct submit *s)
{
    char *const *options = s->msg->options;

    if (store_may_evict(s->gw->store) && store_percent_full(s->gw->store) >= STORE_NEARLY_FULL)
        submit_fail(s, ERR_STORE_FULL, "Redis is nearly full, and would evict jobs; set maxmemory-policy noeviction");
    else if (options[JOB_OPTION_cores] || options[JOB_OPTION_memory] || options[JOB_OPTION_memory_max])
        capacity_ask(s->gw->capacity, on_capacity, s);
    else
        go(s, SEAL);
}

static void on_sealed(void *ctx, enum err e, const struct fault *why)
{
    if (e)
        submit_fail(ctx, e, why->detail);
    else
        go(ctx, ACCESS);
}

static void seal_blobs(struct submit *s)
{
    if (spill_count(s->spill) && !s->is_check)
        spill_seal(s->spill, NULL, on_sealed, s);
    else
        go(s, ACCESS);
}

static void on_blob_access(void *ctx, enum store_answer answer)
{
    struct submit *s = ctx;

    if (answer == STORE_GONE)
        submit_fail(s, ERR_NO_BLOB, "a blob that is to be input does not exist");
    else if (answer != STORE_OK)
        submit_fail(s, ERR_STORE_DOWN, NO_STORE);
    else if (s->withheld)
        submit_fail(s, s->withheld->err, s->withheld->detail);
    else
        go(s, IDENTITY);
}

static void on_after_access(void *ctx, enum store_answer answer)
{
    struct submit *s = ctx;

    if (answer == STORE_GONE) {
        submit_fail(s, ERR_NO_AFTER, NO_AFTER);
    } else if (answer != STORE_OK) {
        submit_fail(s, ERR_STORE_DOWN, NO_STORE);
    } else {
        char  *names[INPUT_BLOBS_MAX];
        size_t count = message_named_blobs(s, names);

        access_use_blobs(s->gw, &s->caller, (const char *const *)names, count, on_blob_access, s);
        while (count)
            free(names[--count]);
    }
}

static void check_access(struct submit *s)
{
    const char *after = s->msg->options[JOB_OPTION_after];

    if (s->withheld)
        access_use_dependencies(s->gw, &s->caller, spill_unproven(s->spill), on_blob_access, s);
    else if (!access_sole_sender(&s->caller))
        go(s, IDENTITY);
    else if (*s->group && !access_has_id(&s->caller, s->group))
        submit_fail(s, ERR_NO_GROUP, NO_GROUP);
    else
        access_use_dependencies(s->gw, &s->caller, after ? after : "", on_after_access, s);
}

static void on_quota(void *ctx, const struct denial *no)
{
    struct submit *s = ctx;

    s->has_quota = !no;
    if (no)
        s->outcome = (struct outcome){.err = no->why.err, .detail = no->why.detail, .denial = no};
    go(s, no ? ANSWER : RECORD);
}

static void reserve_quota(struct submit *s)
{
    const char *name;

    s->input_bytes = (int64_t)s->msg->body_len;
    for (size_t i = 0; i < spill_count(s->spill); i++)
        s->input_bytes += spill_info(s->spill, i, &name)->size;
    quota_admit_job(s->gw, &s->caller, s->msg, s->input_bytes, s->first_denial, on_quota, s);
}

static void answer_sender(struct submit *s)
{
    s->gw->submits--;
    if (s->outcome.err && s->has_quota)
        quota_release(s->gw, &s->caller, s->msg->id);
    spill_drop(s->spill); /* the blobs of a refused or repeated job */
    spare_abandon(s->spare);
    if (!s->fn && s->request) {
        submit_respond(s->request, &s->outcome);
        return; /* on_gone frees s */
    }
    if (!s->is_check)
        refusals_count(s->gw, s->outcome.err);
    if (s->fn)
        s->fn(s->ctx, &s->outcome);
    submit_free(s);
}

/* Each step ends by calling go or submit_fail, at once or from its callback. */
static void go(struct submit *s, enum step step)
{
    static void (*const steps[])(struct submit *) = {
        [NAMES] = group_names_find,       /* turns the names of groups into ids */
        [RESULTS] = result_files_find,    /* finds the blobs for result= */
        [BLOBS] = named_blobs_find,       /* looks up the blobs that the job names */
        [READ] = read_input,              /* ends the body */
        [OBJECTS] = objects_find,         /* checks access to s3:// objects, and pins the versions of inputs */
        [BUILD] = build_job,              /* validates the job and builds its message */
        [CAPACITY] = check_capacity,      /* 400 if no live worker is large enough; 503 if Redis would evict */
        [SEAL] = seal_blobs,              /* makes a large input durable */
        [ACCESS] = check_access,          /* the role submit cannot use other senders' groups, jobs or blobs */
        [IDENTITY] = identity_assign,     /* before QUOTA, which lets a repeat pass */
        [EARLIER] = objects_find_earlier, /* only after a failed lookup: answers a repeat all the same */
        [QUOTA] = reserve_quota,          /* 429 if the sender is over a limit */
        [RECORD] = commit_record,         /* creates an unconfirmed record, or finds the earlier job */
        [PUBLISH] = commit_publish,       /* waits for the broker's confirm */
        [ACCEPT] = commit_accept,         /* counts the job, in the outbox if unconfirmed; saves a spare copy */
        [ANSWER] = answer_sender,         /* every error jumps here */
    };

    s->step = step;
    steps[step](s);
}

/* ---- the two ways in: a request for one job, and a job spec ---- */

static void on_start(struct request *r)
{
    struct submit *s = submit_new(request_gateway(r), r, request_caller(r));
    struct fault   why;

    request_set_state(r, s);
    s->client = &s->request;
    if (message_read_head(s, &why) || store_check_safe(s->gw->store, &why))
        request_fail_why(r, &why);
}

static void on_body(struct request *r, const char *bytes, size_t len)
{
    struct submit *s = request_state(r);
    struct fault   why;

    if (message_feed(s, bytes, len, &why))
        request_fail_why(r, &why);
    else
        request_set_memory(r, body_memory(s->body), ERR_BUSY);
}

static void on_end(struct request *r)
{
    struct submit *s = request_state(r);

    if (body_wait(s->body))
        return;
    s->gw->submits++;
    go(s, NAMES);
}

/* A job past RECEIVE runs to its end without the client, because its message may be published already. */
static void on_gone(struct request *r)
{
    struct submit *s = request_state(r);

    s->request = NULL;
    if (s->step == RECEIVE || s->step == ANSWER)
        submit_free(s);
}

const struct handler submit_handler = {on_start, on_body, on_end, on_gone};

static void start_spec(struct submit *s, const struct job_spec *spec, submit_fn *fn, void *ctx)
{
    struct fault why;

    s->fn = fn;
    s->ctx = ctx;
    s->first_denial = spec->first_denial;
    s->client = spec->client;
    s->claim_output = spec->claim_output;
    s->is_check = spec->is_check;
    spill_keep_order(s->spill, spec->lookups);
    s->gw->submits++;
    /* Before any step that waits, so that the later line of a batch is refused. With reuse, the digest is needed. */
    if (message_read_spec(s, spec, &why) ||
        (!identity_may_reuse(s->options.values) && identity_claim_output(s, s->options.values, &why)))
        submit_fail(s, why.err, why.detail);
    else
        go(s, NAMES);
}

void submit_spec(struct request *r, const struct job_spec *spec, submit_fn *fn, void *ctx)
{
    if (request_has_lost_key(r))
        fn(ctx, &(struct outcome){.err = ERR_KEY, .detail = "the key of this call was removed or changed meanwhile"});
    else
        start_spec(submit_new(request_gateway(r), r, request_caller(r)), spec, fn, ctx);
}

void submit_for(struct gateway *gw, struct request *r, const char *sender, const struct job_spec *spec, submit_fn *fn,
                void *ctx)
{
    struct caller caller;

    if (!caller_recall(sender, gw, &caller)) {
        fn(ctx, &(struct outcome){.err = ERR_WRONG_STATE,
                                  .detail = "its sender now has no key that may send jobs; give that name a key "
                                            "with the role submit, or make the schedule again with another key"});
        return;
    }
    start_spec(submit_new(gw, r, &caller), spec, fn, ctx);
    caller_free(&caller);
}

/* Only /matrix_multiplication and /enqueue have a kind in their route. */
static int accepted_status(const struct request *r)
{
    return request_route(r)->kind && request_gateway(r)->settings.accepted_status == ACCEPTED_STATUS_200 ? 200 : 202;
}

void submit_respond(struct request *r, const struct outcome *o)
{
    char              path[64] = "/jobs/";
    const char *const parts[] = {"{\"id\":\"",
                                 o->id,
                                 "\",\"kind\":\"",
                                 o->kind,
                                 "\",\"state\":\"",
                                 o->state,
                                 o->is_held ? "\",\"held\":\"outbox" : "",
                                 o->is_reused ? "\",\"reused\":true" : "\"",
                                 ",\"links\":{\"self\":\"",
                                 request_prefix(r),
                                 path,
                                 "\",\"result\":\"",
                                 request_prefix(r),
                                 path,
                                 "/result\"}"};
    struct buf        body = {0};

    if (o->denial) {
        quota_refuse(r, o->denial);
        return;
    }
    if (o->err) {
        request_fail(r, o->err, o->detail);
        return;
    }
    memcpy(path + 6, o->id, JOB_ID_BYTES);
    buf_reserve(&body, 256);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) /* printf would cost 0.5 us per job */
        buf_text(&body, parts[i]);
    buf_text(&body, "}\n");
    request_add_header(r, "Location", path);
    request_answer(r, accepted_status(r), "application/json", &body);
}

enum err submit_leave_request(struct submit *s, struct fault *why)
{
    struct request *r = s->request;

    if (!s->fn || !r)
        return ERR_OK;
    s->request = NULL;
    return request_copy_header(r, "traceparent", s->msg->traceparent, TRACEPARENT_BYTES, why);
}

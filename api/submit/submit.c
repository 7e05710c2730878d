/* SPDX-License-Identifier: Apache-2.0 */
/* submit.c - the one way a job comes in: by a call of its own, or as one of many (submit.h).
 *
 *   head: kind, parameters, how the body is read     (start)
 *   body: read as it arrives; what is large goes to blobs (body.c, spill.c)
 *   end:  checked as a whole -> struct msg           (end)
 *         seal the blobs -> create -> publish -> accept -> 202
 *                                        \-> not confirmed: outbox -> 202 held
 *         a small job: in a bundle (bundler.c) -> 202
 *
 * A 202 is given only when the store accepted the job, and that happens only
 * after the broker confirmed its message or the outbox took it. A job that is
 * not accepted leaves no blob, but where its message may be out: then a sweep
 * removes them in its time.
 */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "api/callbacks/callbacks.h"
#include "api/input/ahead.h"
#include "api/auth/auth.h"
#include "api/input/body.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/queue/bundler.h"
#include "api/queue/capacity.h"
#include "api/queue/delayed.h"
#include "api/queue/relay.h"
#include "api/submit/options.h"
#include "api/http/query.h"
#include "api/auth/program_auth.h"
#include "api/input/spill.h"
#include "api/submit/submit.h"
#include "api/queue/lane_router.h"
#include "common/job/bundle.h"
#include "common/clock.h"
#include "common/faultpoint.h"
#include "common/log.h"
#include "common/store/tally.h"

#define NO_GROUP "there is no such group, or it ended and has expired"
#define NO_OTHER "after names a job or group that is not there, or ended and has expired"

struct submit {
    struct request         *request; /* NULL: none has brought it, or that has gone */
    struct gateway         *gw;
    const struct kind_spec *kind;
    int                     kind_id;
    struct args            *args;                /* owned, until the message is made */
    struct wishes           options;             /* owned */
    char                    group[JOB_ID_BYTES]; /* that it is to be a member of, "" of none */
    struct spill           *spill;               /* owned: the blobs of this input */
    struct body            *body;                /* owned, as long */
    struct taken            input;               /* owned */
    struct msg             *msg;                 /* owned */
    double                  work_us;             /* that it computes, by its kind's reckoning */
    uint64_t                result_bytes;        /* at most */
    bool                    is_under_way;        /* all of it is read, and nothing told yet */
    bool                    has_record;          /* made before the message */
    int64_t                 published_us;        /* mono */
    bool                    is_held;             /* in the outbox, not confirmed */
    bool                    is_reused;           /* answered with an earlier job */
    struct caller           caller;              /* owned: who submits it; the request may be gone before it is told */
    const char             *sender;              /* his name, or ""; borrowed */
    enum job_state          state;               /* of the job that an earlier request with this key has made */
    const struct job_spec     *order;               /* of one of many, borrowed while it is read; NULL: the call has one */
    bool                    is_order;            /* it is one of many, and freed when it has been told */
    bool                    is_check;            /* of its order */
    struct denial          *first_denial;        /* of its order */
    struct fault           *withheld;            /* owned: told only if the results that it names are his */
    bool                    is_admitted;         /* it has room within the limits of its key, under the id of msg */
    bool                    is_named;            /* its id follows from its key */
    submit_fn              *told;                /* hears once what became of it */
    void                   *ctx;
};

/* ---- the head ----------------------------------------------------------- */

static enum err set_group(struct submit *s, const char *value, struct fault *why)
{
    if (*s->group)
        return fault_set(why, ERR_PARAM, "the parameter group is given twice");
    if (!query_id(value, s->group))
        return fault_set(why, ERR_NOT_FOUND, "there is no group '%.60s': an id is a UUID", value);
    return ERR_OK;
}

static enum err set_parameter(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct submit *s = ctx;
    enum err       e;

    if (strcmp(name, "group") == 0)
        return set_group(s, value, why);
    if (wishes_take(&s->options, name, value, &e, why))
        return e;
    return args_set(s->kind, s->args, name, value, why);
}

static enum err set_kind(struct submit *s, const char *name, struct fault *why)
{
    s->kind_id = kind_find(name);
    if (s->kind_id < 0)
        return fault_set(why, ERR_NOT_FOUND, "there is no kind '%.60s'", name);
    s->kind = kinds[s->kind_id];
    s->args = xmalloc(sizeof *s->args);
    args_init(s->args);
    return ERR_OK;
}

/* All parameters are there. */
static enum err settle_head(struct submit *s, const struct body_head *body, struct fault *why)
{
    enum err    e = ERR_OK;
    const char *callback, *shown;

    if (s->kind_id == KIND_ID_run && s->request)
        e = program_auth_check(s->request, &shown, why);
    if (s->kind_id == KIND_ID_run && !e)
        e = program_auth_choose(s->gw, s->args, s->sender, why);
    if (!e)
        e = wishes_settle(&s->options, s->kind, &s->gw->limits, s->args, why);
    callback = wishes_value(&s->options, JOB_OPTION_callback);
    if (!e && callback)
        e = callback_check(s->gw, callback, why);
    if (!e)
        e = body_new(body, s->gw, s->kind, s->spill, &s->body, why);
    return e;
}

static enum err read_head(struct submit *s, struct fault *why)
{
    const struct route    *route = request_route(s->request);
    const struct body_head body = body_head_of(s->request);
    enum err               e = set_kind(s, route->kind ? route->kind : request_segment(s->request), why);

    if (!e)
        e = request_each_query(s->request, set_parameter, s, why);
    return e ? e : settle_head(s, &body, why);
}

/* r: NULL for a job that no request brings. ctx NULL: it is the job itself. */
static struct submit *submit_new(struct gateway *gw, struct request *r, const struct caller *caller, submit_fn *told,
                                 void *ctx)
{
    struct submit *s = xcalloc(1, sizeof *s);

    s->request = r;
    s->gw = gw;
    s->spill = spill_new(gw);
    caller_copy(caller, &s->caller);
    spill_confine(s->spill, &s->caller);
    s->sender = s->caller.name ? s->caller.name : "";
    s->told = told;
    s->ctx = ctx ? ctx : s;
    return s;
}

static submit_fn answer;

static void submit_start(struct request *r)
{
    struct submit *s = submit_new(request_gateway(r), r, request_caller(r), answer, NULL);
    struct fault   why;

    request_set_state(r, s);
    if (read_head(s, &why))
        request_fail_why(r, &why);
}

/* ---- the body ----------------------------------------------------------- */

static void submit_body(struct request *r, const char *bytes, size_t len)
{
    struct submit *s = request_state(r);
    struct fault   why;

    if (!body_feed(s->body, bytes, len, &why))
        return;
    body_free(s->body);
    s->body = NULL;
    spill_drop(s->spill); /* now: the rest of the body may take its time */
    request_fail_why(r, &why);
}

/* ---- the whole ---------------------------------------------------------- */

/* input: its refs end with a NUL, if it has any. */
static enum err check_limits(struct submit *s, const struct taken *input, struct fault *why)
{
    struct input in = {input->body.data, input->body.len, input->refs.len ? input->refs.data : ""};
    int64_t      timeout = args_common(s->kind, s->args, "timeout");

    if (timeout > s->gw->settings.timeout_max_s)
        return fault_set(why, ERR_PARAM, "timeout is %lld seconds; at most %lld are given", (long long)timeout,
                         (long long)s->gw->settings.timeout_max_s);
    s->work_us = s->kind->work_us ? s->kind->work_us(s->args, &in) : 0;
    return s->kind->check(s->args, &in, &s->gw->limits, &s->result_bytes, why);
}

/* The message of a job with result_of names only the blobs of its parameters. work.lua adds the results later. */
static enum err check_with_results(struct submit *s, struct fault *why)
{
    struct taken preview;
    enum err     e = body_preview_results(s->body, s->args, &preview, why);

    buf_append(&preview.refs, "", 1);
    if (!e)
        e = check_limits(s, &preview, why);
    buf_free(&preview.refs);
    return e;
}

static enum err finish_input(struct submit *s, struct fault *why)
{
    bool     has_results = wishes_value(&s->options, JOB_OPTION_result_of);
    enum err e;

    if (has_results)
        body_expect_results(s->body);
    e = body_end(s->body, s->args, &s->input, why);
    assert(s->input.refs.len < MSG_REFS_BYTES);
    if (s->input.refs.len)
        buf_append(&s->input.refs, "", 1); /* read as text from here on */
    if (!e)
        e = args_complete(s->kind, s->args, why);
    if (has_results && !s->kind->raw_max) /* results may come in a blob. An earlier error keeps its released code */
        return fault_set(why, e ? e : ERR_BODY,
                         "jobs of kind %s cannot take results as their input; use after in place of result_of to "
                         "wait for other jobs",
                         s->kind->name);
    if (e)
        return e;
    return has_results ? check_with_results(s, why) : check_limits(s, &s->input, why);
}

enum err submit_copy_header(const struct request *r, const char *name, char *out, size_t room, struct fault *why)
{
    const char *value = request_header(r, name);

    if (!value)
        return ERR_OK;
    if (strlen(value) >= room)
        return fault_set(why, ERR_REQUEST, "the header %s has %zu bytes; at most %zu are taken", name, strlen(value),
                         room - 1);
    for (const char *c = value; *c; c++)
        if (*c < 0x20 || *c > 0x7e)
            return fault_set(why, ERR_REQUEST, "the header %s takes printable ASCII only", name);
    memcpy(out, value, strlen(value) + 1);
    return ERR_OK;
}

/* A name that is too long, or is no text, is that of no sender. */
static void put_sender(const struct submit *s, struct msg *m)
{
    struct fault why;

    if (*s->sender && !job_option_check(JOB_OPTION_sender, s->sender, &why))
        m->options[JOB_OPTION_sender] = xstrdup(s->sender);
}

/* Fills s->msg from what was read; the input moves into it. */
static enum err make_message(struct submit *s, struct fault *why)
{
    struct msg *m = s->msg = msg_new();
    struct buf  params = {0};
    int64_t     deadline = args_common(s->kind, s->args, "deadline");
    int64_t     attempts = args_common(s->kind, s->args, "attempts");
    enum err    e;

    job_id_new(m->id);
    job_copy_new(m->copy);
    strcpy(m->kind, s->kind->name);
    strcpy(m->content_type, "application/octet-stream");
    m->created_ms = wall_ms();
    m->deadline_ms = deadline < 0 ? 0 : m->created_ms + deadline * 1000;
    m->attempts_max = attempts < 0 ? 0 : attempts;
    memcpy(m->group, s->group, sizeof m->group);
    wishes_move(&s->options, m);
    put_sender(s, m);
    args_to_json(s->kind, s->args, &params);
    free(m->params);
    m->params = buf_detach(&params);
    m->body_len = s->input.body.len;
    m->body = m->body_len ? buf_detach(&s->input.body) : NULL;
    if (s->input.refs.len) {
        free(m->refs);
        m->refs = buf_detach(&s->input.refs);
    }
    e = delayed_check(m, why);
    if (!e)
        e = lane_router_check(s->gw->lane_router, m, why);
    if (!e && s->request)
        e = submit_copy_header(s->request, "traceparent", m->traceparent, sizeof m->traceparent, why);
    if (s->order)
        snprintf(m->idempotency, sizeof m->idempotency, "%s", s->order->key);
    else if (!e)
        e = submit_copy_header(s->request, "Idempotency-Key", m->idempotency, sizeof m->idempotency, why);
    if (!s->order) /* else the id of the job has the sender in it */
        access_own_key(&s->caller, m->idempotency);
    return e;
}

/* Whether an earlier job with the same input will do. */
static bool may_reuse(const struct submit *s)
{
    const char *value = s->msg->options[JOB_OPTION_reuse];

    return value && strcmp(value, "0") != 0;
}

/* Jobs that differ in these have other inputs, or another fate. */
static void add_what_it_waits_for(struct buf *out, const struct msg *m)
{
    static const int waits[] = {JOB_OPTION_result_of, JOB_OPTION_after, JOB_OPTION_after_any, JOB_OPTION_delay,
                                JOB_OPTION_not_before};

    for (size_t i = 0; i < sizeof waits / sizeof *waits; i++)
        if (m->options[waits[i]])
            buf_printf(out, "%s=%s\n", job_options[waits[i]].name, m->options[waits[i]]);
}

/* What a repeated request must agree in, and with reuse no more than what the result depends on. The blobs that came
 * with this one have names of their own each time: their checksums stand for them. Blobs that it only named are what
 * they are called. */
static void fill_digest(struct submit *s)
{
    struct msg *m = s->msg;
    char       *refs = xstrdup(m->refs), *at;
    const char *name;
    struct buf  options = {0};
    const char *whose = s->kind_id == KIND_ID_run || !s->caller.is_plain ? s->sender : "";

    if (may_reuse(s)) {
        buf_append(&options, whose, strlen(whose) + 1); /* not the results of others, or of their programs */
        add_what_it_waits_for(&options, m);
    } else if (job_options_pack(&options, m->options)) {
        buf_append(&options, "", 1);
    }

    for (size_t i = 0; i < spill_count(s->spill); i++) {
        const struct blob_info *info = spill_info(s->spill, i, &name);

        static_assert(CHECKSUM_BYTES <= JOB_ID_BYTES, "a checksum fits where a name was");
        while ((at = strstr(refs, name))) {
            memset(at, ' ', strlen(name));
            memcpy(at, info->sum, strlen(info->sum));
        }
    }
    digest_hex((struct digest_part[]){{m->kind, strlen(m->kind) + 1},
                                      {m->params, strlen(m->params) + 1},
                                      {refs, *refs ? strlen(refs) + 1 : 0},
                                      {m->group, *m->group ? strlen(m->group) + 1 : 0},
                                      {options.data, options.len},
                                      {m->body, m->body_len}},
               6, m->digest);
    free(refs);
    buf_free(&options);
}

static void on_created(void *ctx, const struct store_reply *reply);
static void submit_fail(struct submit *s, enum err err, const char *detail);
static void publish(struct submit *s, bool in_bundle);
static void tell(struct submit *s, const struct outcome *outcome);

/* Whether it travels with others. */
static bool is_small(const struct submit *s)
{
    return !spill_count(s->spill) && bundler_accepts(s->gw->bundler, s->kind_id, s->msg, s->work_us, s->result_bytes);
}

static int64_t small_us(const struct submit *s) { return 1 + (int64_t)s->work_us; }

static void record_job(struct submit *s)
{
    struct buf  own = {0};
    const char *name;

    for (size_t i = 0; i < spill_count(s->spill); i++) {
        spill_info(s->spill, i, &name);
        buf_printf(&own, "%s%s", i ? " " : "", name);
    }
    FAULT_POINT("submit-create", 0);
    s->has_record = true;
    lane_router_expect(s->gw->lane_router, s->msg, is_small(s) ? small_us(s) : 0);
    store_create(s->gw->store, s->msg, own.len ? own.data : "", on_created, s);
    buf_free(&own);
}

/* One of many is called by its key and what it is. So nothing has to be looked up for a small one: when it is sent
 * again its message is, too, under the same id, and whoever meets both makes one job of them. The number at the end of
 * its key stands in front of what only it has: so the ids of a call are in the order of its jobs. */
static void name_by_key(struct submit *s)
{
    struct msg *m = s->msg;
    const char *colon = strrchr(m->idempotency, ':');
    size_t      len = colon ? (size_t)(colon - m->idempotency) : strlen(m->idempotency);
    char        call[65], number[24], hex[65];

    snprintf(number, sizeof number, "%010llx", colon ? strtoull(colon + 1, NULL, 10) & 0xffffffffff : 0);
    digest_hex((struct digest_part[]){{s->sender, strlen(s->sender) + 1}, {m->idempotency, len}}, 2, call);
    digest_hex((struct digest_part[]){{s->sender, strlen(s->sender) + 1},
                                      {m->idempotency, strlen(m->idempotency) + 1},
                                      {m->digest, strlen(m->digest)}},
               3, hex);
    snprintf(m->id, sizeof m->id, "%.8s-%.4s-8%.3s-a%.3s-%.12s", call, number, number + 4, number + 7, hex);
    m->idempotency[0] = 0;
}

/* A small job gets its record with those that travel with it. */
static void create(struct submit *s)
{
    struct msg *m = s->msg;

    m->epoch = store_epoch(s->gw->store);
    if (!may_reuse(s) && is_small(s) && lane_router_assign_small(s->gw->lane_router, m, small_us(s))) {
        if (!*m->idempotency)
            m->digest[0] = 0;
        publish(s, true);
        return;
    }
    if (s->is_named) /* one that travels alone is looked up as any other */
        memcpy(m->idempotency, m->id, JOB_ID_BYTES);
    record_job(s);
}

static int64_t input_bytes(const struct submit *s)
{
    int64_t     bytes = (int64_t)s->msg->body_len;
    const char *name;

    for (size_t i = 0; i < spill_count(s->spill); i++)
        bytes += spill_info(s->spill, i, &name)->size;
    return bytes;
}

static void on_room(void *ctx, const struct denial *no)
{
    struct submit *s = ctx;

    s->is_admitted = !no;
    if (no)
        tell(s, &(struct outcome){.err = no->why.err, .detail = no->why.detail, .denial = no});
    else
        create(s);
}

/* Its id and its key are final, so the limits can tell a repeated job from a new one. */
static void find_room(struct submit *s)
{
    quota_admit_job(s->gw, &s->caller, s->msg, input_bytes(s), s->first_denial, on_room, s);
}

/* The key of the earlier job, or of one that is to be made. */
static void on_reusable(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    if (reply->answer != STORE_OK) {
        submit_fail(s, ERR_STORE_DOWN, "Redis does not answer; nothing was accepted");
        return;
    }
    snprintf(s->msg->idempotency, sizeof s->msg->idempotency, "%.*s", (int)reply->data_len, (const char *)reply->data);
    find_room(s);
}

static void end_check(struct submit *s);

static void create_or_reuse(struct submit *s)
{
    char key[80];

    if (may_reuse(s) && *s->msg->group) {
        submit_fail(s, ERR_PARAM, "reuse and group do not go together: an earlier job cannot join a group");
    } else if (may_reuse(s) && s->msg->options[JOB_OPTION_callback]) {
        submit_fail(s, ERR_PARAM, "reuse and callback do not go together: an earlier job does not end again");
    } else if (s->is_check) {
        end_check(s);
    } else if (!may_reuse(s)) {
        s->is_named = *s->msg->idempotency && s->is_order;
        if (*s->msg->idempotency)
            fill_digest(s);
        if (s->is_named)
            name_by_key(s);
        find_room(s);
    } else {
        fill_digest(s);
        snprintf(key, sizeof key, "reuse:%s", s->msg->digest);
        store_reuse(s->gw->store, key, on_reusable, s);
    }
}

/* Whether the blob came with this very job. */
static bool is_spilled(const struct submit *s, const char *name)
{
    const char *ours = "";

    for (size_t i = 0; i < spill_count(s->spill) && strcmp(ours, name) != 0; i++)
        spill_info(s->spill, i, &ours);
    return !strcmp(ours, name);
}

static void on_usable(void *ctx, enum store_answer answer)
{
    struct submit *s = ctx;

    if (answer == STORE_OK && s->withheld)
        submit_fail(s, s->withheld->err, s->withheld->detail);
    else if (answer == STORE_OK)
        create_or_reuse(s);
    else if (answer == STORE_GONE)
        submit_fail(s, ERR_NO_BLOB, "a blob that is to be input does not exist");
    else
        submit_fail(s, ERR_STORE_DOWN, "Redis does not answer; nothing was accepted");
}

static void use_blobs(struct submit *s)
{
    char       *names[INPUT_BLOBS_MAX];
    const char *foreign[INPUT_BLOBS_MAX];
    int         count = *s->msg->refs ? input_blobs(s->msg->refs, names) : 0;
    size_t      used = 0;

    for (int i = 0; i < count; i++)
        if (!is_spilled(s, names[i]))
            foreign[used++] = names[i];
    access_use_blobs(s->gw, &s->caller, foreign, used, on_usable, s);
    for (int i = 0; i < count; i++)
        free(names[i]);
}

static void on_others(void *ctx, enum store_answer answer)
{
    struct submit *s = ctx;

    if (answer == STORE_OK)
        use_blobs(s);
    else if (answer == STORE_GONE)
        submit_fail(s, ERR_NOT_FOUND, NO_OTHER);
    else
        submit_fail(s, ERR_STORE_DOWN, "Redis does not answer; nothing was accepted");
}

/* What belongs to others is not there for who sees only what is his own. */
static void admit(struct submit *s)
{
    const char *after = s->msg->options[JOB_OPTION_after];

    if (!access_only(&s->caller))
        create_or_reuse(s);
    else if (*s->msg->group && !access_has_id(&s->caller, s->msg->group))
        submit_fail(s, ERR_NOT_FOUND, NO_GROUP);
    else
        access_use_ends(s->gw, &s->caller, after ? after : "", on_others, s);
}

static void on_spilled(void *ctx, enum err e, const struct fault *why)
{
    struct submit *s = ctx;

    if (e)
        submit_fail(s, e, why->detail);
    else
        admit(s);
}

/* The input is complete, and the job one that a worker can run. */
static void take_in(struct submit *s)
{
    if (spill_count(s->spill) && !s->is_check)
        spill_seal(s->spill, NULL, on_spilled, s);
    else
        admit(s);
}

static void on_served(void *ctx)
{
    struct submit *s = ctx;
    struct fault   why;

    if (capacity_check(s->gw->capacity, s->kind_id, s->msg, &why))
        submit_fail(s, why.err, why.detail);
    else
        take_in(s);
}

/* What is wrong with a result as input tells something of it, such as its shape. */
static void refuse_input(struct submit *s, enum err e, const struct fault *why)
{
    if (!spill_unproven(s->spill)) {
        submit_fail(s, e, why->detail);
        return;
    }
    s->withheld = xmemdup(why, sizeof *why);
    access_use_ends(s->gw, &s->caller, spill_unproven(s->spill), on_usable, s);
}

/* At once: then the next request gets this memory while it is in the processor's cache. */
static void end_reading(struct submit *s)
{
    body_free(s->body);
    free(s->args);
    s->body = NULL;
    s->args = NULL;
}

/* All of the input is there. */
static void submit_whole(struct submit *s)
{
    struct fault why;
    enum err     e = finish_input(s, &why);

    if (!e)
        e = make_message(s, &why);
    end_reading(s);
    if (e)
        refuse_input(s, e, &why);
    else if (s->msg->options[JOB_OPTION_cores] || s->msg->options[JOB_OPTION_memory])
        capacity_ask(s->gw->capacity, on_served, s);
    else
        take_in(s);
}

static void submit_end(struct request *r)
{
    struct submit *s = request_state(r);

    if (body_wait(s->body))
        return;
    s->gw->submits++;
    s->is_under_way = true;
    submit_whole(s);
}

/* ---- create, publish, accept ---------------------------------------------- */

static void submit_free(struct submit *s)
{
    end_reading(s);
    spill_free(s->spill);
    buf_free(&s->input.body);
    buf_free(&s->input.refs);
    msg_free(s->msg);
    wishes_free(&s->options);
    caller_free(&s->caller);
    free(s->withheld);
    free(s);
}

static void tell(struct submit *s, const struct outcome *outcome)
{
    bool is_last_use = s->is_order || !s->request;

    s->is_under_way = false;
    s->gw->submits--;
    if (outcome->err && s->is_admitted)
        quota_release(s->gw, &s->caller, s->msg->id);
    spill_drop(s->spill); /* an earlier request's job has its own */
    s->told(s->ctx, outcome);
    if (is_last_use)
        submit_free(s);
}

static void submit_fail(struct submit *s, enum err err, const char *detail)
{
    tell(s, &(struct outcome){.err = err, .detail = detail});
}

static void submit_answer(struct submit *s, const char *state)
{
    const struct outcome outcome = {
        .id = s->msg->id, .kind = s->msg->kind, .state = state, .is_held = s->is_held, .is_reused = s->is_reused};

    FAULT_POINT("submit-answer", 0);
    tell(s, &outcome);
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
                                 "/result\"}}\n"};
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
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) /* printf would take half a microsecond of every job */
        buf_text(&body, parts[i]);
    request_add_header(r, "Location", path);
    request_answer(r, 202, "application/json", &body);
}

/* Of a call for one job. */
static void answer(void *ctx, const struct outcome *o)
{
    const struct submit *s = ctx;

    if (s->request)
        submit_respond(s->request, o);
}

static void note_accepted(const struct submit *s)
{
    store_tally(s->gw->store, s->sender, USE_INPUT_BYTES, input_bytes(s));
    log_event(EVENT_JOB_ACCEPTED, LOG_JOB(s->msg->id, s->msg->kind, 0), LOG_TEXT("group", s->msg->group),
              LOG_TEXT("sender", s->msg->options[JOB_OPTION_sender]), LOG_TEXT("held", s->is_held ? "outbox" : ""),
              LOG_TEXT("traceparent", s->msg->traceparent));
}

static void on_held(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    switch (reply->answer) {
    case STORE_OK:
        s->is_held = true;
        spill_keep(s->spill);
        series_add(s->gw->accepted[s->kind_id], 1);
        series_add(s->gw->held[s->kind_id], 1);
        relay_kick(s->gw->relay);
        note_accepted(s);
        submit_answer(s, "pending");
        return;
    case STORE_FULL:
        submit_fail(s, ERR_BROKER_DOWN, "the broker did not confirm, and the outbox has no room for this job");
        return;
    case STORE_GONE:
        submit_fail(s, ERR_BROKER_DOWN, "the broker did not confirm in time");
        return;
    default:
        spill_keep(s->spill);
        submit_fail(s, ERR_UNKNOWN_OUTCOME, "the broker did not confirm, and the store stopped answering");
    }
}

static void on_accepted(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    switch (reply->answer) {
    case STORE_OK:
        series_add(s->gw->accepted[s->kind_id], 1);
        note_accepted(s);
        submit_answer(s, "pending");
        return;
    case STORE_GONE:
        submit_fail(s, ERR_BUSY, "the job was not accepted in time");
        return;
    default:
        submit_fail(s, ERR_UNKNOWN_OUTCOME, "the broker has the job, but the store stopped answering");
    }
}

static void hold_back(struct submit *s)
{
    store_outbox(s->gw->store, s->msg, s->has_record, s->gw->settings.outbox_max, on_held, s);
}

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct submit *s = ctx;

    series_observe(s->gw->confirm_seconds, (double)(mono_us() - s->published_us) / 1e6);
    if (outcome == BROKER_CONFIRMED || outcome == BROKER_UNKNOWN)
        spill_keep(s->spill); /* a worker may have the message already */
    FAULT_POINT("submit-accept", 0);
    if (outcome == BROKER_CONFIRMED)
        store_accept(s->gw->store, s->msg, on_accepted, s);
    else
        hold_back(s);
}

/* In a bundle: the store was asked for all of them. */
static void on_bundled(void *ctx, enum broker_outcome outcome, enum store_answer answer)
{
    struct submit *s = ctx;

    series_observe(s->gw->confirm_seconds, (double)(mono_us() - s->published_us) / 1e6);
    if (outcome == BROKER_CONFIRMED)
        on_accepted(s, &(struct store_reply){.answer = answer});
    else
        hold_back(s);
}

/* The bundle has left without this job, which got no record with the others. */
static void on_left(void *ctx, const struct store_reply *reply)
{
    if (reply->answer == STORE_OK)
        record_job(ctx);
    else
        on_created(ctx, reply);
}

static void publish(struct submit *s, bool in_bundle)
{
    s->published_us = mono_us();
    FAULT_POINT("submit-publish", 0);
    if (in_bundle) {
        bool lacks_record = !s->has_record && bundle_needs_record(s->msg);

        s->has_record = s->has_record || lacks_record;
        bundler_add(s->gw->bundler, s->kind_id, s->msg, s->work_us, lacks_record ? on_left : NULL, on_bundled, s);
    } else {
        delayed_send(s->gw, s->msg, BROKER_TO_WORK, on_published, s);
    }
}

static void on_known(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    if (reply->answer == STORE_OK || reply->answer == STORE_GONE) /* gone: its record has expired meanwhile */
        submit_answer(s, job_state_name(s->state));
    else
        submit_fail(s, ERR_STORE_DOWN, "Redis does not answer");
}

/* The key names a job: it is answered for if it was accepted; if its first submit died on the way, or is on its
 * way yet, this one goes that way as well, under the same id. Created again: this message has blobs of its own.
 * Accepted again: who answers for it has to know of it, should Redis lose its last seconds. */
static void answer_existing(struct submit *s, const struct store_reply *reply)
{
    if (strcmp(s->msg->id, reply->record->id) != 0) /* two requests with one key may both have been given room */
        quota_release(s->gw, &s->caller, s->msg->id);
    memcpy(s->msg->id, reply->record->id, JOB_ID_BYTES);
    s->state = reply->record->state;
    s->is_reused = may_reuse(s) && s->state != JOB_UNCONFIRMED;
    s->msg->epoch = reply->epoch;
    if (s->state == JOB_UNCONFIRMED)
        record_job(s);
    else
        store_accept(s->gw->store, s->msg, on_known, s);
}

static void on_created(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    switch (reply->answer) {
    case STORE_OK:
        s->msg->epoch = reply->epoch;
        publish(s, is_small(s) && lane_router_assign_small(s->gw->lane_router, s->msg, small_us(s)));
        return;
    case STORE_EXISTS:
        answer_existing(s, reply);
        return;
    case STORE_MISMATCH:
        submit_fail(s, ERR_KEY_REUSED, "the first request with this key had another body, kind or parameters");
        return;
    case STORE_NO_GROUP:
        submit_fail(s, ERR_NOT_FOUND, NO_GROUP);
        return;
    case STORE_NO_OTHER:
        submit_fail(s, ERR_NOT_FOUND, NO_OTHER);
        return;
    case STORE_OPEN:
        submit_fail(s, ERR_WRONG_STATE, "after names a group that is open; close it first");
        return;
    case STORE_CLOSED:
        submit_fail(s, ERR_WRONG_STATE, "the group is closed; only one that is open takes more jobs");
        return;
    case STORE_FULL:
        submit_fail(s, ERR_STORE_FULL, "Redis has reached its maxmemory");
        return;
    default:
        submit_fail(s, ERR_STORE_DOWN, "Redis does not answer; nothing was accepted");
    }
}

/* A job whose client has gone goes its way to the end: its message may be out. */
static void submit_gone(struct request *r)
{
    struct submit *s = request_state(r);

    s->request = NULL;
    if (!s->is_under_way)
        submit_free(s);
}

/* ---- one of many ------------------------------------------------------------ */

static enum err read_order(struct submit *s, struct fault *why)
{
    const struct job_spec    *o = s->order;
    const struct body_head body = {.type = o->type, .length = (int64_t)o->len};
    enum err               e = set_kind(s, o->kind, why);

    if (!e && *o->group)
        e = set_group(s, o->group, why);
    if (!e)
        e = o->each(o, set_parameter, s, why);
    if (!e)
        e = settle_head(s, &body, why);
    if (!e && o->blob)
        e = body_refer(s->body, o->blob, why);
    if (!e && o->type && o->len > AHEAD_FROM)
        e = fault_set(why, ERR_TOO_LARGE, "a document of %zu bytes is sent in a call of its own", o->len);
    return e || !o->len ? e : body_feed(s->body, o->input, o->len, why);
}

/* ids: with commas between, or NULL. */
static void put_needs(struct buf *out, const char *prefix, const char *ids)
{
    for (size_t at = 0; ids && at < strlen(ids); at += JOB_ID_BYTES)
        buf_printf(out, " %s%.*s", prefix, JOB_ID_BYTES - 1, ids + at);
}

static void pass_check(struct submit *s)
{
    char      *names[INPUT_BLOBS_MAX];
    int        count = *s->msg->refs ? input_blobs(s->msg->refs, names) : 0;
    struct buf needs = {0};

    for (int i = 0; i < count; i++) {
        if (!is_spilled(s, names[i]))
            buf_printf(&needs, " %s", names[i]);
        if (strlen(names[i]) >= JOB_ID_BYTES) /* a result: only the record of its job shows whose it is */
            buf_printf(&needs, " end-%.*s", JOB_ID_BYTES - 1, names[i]);
        free(names[i]);
    }
    put_needs(&needs, "result-", s->msg->options[JOB_OPTION_result_of]);
    put_needs(&needs, "end-", s->msg->options[JOB_OPTION_after]);
    put_needs(&needs, "end-", s->msg->group);
    tell(s, &(struct outcome){.needs = needs.len ? needs.data + 1 : ""});
    buf_free(&needs);
}

static void on_checked(void *ctx, const struct store_reply *reply)
{
    if (reply->answer == STORE_OK)
        pass_check(ctx);
    else
        on_created(ctx, reply);
}

/* What remains are the refusals of create.lua. */
static void end_check(struct submit *s)
{
    const char *after = s->msg->options[JOB_OPTION_after];

    store_schedule(s->gw->store, (const char *const[]){"check", s->msg->group, after ? after : "", NULL}, on_checked,
                   s);
}

static void submit_read(struct submit *s, const struct job_spec *order)
{
    struct fault why;

    s->is_order = true;
    s->is_check = order->is_check;
    s->first_denial = order->first_denial;
    s->order = order;
    s->gw->submits++;
    if (read_order(s, &why))
        submit_fail(s, why.err, why.detail);
    else
        submit_whole(s);
}

void submit_spec(struct request *r, const struct job_spec *order, submit_fn *fn, void *ctx)
{
    if (request_has_lost_key(r))
        fn(ctx, &(struct outcome){.err = ERR_KEY, .detail = "the key of this call was removed or changed meanwhile"});
    else
        submit_read(submit_new(request_gateway(r), r, request_caller(r), fn, ctx), order);
}

void submit_for(struct gateway *gw, struct request *r, const char *sender, const struct job_spec *order, submit_fn *fn,
                void *ctx)
{
    struct caller caller;

    if (!caller_recall(sender, gw->auth, &caller)) {
        fn(ctx, &(struct outcome){.err = ERR_WRONG_STATE,
                                  .detail = "its owner has no key any more that may send jobs; give that name a key "
                                            "with the role submit, or make the schedule again with another key"});
        return;
    }
    submit_read(submit_new(gw, r, &caller, fn, ctx), order);
    caller_free(&caller);
}

const struct handler submit_handler = {submit_start, submit_body, submit_end, submit_gone};

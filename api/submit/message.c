/* SPDX-License-Identifier: Apache-2.0 */
/* message.c - builds the message of a new job. The order of the checks decides which error a client sees. */
#include "api/submit/message.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/program_auth.h"
#include "api/callbacks/callbacks.h"
#include "api/http/query.h"
#include "api/input/ahead.h"
#include "api/input/body.h"
#include "api/queue/delayed.h"
#include "api/queue/lane_router.h"
#include "api/queue/placement.h"
#include "api/submit/result_files.h"
#include "common/checksum.h"
#include "kinds/command/spec/in_place.h"
#include "kinds/unknown.h"

#define ESTIMATE_US_MAX 1e15 /* 30 years; Lua counts exactly up to 9e15 */

static enum err set_kind(struct submit *s, const char *name, struct fault *why)
{
    s->kind_id = kind_find(name);
    if (s->kind_id < 0)
        return refuse_unknown_kind(name, ERR_NOT_FOUND, why);
    s->kind = kinds[s->kind_id];
    s->args = xmalloc(sizeof *s->args);
    args_init(s->args);
    return ERR_OK;
}

static enum err set_param(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct submit *s = ctx;
    enum err       e;

    if (!strcmp(name, "result") && kind_param_find(s->kind, "blob") >= 0)
        return result_files_add(s, value, why);
    if ((!strcmp(name, "input") || !strcmp(name, "output")) && !object_has_scheme(value) && !s->kind->runs_programs)
        return fault_set(why, ERR_PARAM, "%s must be s3://BUCKET/KEY, not '%.60s'", name, value);
    if (strcmp(name, "group") != 0)
        return options_set(&s->options, name, value, &e, why) ? e : args_set(s->kind, s->args, name, value, why);
    if (*s->group || s->group_name)
        return fault_set(why, ERR_PARAM, "the parameter group is given twice");
    if (!query_id(value, s->group))
        s->group_name = xstrdup(value);
    return ERR_OK;
}

static enum err set_query_param(void *ctx, const char *name, const char *value, struct fault *why)
{
    const struct submit *s = ctx;

    if (s->kind_id != KIND_ID_run || strcmp(name, "set") != 0 || strcmp(value, "-") != 0)
        return set_param(ctx, name, value, why);
    return request_each_variable(s->request, set_param, ctx, why);
}

static bool is_in_place(const struct submit *s) { return s->kind_id == KIND_ID_run && in_place_is_asked(s->args); }

static enum err authorise_program(struct submit *s, struct fault *why)
{
    const char *key_name;

    if (is_in_place(s) && (!s->request || s->is_check || s->caller.is_recalled))
        return fault_set(why, ERR_NOT_ALLOWED, "a schedule cannot run jobs in place; let cron call `millrace run`");
    if (is_in_place(s) && !program_auth_is_owner(s->request))
        return fault_set(why, ERR_NOT_ALLOWED,
                         "jobs in place are only for the fleet's owner, whose key MILLRACE_IN_PLACE_OWNER names; "
                         "leave out --in-place, and send your files with --with");
    if (s->request && program_auth_check(s->request, &key_name, why))
        return why->err;
    return is_in_place(s) ? ERR_OK : program_auth_choose(s->gw, s->args, s->sender, why);
}

/* Checks what can be checked before the body arrives, then prepares to read the body. */
static enum err begin_body(struct submit *s, const struct body_head *head, struct fault *why)
{
    enum err    e = s->kind_id == KIND_ID_run ? authorise_program(s, why) : ERR_OK;
    const char *callback, *object;

    if (s->kind_id == KIND_ID_command)
        e = program_auth_check_command(s->gw, s->sender, why);
    if (!e)
        e = options_resolve(&s->options, s->kind, &s->gw->limits, s->args, why);
    if (!e && is_in_place(s))
        e = in_place_check_options(s->options.values, why);
    callback = s->options.values[JOB_OPTION_callback];
    if (!e && callback)
        e = callback_check(s->gw, callback, why);
    if (!e)
        e = body_new(head, s->gw, s->kind, s->spill, &s->body, why);
    if (!e)
        e = body_take_params(s->body, s->args, why);
    object = s->options.values[JOB_OPTION_input_object];
    return e || !object ? e : body_refer_object(s->body, object, why);
}

enum err message_read_head(struct submit *s, struct fault *why)
{
    const struct route    *route = request_route(s->request);
    const struct body_head head = body_head_of(s->request);
    enum err               e = set_kind(s, route->kind ? route->kind : request_segment(s->request), why);

    if (!e)
        e = request_each_query(s->request, set_query_param, s, why);
    return e ? e : begin_body(s, &head, why);
}

enum err message_feed(struct submit *s, const char *bytes, size_t len, struct fault *why)
{
    bool     is_build = s->kind_id == KIND_ID_run && build_format(s->args);
    enum err e = is_build ? build_scan_feed(&s->build_scan, bytes, len, why) : ERR_OK;

    s->builds_toml = is_build && strcmp(build_format(s->args), "requirements") != 0;
    return e ? e : body_feed(s->body, bytes, len, why);
}

enum err message_read_spec(struct submit *s, const struct job_spec *spec, struct fault *why)
{
    const struct body_head head = {.type = spec->type, .length = (int64_t)spec->len};
    enum err               e = set_kind(s, spec->kind, why);

    snprintf(s->msg->idempotency, IDEMPOTENCY_BYTES, "%s", spec->key);
    if (!e && *spec->group)
        e = set_param(s, "group", spec->group, why);
    if (!e)
        e = spec->each(spec, set_param, s, why);
    if (!e)
        e = begin_body(s, &head, why);
    if (!e && spec->blob)
        e = body_refer(s->body, spec->blob, why);
    if (!e && spec->type && spec->len > AHEAD_FROM)
        e = fault_set(why, ERR_TOO_LARGE, "a document of %zu bytes needs a request of its own", spec->len);
    return e || !spec->len ? e : message_feed(s, spec->input, spec->len, why);
}

static void predict_length(struct submit *s, const struct input *in)
{
    struct buf history = {0};
    char       hex[CHECKSUM_BYTES] = "";
    double     us = s->kind->predict ? s->kind->predict(s->args, in, &history) : s->work_us;

    if (history.len) {
        struct checksum *sum = checksum_new();

        checksum_add(sum, s->kind->name, strlen(s->kind->name) + 1);
        if (s->kind->runs_programs) /* senders have different inputs */
            checksum_add(sum, s->sender, strlen(s->sender) + 1);
        checksum_add(sum, history.data, history.len);
        checksum_hex(sum, hex);
        checksum_free(sum);
    }
    s->msg->estimate_us = us > 0 ? 1 + (int64_t)(us < ESTIMATE_US_MAX ? us : ESTIMATE_US_MAX) : 0;
    snprintf(s->msg->history, sizeof s->msg->history, "%.*s", HISTORY_BYTES - 1, hex);
    buf_free(&history);
}

/* input->refs is empty or ends with a NUL. */
static enum err check_limits(struct submit *s, const struct taken *input, struct fault *why)
{
    struct input  in = {input->body.data, input->body.len, input->refs.len ? input->refs.data : ""};
    struct limits limits = s->gw->limits;
    int64_t       timeout = args_common(s->kind, s->args, "timeout");
    enum err      e;

    if (timeout > s->gw->settings.timeout_max_s)
        return fault_set(why, ERR_PARAM, "timeout is %lld seconds; at most %lld are allowed", (long long)timeout,
                         (long long)s->gw->settings.timeout_max_s);
    s->work_us = s->kind->work_us ? s->kind->work_us(s->args, &in) : 0;
    limits.has_blobs = limits.has_blobs || s->options.values[JOB_OPTION_output_object]; /* holds a large result too */
    e = s->kind->check(s->args, &in, &limits, &s->result_bytes, why);
    if (!e)
        predict_length(s, &in);
    return e;
}

/* The message of a job with result_of names only the blobs of its parameters. tasks.lua adds the results later. */
static enum err check_with_results(struct submit *s, struct fault *why)
{
    struct taken preview;
    enum err     e = body_preview_results(s->body, s->args, &preview, why);

    buf_append(&preview.refs, "", 1);
    if (!e)
        e = check_limits(s, &preview, why);
    taken_free(&preview);
    return e;
}

static enum err end_input(struct submit *s, struct fault *why)
{
    bool     has_results = s->options.values[JOB_OPTION_result_of];
    enum err e;

    if (has_results)
        body_expect_results(s->body);
    e = body_end(s->body, s->args, &s->input, why);
    assert(s->input.refs.len < MSG_REFS_BYTES);
    if (s->input.refs.len)
        buf_append(&s->input.refs, "", 1);
    if (!has_results)
        return e;
    if (!e)
        e = args_complete(s->kind, s->args, why);
    if (!s->kind->raw_max) /* results may come in a blob. An earlier error keeps its released code */
        return fault_set(why, e ? e : ERR_BODY,
                         "jobs of kind %s cannot take results as their input; use after in place of result_of to "
                         "wait for other jobs",
                         s->kind->name);
    return e ? e : check_with_results(s, why);
}

enum err message_read_input(struct submit *s, struct fault *why)
{
    enum err e = end_input(s, why);

    body_free(s->body); /* now, so that the next request reuses this memory while it is in the CPU cache */
    s->body = NULL;
    return e;
}

/* Moves the input and the options into s->msg. */
static enum err build(struct submit *s, struct taken *input, struct fault *why)
{
    struct msg *m = s->msg;
    struct buf  params = {0};
    int64_t     deadline = args_common(s->kind, s->args, "deadline");
    int64_t     attempts = args_common(s->kind, s->args, "attempts");

    job_id_new(m->id);
    job_copy_new(m->copy);
    strcpy(m->kind, s->kind->name);
    strcpy(m->content_type, "application/octet-stream");
    m->created_ms = store_clock_now(&s->gw->clock);
    m->deadline_ms = deadline < 0 ? 0 : m->created_ms + deadline * 1000;
    m->attempts_max = attempts >= 0 ? attempts : is_in_place(s) ? 1 : 0; /* a retry would repeat side effects */
    memcpy(m->group, s->group, sizeof m->group);
    memcpy(m->options, s->options.values, sizeof m->options);
    memset(s->options.values, 0, sizeof s->options.values);
    if (*s->sender && !job_option_check(JOB_OPTION_sender, s->sender, why)) /* an invalid name is left out */
        m->options[JOB_OPTION_sender] = xstrdup(s->sender);
    args_to_json(s->kind, s->args, &params);
    free(m->params);
    m->params = buf_detach(&params);
    m->body_len = input->body.len;
    m->body = m->body_len ? buf_detach(&input->body) : NULL;
    if (input->refs.len) {
        free(m->refs);
        m->refs = buf_detach(&input->refs);
    }
    if (m->options[JOB_OPTION_replaces] && !*m->group)
        return fault_set(why, ERR_PARAM, "replaces needs group, the group of the job that is replaced");
    if (delayed_check(m, why) || placement_check(s->gw, m, why))
        return why->err;
    return lane_router_check(s->gw->lane_router, m, why);
}

enum err message_build(struct submit *s, struct fault *why)
{
    enum err e = ERR_OK;

    if (!s->options.values[JOB_OPTION_result_of] && !s->objects.failure) /* end_input has checked the former */
        e = args_complete(s->kind, s->args, why) ? why->err : check_limits(s, &s->input, why);
    if (!e)
        e = build(s, &s->input, why);
    taken_free(&s->input);
    free(s->args);
    s->args = NULL;
    return e;
}

size_t message_named_blobs(const struct submit *s, char *names[INPUT_BLOBS_MAX])
{
    int    all = *s->msg->refs ? input_blobs(s->msg->refs, names) : 0;
    size_t count = 0;

    for (int i = 0; i < all; i++) {
        const char *spilled = "";

        for (size_t k = 0; k < spill_count(s->spill) && strcmp(spilled, names[i]) != 0; k++)
            spill_info(s->spill, k, &spilled);
        if (strcmp(spilled, names[i]) != 0 && input_object_index(names[i]) < 0)
            names[count++] = names[i];
        else
            free(names[i]);
    }
    return count;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* signing.c - POST /jobs/ID/objects. docs/internals/messages.md#objects lists the actions.
 *
 *   read the job's record -> prepare: check access -> work: ask the bucket -> settle: tell the store -> answer
 *
 * The caller needs no key. It proves its claim with the fence and the copy id, which only the message's consumer knows.
 * Which objects it may reach comes from the record, never from the request.
 */
#include "api/objects/signing.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/objects/lookup.h"
#include "common/base64.h"
#include "common/faultpoint.h"
#include "common/member.h"
#include "kinds/media.h"

#define BODY_MAX_BYTES ((size_t)S3_PARTS_MAX * (OBJECT_ETAG_BYTES + 4))
#define COMPLETE_PATIENCE_MS 60000

/* In the order of the answer of objects.lua. */
enum field { KIND, SENDER, INPUT_VERSIONS, OUTPUT_OBJECT, UPLOAD, REPIN, FIELD_COUNT };

struct signing {
    struct bucket_task   task;
    struct request      *request;
    struct gateway      *gw;
    struct buf           body;
    json_t              *asked; /* the body */
    const char          *fence, *copy;
    const struct action *action;
    char                *job[FIELD_COUNT]; /* owned */
    struct lookup       *lookup;           /* owned; NULL until the inputs are needed */
    struct located       output;
    char                 upload[S3_UPLOAD_ID_BYTES]; /* that `begin` has made */
    json_t              *answer;
};

struct action {
    const char *name;
    enum err (*prepare)(struct signing *s, struct fault *why);
    enum err (*work)(struct signing *s, const struct s3_call *call, struct fault *why); /* NULL: a lookup */
    void (*settle)(struct signing *s);
    int64_t patience_ms;
};

static void answer(struct signing *s)
{
    struct buf body = {0};
    char      *text = json_dumps(s->answer, JSON_COMPACT);

    buf_printf(&body, "%s\n", text);
    free(text);
    request_add_header(s->request, "Cache-Control", "no-store");
    request_answer(s->request, 200, "application/json", &body);
}

/* Returns whether the claim holds; otherwise the request has its answer. */
static bool check_claim(struct signing *s, const struct store_reply *reply)
{
    if (reply->answer == STORE_STALE)
        request_fail(s->request, ERR_WRONG_STATE, "this claim does not hold the job");
    else if (reply->answer != STORE_OK)
        request_fail(s->request, ERR_STORE_DOWN, "Redis does not answer");
    return reply->answer == STORE_OK;
}

/* Adds the claim to the call. */
static void call_store(struct signing *s, struct store_objects call, store_fn *fn)
{
    call.id = request_segment(s->request);
    call.fence = s->fence;
    call.copy = s->copy;
    store_objects(s->gw->store, &call, fn, s);
}

/* Takes url. */
static enum err put_url(struct signing *s, enum err e, struct buf *url)
{
    if (!e)
        json_object_set_new(s->answer, "url", json_string(url->data));
    buf_free(url);
    return e;
}

/* ---- inputs ---- */

static enum err prepare_inputs(struct signing *s, struct fault *why)
{
    int kind = kind_find(s->job[KIND]);

    s->lookup = xcalloc(1, sizeof *s->lookup);
    if (kind < 0 || !input_objects_read(s->job[INPUT_VERSIONS], &s->lookup->inputs))
        return fault_set(why, ERR_PARAM, "the job has no input objects");
    s->lookup->start_bytes = kinds[kind]->bind_bytes;
    return lookup_locate(s->gw, s->job[SENDER], s->lookup, why);
}

static enum err sign_get(struct signing *s, const struct s3_call *call, struct fault *why)
{
    json_int_t            i = count_of(s->asked, "input");
    const struct located *at;
    struct buf            url = {0};

    if (i < 0 || i >= s->lookup->inputs.count)
        return fault_set(why, ERR_PARAM, "the job has no input object %lld", (long long)i);
    at = &s->lookup->located[i];
    return put_url(
        s,
        s3_sign_get(at->bucket, call, at->key,
                    json_is_true(json_object_get(s->asked, "by_version")) ? s->lookup->inputs.versions[i].id : "", &url,
                    why),
        &url);
}

static enum err put_starts(struct signing *s, const struct input_objects *pinned, struct fault *why)
{
    json_t *starts = json_array();

    json_object_set_new(s->answer, "starts", starts);
    for (int i = 0; i < pinned->count; i++) {
        struct buf text = {0};

        if (s->lookup->start_bytes && strcmp(pinned->versions[i].etag, s->lookup->inputs.versions[i].etag) != 0)
            return fault_set(why, ERR_OBJECT_CHANGED, "%s has changed since the job first started; submit it again",
                             pinned->addresses[i]);
        base64_put(&text, s->lookup->starts[i].data, s->lookup->starts[i].len);
        json_array_append_new(starts, json_stringn(text.len ? text.data : "", text.len));
        buf_free(&text);
    }
    return ERR_OK;
}

/* The store answers with the versions that count, which an earlier attempt may have pinned. */
static void on_pinned(void *ctx, const struct store_reply *reply)
{
    struct signing      *s = ctx;
    struct input_objects pinned;
    struct fault         why;

    if (!check_claim(s, reply))
        return;
    json_object_set_new(s->answer, "input_versions", json_string(reply->items[INPUT_VERSIONS].data));
    if (!input_objects_read(reply->items[INPUT_VERSIONS].data, &pinned) || !pinned.is_pinned)
        request_fail(s->request, ERR_PARAM, "the job's input_versions is not as a gateway writes it");
    else if (put_starts(s, &pinned, &why))
        request_fail_why(s->request, &why);
    else
        answer(s);
}

static void pin(struct signing *s)
{
    char *pinned = input_objects_write(&s->lookup->inputs), *unpinned;

    s->lookup->inputs.is_pinned = false;
    unpinned = input_objects_write(&s->lookup->inputs);
    call_store(s, (struct store_objects){.verb = "pin", .unpinned = unpinned, .pinned = pinned}, on_pinned);
    free(pinned);
    free(unpinned);
}

/* ---- the output ---- */

static enum err prepare_output(struct signing *s, struct fault *why)
{
    if (!*s->job[OUTPUT_OBJECT])
        return fault_set(why, ERR_PARAM, "the job has no output object");
    return buckets_find(s->gw, s->job[SENDER], s->job[OUTPUT_OBJECT], BUCKET_WRITE, &s->output, why);
}

static enum err prepare_upload(struct signing *s, struct fault *why)
{
    if (!*s->job[UPLOAD] || strcmp(s->job[UPLOAD], text_of(s->asked, "upload")) != 0)
        return fault_set(why, ERR_NO_OBJECT, "this is not the job's upload any more; begin another");
    return prepare_output(s, why);
}

static enum err abort_upload(struct signing *s, const char *upload, const struct s3_call *call, struct fault *why)
{
    return *upload ? s3_upload_abort(s->output.bucket, call, s->output.key, upload, why) : ERR_OK;
}

/* Only a program's result may be in whatever format the key names. */
static const char *output_type(const struct signing *s)
{
    const char *given = text_of(s->asked, "content_type"), *named = media_of_name(s->output.key);
    int         kind = kind_find(s->job[KIND]);

    return named && kind >= 0 && kinds[kind]->runs_programs && !strcmp(given, kinds[kind]->result_type) ? named : given;
}

/* The abort is the fence: a request to complete the earlier upload may still be on its way, and must fail. `upload`
 * in the request is the worker's own last one, which Redis may have lost. */
static enum err begin(struct signing *s, const struct s3_call *call, struct fault *why)
{
    const char *own = text_of(s->asked, "upload");
    struct buf  url = {0};

    if (abort_upload(s, s->job[UPLOAD], call, why) ||
        (strcmp(own, s->job[UPLOAD]) != 0 && abort_upload(s, own, call, why)) ||
        s3_upload_begin(s->output.bucket, call, s->output.key, output_type(s), s->upload, why))
        return why->err;
    json_object_set_new(s->answer, "upload", json_string(s->upload));
    return put_url(s, s3_sign_part(s->output.bucket, call, s->output.key, s->upload, 1, &url, why), &url);
}

static void on_begun(void *ctx, const struct store_reply *reply)
{
    if (check_claim(ctx, reply))
        answer(ctx);
}

static void forget_upload(struct signing *s)
{
    const struct store_objects call = {
        .verb = "ended", .id = request_segment(s->request), .object = s->job[OUTPUT_OBJECT], .upload = s->job[UPLOAD]};

    store_objects(s->gw->store, &call, NULL, NULL);
}

static void record_upload(struct signing *s)
{
    if (*s->job[UPLOAD])
        forget_upload(s);
    call_store(s, (struct store_objects){.verb = "begun", .object = s->job[OUTPUT_OBJECT], .upload = s->upload},
               on_begun);
}

static enum err sign_part(struct signing *s, const struct s3_call *call, struct fault *why)
{
    json_int_t number = count_of(s->asked, "part");
    struct buf url = {0};

    if (number < 1 || number > S3_PARTS_MAX)
        return fault_set(why, ERR_PARAM, "part must be a number from 1 to %d", S3_PARTS_MAX);
    return put_url(s, s3_sign_part(s->output.bucket, call, s->output.key, s->job[UPLOAD], (int)number, &url, why),
                   &url);
}

static enum err complete(struct signing *s, const struct s3_call *call, struct fault *why)
{
    const json_t         *list = json_object_get(s->asked, "etags");
    size_t                count = json_array_size(list);
    const char          **etags = xcalloc(count + 1, sizeof *etags);
    struct object_version version = {0};
    size_t                texts = 0;
    enum err              e;

    while (texts < count && (etags[texts] = json_string_value(json_array_get(list, texts))))
        texts++;
    if (!count || count > S3_PARTS_MAX || texts < count)
        e = fault_set(why, ERR_PARAM, "etags must be a list of 1 to %d texts", S3_PARTS_MAX);
    else
        e = s3_upload_complete(s->output.bucket, call, s->output.key, s->job[UPLOAD], etags, count, &version, why);
    free((void *)etags);
    version.size = count_of(s->asked, "size");
    json_object_set_new(s->answer, "object", json_string(s->job[OUTPUT_OBJECT]));
    object_version_to_json(&version, s->answer);
    return e;
}

static void settle_upload(struct signing *s)
{
    FAULT_POINT("upload-completed", 0);
    forget_upload(s);
    answer(s);
}

/* ---- the request ---- */

static const struct action actions[] = {
    {"pin", prepare_inputs, NULL, pin, BUCKET_PATIENCE_MS},
    {"get", prepare_inputs, sign_get, answer, BUCKET_PATIENCE_MS},
    {"begin", prepare_output, begin, record_upload, BUCKET_PATIENCE_MS},
    {"part", prepare_upload, sign_part, answer, BUCKET_PATIENCE_MS},
    {"complete", prepare_upload, complete, settle_upload, COMPLETE_PATIENCE_MS},
    {0},
};

static enum err run_work(struct bucket_task *t, const struct s3_call *call)
{
    struct signing *s = (struct signing *)t;

    return s->action->work(s, call, &t->why);
}

static void settle(void *ctx, enum err e, const struct fault *why)
{
    struct signing *s = ctx;

    if (e)
        request_fail_why(s->request, why);
    else
        s->action->settle(s);
}

static void on_worked(struct bucket_task *t) { settle(t, t->why.err, &t->why); }

/* A typo in the buckets file must not fail the jobs that have been accepted, so their workers try again. */
static void refuse_prepared(const struct signing *s, struct fault *why)
{
    if (why->err == ERR_BUCKET_UNLISTED && buckets_has_error(s->gw))
        why->err = ERR_BUCKET_DOWN;
    request_fail_why(s->request, why);
}

static void on_record(void *ctx, const struct store_reply *reply)
{
    struct signing *s = ctx;
    struct fault    why;

    if (!check_claim(s, reply))
        return;
    for (int i = 0; i < FIELD_COUNT; i++)
        s->job[i] = xstrdup(reply->items[i].data);
    s->task.work = run_work;
    s->task.done = on_worked;
    s->task.patience_ms = s->action->patience_ms;
    FAULT_POINT("objects-checked", 0);
    if (!s->gw->buckets) /* not final: the gateways may be restarting with the setting */
        request_fail(s->request, ERR_BUCKET_DOWN, "the gateway that the worker asks has no MILLRACE_BUCKETS_FILE");
    else if (s->action->prepare(s, &why))
        refuse_prepared(s, &why);
    else if (s->action->work)
        buckets_run(s->lookup ? s->lookup->located : &s->output, &s->task);
    else if (s->lookup->inputs.is_pinned && !s->lookup->start_bytes &&
             !*s->job[REPIN]) /* by an attempt that was lost */
        s->action->settle(s);
    else
        lookup_start(s->lookup, settle, s);
}

static void on_start(struct request *r)
{
    struct signing *s = xcalloc(1, sizeof *s);

    s->request = r;
    s->gw = request_gateway(r);
    s->answer = json_object();
    request_set_state(r, s);
}

static void on_body(struct request *r, const char *bytes, size_t len)
{
    struct signing *s = request_state(r);

    if (s->body.len + len > BODY_MAX_BYTES)
        request_fail(r, ERR_TOO_LARGE, "the body is larger than any action needs");
    else
        buf_append(&s->body, bytes, len);
    request_set_memory(r, s->body.len, ERR_BUSY);
}

static void on_end(struct request *r)
{
    struct signing *s = request_state(r);

    s->asked = json_loadb(s->body.len ? s->body.data : "", s->body.len, JSON_REJECT_DUPLICATES, NULL);
    s->fence = text_of(s->asked, "fence");
    s->copy = text_of(s->asked, "copy");
    s->action = actions;
    while (s->action->name && strcmp(s->action->name, text_of(s->asked, "action")) != 0)
        s->action++;
    if (s->action->name)
        call_store(s, (struct store_objects){.verb = "read"}, on_record);
    else
        request_fail(r, ERR_JSON, "the body must be a JSON object whose action is pin, get, begin, part or complete");
}

static void on_gone(struct request *r)
{
    struct signing *s = request_state(r);

    if (!s)
        return;
    for (int i = 0; i < FIELD_COUNT; i++)
        free(s->job[i]);
    lookup_free(s->lookup);
    json_decref(s->asked);
    json_decref(s->answer);
    buf_free(&s->body);
    free(s);
}

const struct handler signing_handler = {on_start, on_body, on_end, on_gone};

/* SPDX-License-Identifier: Apache-2.0 */
/* objects.c - looks up the objects of a new job.
 *
 * A job that starts later may read what another job has yet to write, so its worker pins the versions at the first
 * start. Its objects are looked up here only if the job needs parameters from them: the shape of a product.
 */
#include "api/submit/objects.h"

#include <stdlib.h>
#include <string.h>

#include "api/objects/lookup.h"
#include "api/submit/identity.h"
#include "kinds/bind.h"

static bool starts_later(const struct submit *s)
{
    char *const *options = s->options.values;

    return options[JOB_OPTION_after] || options[JOB_OPTION_result_of] || options[JOB_OPTION_not_before] ||
           (options[JOB_OPTION_delay] && strcmp(options[JOB_OPTION_delay], "0") != 0);
}

static bool may_be_repeat(const struct submit *s)
{
    const char *key = s->fn ? s->msg->idempotency : s->request ? request_header(s->request, "Idempotency-Key") : NULL;

    return key && *key && !identity_may_reuse(s->options.values) && !s->is_check;
}

static bool has_all_params(const struct submit *s)
{
    struct args copy = *s->args;

    return !args_complete(s->kind, &copy, &(struct fault){0});
}

static enum err locate(struct submit *s, struct lookup *l, struct fault *why)
{
    const char    *output = s->options.values[JOB_OPTION_output_object];
    struct located at;

    for (int i = 0; i < INPUT_OBJECTS_MAX && s->input.objects[i]; i++)
        memcpy(l->inputs.addresses[l->inputs.count++], s->input.objects[i], strlen(s->input.objects[i]) + 1);
    l->start_bytes = s->kind->bind_bytes;
    if (lookup_locate(s->gw, s->sender, l, why) ||
        (output && buckets_find(s->gw, s->sender, output, BUCKET_WRITE, &at, why)))
        return why->err;
    if (output && identity_may_reuse(s->options.values))
        l->output = at;
    if (l->inputs.count && identity_may_reuse(s->options.values) && starts_later(s))
        return fault_set(why, ERR_PARAM,
                         "reuse does not go with input objects of a job that starts later: their versions are not "
                         "known yet; leave out reuse");
    return ERR_OK;
}

static enum err bind_inputs(struct submit *s, struct fault *why)
{
    struct lookup *l = s->objects.lookup;
    char          *refs = xstrdup(s->objects.unbound_refs);
    enum err       e = input_bind(s->kind, &l->inputs, l->starts, s->args, &refs, why);

    s->input.refs.len = 0;
    buf_append(&s->input.refs, refs, strlen(refs) + 1);
    free(refs);
    if (!starts_later(s)) {
        free(s->options.values[JOB_OPTION_input_versions]);
        s->options.values[JOB_OPTION_input_versions] = input_objects_write(&l->inputs);
    }
    if (!e && job_option_check(JOB_OPTION_input_versions, s->options.values[JOB_OPTION_input_versions], why))
        return fault_set(why, ERR_PARAM, "the addresses and versions of the job's objects are too long; name fewer");
    return e;
}

static void on_looked_up(void *ctx, enum err e, const struct fault *found)
{
    struct submit *s = ctx;
    struct fault   why = *found;

    if (e == ERR_NO_OBJECT && starts_later(s))
        fault_set(&why, e, "%s; if the object is yet to be written, give the shape in the query: m, k and n",
                  found->detail);
    if (!e && s->objects.lookup->inputs.count)
        e = bind_inputs(s, &why);
    if (e && may_be_repeat(s))
        s->objects.failure = xmemdup(&why, sizeof why);
    if (e && !s->objects.failure)
        submit_refuse_input(s, &why);
    else
        s->go(s, BUILD);
}

/* The digest of a request must not depend on what its objects are at the moment. */
static void remember_request(struct submit *s)
{
    struct buf params = {0};

    args_to_json(s->kind, s->args, &params);
    s->objects.unbound_params = buf_detach(&params);
    s->objects.unbound_refs = xstrdup(s->input.refs.data);
    s->objects.unpinned = input_objects_write(&s->objects.lookup->inputs);
    s->options.values[JOB_OPTION_input_versions] = xstrdup(s->objects.unpinned);
}

void objects_find(struct submit *s)
{
    struct lookup *l;
    struct fault   why;

    if (!s->input.objects[0] && !s->options.values[JOB_OPTION_output_object]) {
        s->go(s, BUILD);
        return;
    }
    l = s->objects.lookup = xcalloc(1, sizeof *l);
    if (submit_leave_request(s, &why) || locate(s, l, &why)) {
        submit_fail(s, why.err, why.detail);
        return;
    }
    if (l->inputs.count)
        remember_request(s);
    if (l->inputs.count ? (starts_later(s) || s->is_check) && has_all_params(s) : !l->output.bucket)
        s->go(s, BUILD);
    else
        lookup_start(l, on_looked_up, s);
}

static void on_earlier(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    if (reply->answer == STORE_GONE) {
        submit_fail(s, s->objects.failure->err, s->objects.failure->detail);
    } else if (reply->answer != STORE_OK) {
        submit_fail(s, ERR_STORE_DOWN, NO_STORE);
    } else {
        s->outcome = (struct outcome){.id = reply->items->id, .kind = s->msg->kind, .state = reply->items->data};
        s->go(s, ANSWER);
    }
}

void objects_find_earlier(struct submit *s)
{
    const struct msg          *m = s->msg;
    const struct store_objects call = {
        .verb = "earlier", .idem = s->has_derived_id ? m->id : m->idempotency, .digest = m->digest};

    store_objects(store_held(s->gw->store), &call, on_earlier, s);
}

const char *objects_output_etag(const struct submit *s)
{
    return s->objects.lookup ? s->objects.lookup->output_version.etag : "";
}

void objects_free(struct submit *s)
{
    lookup_free(s->objects.lookup);
    free(s->objects.failure);
    free(s->objects.unbound_params);
    free(s->objects.unbound_refs);
    free(s->objects.unpinned);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* identity.c - the three ways to find a repeat. Stored data depends on these digests and ids: never change them. */
#include "api/submit/identity.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/auth.h"
#include "api/input/spill.h"
#include "api/submit/objects.h"
#include "common/str.h"

bool identity_may_reuse(char *const options[JOB_OPTION_COUNT])
{
    return options[JOB_OPTION_reuse] && strcmp(options[JOB_OPTION_reuse], "0") != 0;
}

/* The options in the digest for reuse=1: the sender, unless results are shared, what the job waits for,
 * its process, its objects, its Python, and the pool that it names. */
static void put_reuse_options(const struct submit *s, struct buf *out)
{
    static const int digested[] = {
        JOB_OPTION_result_of,  JOB_OPTION_after,   JOB_OPTION_after_any,      JOB_OPTION_delay,
        JOB_OPTION_not_before, JOB_OPTION_process, JOB_OPTION_input_versions, JOB_OPTION_output_object,
        JOB_OPTION_abi,        JOB_OPTION_pool};
    const char *scope = s->kind_id == KIND_ID_run || !s->caller.shares_idempotency ? s->sender : "";

    buf_append(out, scope, strlen(scope) + 1);
    if (s->builds_toml) /* do not find the builds of earlier releases, which accepted a stale lock */
        buf_text(out, "builder=3\n");
    for (size_t i = 0; i < sizeof digested / sizeof *digested; i++)
        if (s->msg->options[digested[i]])
            buf_printf(out, "%s=%s\n", job_options[digested[i]].name, s->msg->options[digested[i]]);
}

/* A repeated request is the same one even if its objects have changed since, perhaps by the job itself. */
static void put_request_options(const struct submit *s, struct buf *out)
{
    char *options[JOB_OPTION_COUNT];

    memcpy(options, s->msg->options, sizeof options);
    options[JOB_OPTION_input_versions] = s->objects.unpinned;
    if (job_options_pack(out, options))
        buf_append(out, "", 1);
}

/* Returns the params as they are hashed (owned). Stored digests have the mark of an output object (stored_marks.h). */
static char *digested_params(const struct submit *s)
{
    const char *params = s->msg->params;

    if (s->objects.unbound_params)
        return xstrdup(s->objects.unbound_params);
    if (!s->msg->options[JOB_OPTION_output_object])
        return xstrdup(params);
    return xprintf("{\"job.output\":1%s%s", params[1] == '}' ? "" : ",", params + 1);
}

/* Hashes what a repeat must agree in. Spilled blobs get new names each time, so their checksums replace the names. */
static void set_digest(struct submit *s)
{
    struct msg *m = s->msg;
    char       *refs = xstrdup(s->objects.unbound_refs ? s->objects.unbound_refs : m->refs), *at;
    char       *params = digested_params(s);
    const char *name;
    struct buf  options = {0};

    if (identity_may_reuse(m->options))
        put_reuse_options(s, &options);
    else
        put_request_options(s, &options);
    for (size_t i = 0; i < spill_count(s->spill); i++) {
        const struct blob_info *info = spill_info(s->spill, i, &name);

        static_assert(CHECKSUM_BYTES <= JOB_ID_BYTES, "a checksum fits where a name was");
        while ((at = strstr(refs, name))) {
            memset(at, ' ', strlen(name));
            memcpy(at, info->sum, strlen(info->sum));
        }
    }
    digest_hex((struct digest_part[]){{m->kind, strlen(m->kind) + 1},
                                      {params, strlen(params) + 1},
                                      {refs, *refs ? strlen(refs) + 1 : 0},
                                      {m->group, *m->group ? strlen(m->group) + 1 : 0},
                                      {options.data, options.len},
                                      {m->body, m->body_len}},
               6, m->digest);
    free(params);
    free(refs);
    buf_free(&options);
}

/* The client knows better what a repeat must agree in: equal Python calls differ in their pickles and programs. Keys
 * without a role share their Idempotency-Keys, so the sender counts too. So do the job's group and what it waits for:
 * a repeat that finds the job unconfirmed writes its own into the record. The first part is the name of no kind. */
static void set_stated_digest(struct submit *s)
{
    static const int digested[] = {JOB_OPTION_after, JOB_OPTION_after_any, JOB_OPTION_result_of, JOB_OPTION_index,
                                   JOB_OPTION_replaces};
    char *const     *options = s->msg->options;
    struct buf       ties = {0};

    buf_printf(&ties, "%s\n%d\n", s->msg->group, options[JOB_OPTION_delay] || options[JOB_OPTION_not_before]);
    for (size_t i = 0; i < sizeof digested / sizeof *digested; i++)
        buf_printf(&ties, "%s\n", options[digested[i]] ? options[digested[i]] : "");
    digest_hex((struct digest_part[]){{"stated digest", sizeof "stated digest"},
                                      {s->sender, strlen(s->sender) + 1},
                                      {ties.data, ties.len},
                                      {s->stated_digest, strlen(s->stated_digest)}},
               4, s->msg->digest);
    buf_free(&ties);
}

/* The key KEY:NUMBER of a job spec becomes the id: a hash of KEY, NUMBER, a hash of the job. A bundled job then needs
 * no lookup: a repeat is published under the same id, and the store makes one job of both. */
static void derive_id(struct submit *s)
{
    struct msg              *m = s->msg;
    const char              *key = m->idempotency, *colon = strrchr(key, ':');
    const struct digest_part sender = {s->sender, strlen(s->sender) + 1};
    char                     batch[65], number[24], hex[65];

    snprintf(number, sizeof number, "%010llx", colon ? strtoull(colon + 1, NULL, 10) & 0xffffffffff : 0);
    digest_hex((struct digest_part[]){sender, {key, colon ? (size_t)(colon - key) : strlen(key)}}, 2, batch);
    digest_hex((struct digest_part[]){sender, {key, strlen(key) + 1}, {m->digest, strlen(m->digest)}}, 3, hex);
    snprintf(m->id, sizeof m->id, "%.8s-%.4s-8%.3s-a%.3s-%.12s", batch, number, number + 4, number + 7, hex);
    m->idempotency[0] = 0;
    s->has_derived_id = true;
}

enum err identity_claim_output(const struct submit *s, char *const options[JOB_OPTION_COUNT], struct fault *why)
{
    const char *output = options[JOB_OPTION_output_object];

    if (!s->claim_output || !output || options[JOB_OPTION_after] || options[JOB_OPTION_result_of])
        return ERR_OK;
    return s->claim_output(s->ctx, output, s->msg->digest, why);
}

static void on_reuse_key(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    if (reply->answer != STORE_OK) {
        submit_fail(s, ERR_STORE_DOWN, NO_STORE);
        return;
    }
    snprintf(s->msg->idempotency, IDEMPOTENCY_BYTES, "%.*s", (int)reply->data_len, (const char *)reply->data);
    s->go(s, QUOTA);
}

static void find_by_content(struct submit *s)
{
    struct fault why;
    char         key[80];

    set_digest(s);
    snprintf(key, sizeof key, "reuse:%s", s->msg->digest);
    if (identity_claim_output(s, s->msg->options, &why))
        submit_fail(s, why.err, why.detail);
    else
        store_reuse(store_held(s->gw->store), key, objects_output_etag(s), on_reuse_key, s);
}

void identity_assign(struct submit *s)
{
    struct msg *m = s->msg;
    bool        may_reuse = identity_may_reuse(m->options);

    if (may_reuse && *m->group) {
        submit_fail(s, ERR_PARAM, "reuse and group do not go together: an earlier job cannot join a group");
    } else if (may_reuse && m->options[JOB_OPTION_callback]) {
        submit_fail(s, ERR_PARAM, "reuse and callback do not go together: an earlier job does not end again");
    } else if (s->is_check) {
        s->go(s, RECORD);
    } else if (may_reuse) {
        find_by_content(s);
    } else if (*m->idempotency) {
        if (*s->stated_digest)
            set_stated_digest(s);
        else
            set_digest(s);
        if (s->fn)
            derive_id(s); /* by id */
        else
            access_own_key(&s->caller, m->idempotency); /* by Idempotency-Key, which create.lua looks up */
        s->go(s, s->objects.failure ? EARLIER : QUOTA);
    } else {
        s->go(s, QUOTA);
    }
}

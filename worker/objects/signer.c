/* SPDX-License-Identifier: Apache-2.0 */
/* signer.c - blocking calls to the gateway that signs a job's URLs. */
#include <stdlib.h>
#include <string.h>

#include "common/net/curl.h"
#include "common/s3/retry.h"
#include "worker/objects/objects_impl.h"

#define ANSWER_BYTES_MAX (1 << 20)
#define CONNECT_MS 10000L
#define ANSWER_MS 30000L
#define COMPLETE_MS 1800000L /* S3 may take minutes to join the parts of a huge object */

static enum err post(const struct object_work *w, const json_t *request, struct http_answer *a, struct fault *why)
{
    const struct settings *s = w->objects->settings;
    const char            *base = w->objects->gateway;
    const char            *authorities = *s->tls_gateway_ca_file ? s->tls_gateway_ca_file : s->tls_ca_file;
    char                  *text = json_dumps(request, JSON_COMPACT);
    const struct http_body body = http_body_of(text, text ? strlen(text) : 0);
    const struct http_pair headers[] = {{"Content-Type", "application/json"}, {0}};
    struct http_request    http = {.method = "POST",
                                   .headers = headers,
                                   .body = &body,
                                   .answer_max = ANSWER_BYTES_MAX,
                                   .is_cancelled = w->call.is_cancelled,
                                   .tls = {authorities, s->tls_client_cert_file, s->tls_client_key_file},
                                   .connect_ms = CONNECT_MS,
                                   .total_ms = json_object_get(request, "etags") ? COMPLETE_MS : ANSWER_MS,
                                   .is_direct = true};
    struct buf             url = {0};
    enum err               e;

    buf_printf(&url, "%s%sjobs/%s/objects", base, base[strlen(base) - 1] == '/' ? "" : "/", w->claim.id);
    http.url = url.data;
    e = http_exchange(&http, a, why);
    if (a->code)
        e = fault_set(why, ERR_BUCKET_DOWN, "the gateway of MILLRACE_GATEWAY_URL, %.200s, cannot be reached: %s", base,
                      curl.easy_strerror(a->code));
    buf_free(&url);
    free(text);
    return e;
}

/* A claim that Redis has lost is restored by the next renewal, and one that is really stale cancels the work. So only
 * the errors that are about the objects themselves are final. */
static enum err read_refusal(const struct object_work *w, long status, const json_t *problem, struct fault *why)
{
    const char *code = json_string_value(json_object_get(problem, "code"));
    const char *detail = json_string_value(json_object_get(problem, "detail"));
    enum err    e = code && detail ? err_from_code(code) : ERR_INTERNAL;

    if (err_class(e) == ERR_CLASS_PERMANENT || e == ERR_BUCKET_DOWN)
        return fault_set(why, e, "%s", detail);
    return fault_set(why, ERR_BUCKET_DOWN, "the gateway of MILLRACE_GATEWAY_URL, %.200s, signs no URL: %ld %s",
                     w->objects->gateway, status, detail ? detail : "");
}

enum err signer_try(struct object_work *w, json_t *request, json_t **answer, struct fault *why)
{
    struct http_answer a = {0};
    json_t            *doc;
    enum err           e;

    json_object_set_new(request, "fence", json_sprintf("%lld", (long long)w->claim.fence));
    json_object_set_new(request, "copy", json_string(w->claim.copy));
    e = post(w, request, &a, why);
    doc = json_loadb(a.body.data, a.body.len, 0, NULL);
    if (!e && (a.status != 200 || !json_is_object(doc)))
        e = read_refusal(w, a.status, doc, why);
    *answer = e ? NULL : json_incref(doc);
    json_decref(doc);
    json_decref(request);
    http_answer_free(&a);
    return e;
}

enum err signer_ask(struct object_work *w, json_t *request, json_t **answer, struct fault *why)
{
    struct s3_retry retry = s3_retry_start(&w->call);
    enum err        e;

    do
        e = signer_try(w, json_incref(request), answer, why);
    while (e && s3_retry_again(&retry, s3_verdict_of(e), 0, why));
    json_decref(request);
    return e;
}

enum err signer_url(struct object_work *w, json_t *request, struct buf *url, struct fault *why)
{
    json_t     *answer;
    enum err    e = signer_try(w, request, &answer, why);
    const char *text = json_string_value(json_object_get(answer, "url"));

    if (text)
        buf_append(url, text, strlen(text) + 1);
    json_decref(answer);
    return e || text ? e : fault_set(why, ERR_IO, "the gateway's answer has no signed URL");
}

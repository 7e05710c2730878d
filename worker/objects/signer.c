/* SPDX-License-Identifier: Apache-2.0 */
/* signer.c - blocking calls to the gateway that signs a job's URLs, over connections that are kept open. */
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/net/curl.h"
#include "common/s3/retry.h"
#include "worker/objects/objects_impl.h"

#define ANSWER_BYTES_MAX (1 << 20)
#define CONNECT_MS 10000L
#define ANSWER_MS 30000L
#define COMPLETE_MS 1800000L /* S3 may take minutes to join the parts of a huge object */
#define IDLE_MS 5000

struct connection {
    struct connection *next;
    CURL              *easy;
    struct curl_slist *headers;
    int64_t            used_ms; /* mono */
};

static size_t on_answer(char *bytes, size_t size, size_t count, void *ctx)
{
    struct buf *answer = ctx;

    if (answer->len + size * count > ANSWER_BYTES_MAX)
        return 0;
    buf_append(answer, bytes, size * count);
    return size * count;
}

static int on_progress(void *ctx, curl_off_t down_total, curl_off_t down, curl_off_t up_total, curl_off_t up)
{
    (void)down_total, (void)down, (void)up_total, (void)up;
    return atomic_load(((struct object_work *)ctx)->call.is_cancelled);
}

static struct connection *connection_new(const struct settings *s)
{
    struct connection *c = xcalloc(1, sizeof *c);
    const char        *authorities = *s->tls_gateway_ca_file ? s->tls_gateway_ca_file : s->tls_ca_file;

    c->easy = curl.easy_init();
    c->headers = curl.slist_append(curl.slist_append(NULL, "Content-Type: application/json"), "Expect:");
    if (!c->easy || !c->headers)
        abort(); /* out of memory */
    curl_use_tls_files(c->easy, &(struct tls_files){authorities, s->tls_client_cert_file, s->tls_client_key_file});
    curl.easy_setopt(c->easy, CURLOPT_HTTPHEADER, c->headers);
    curl.easy_setopt(c->easy, CURLOPT_USERAGENT, "millrace/" MILLRACE_VERSION);
    curl.easy_setopt(c->easy, CURLOPT_NOSIGNAL, 1L);
    curl.easy_setopt(c->easy, CURLOPT_NOPROXY, "*");
    curl.easy_setopt(c->easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MS);
    curl.easy_setopt(c->easy, CURLOPT_WRITEFUNCTION, on_answer);
    curl.easy_setopt(c->easy, CURLOPT_NOPROGRESS, 0L);
    curl.easy_setopt(c->easy, CURLOPT_XFERINFOFUNCTION, on_progress);
    return c;
}

static struct connection *take_connection(struct objects *o)
{
    struct connection *c;

    uv_mutex_lock(&o->lock);
    c = o->connections;
    if (c)
        o->connections = c->next;
    uv_mutex_unlock(&o->lock);
    return c ? c : connection_new(o->settings);
}

static void return_connection(struct objects *o, struct connection *c)
{
    uv_mutex_lock(&o->lock);
    c->used_ms = mono_ms();
    c->next = o->connections;
    o->connections = c;
    uv_mutex_unlock(&o->lock);
}

void signer_expire(struct objects *o, int64_t now_ms)
{
    struct connection **at = &o->connections;

    while (*at && now_ms - (*at)->used_ms < IDLE_MS) /* the newest come first */
        at = &(*at)->next;
    for (struct connection *c; (c = *at); free(c)) {
        *at = c->next;
        curl.easy_cleanup(c->easy);
        curl.slist_free_all(c->headers);
    }
}

static CURLcode post(struct object_work *w, const json_t *request, long *status, struct buf *answer)
{
    struct connection *c = take_connection(w->objects);
    const char        *base = w->objects->gateway;
    char              *body = json_dumps(request, JSON_COMPACT);
    struct buf         url = {0};
    CURLcode           code;

    buf_printf(&url, "%s%sjobs/%s/objects", base, base[strlen(base) - 1] == '/' ? "" : "/", w->claim.id);
    curl.easy_setopt(c->easy, CURLOPT_URL, url.data);
    curl.easy_setopt(c->easy, CURLOPT_POSTFIELDS, body);
    curl.easy_setopt(c->easy, CURLOPT_TIMEOUT_MS, json_object_get(request, "etags") ? COMPLETE_MS : ANSWER_MS);
    curl.easy_setopt(c->easy, CURLOPT_WRITEDATA, answer);
    curl.easy_setopt(c->easy, CURLOPT_XFERINFODATA, w);
    code = curl.easy_perform(c->easy);
    curl.easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, status);
    return_connection(w->objects, c);
    buf_free(&url);
    free(body);
    return code;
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
    struct buf text = {0};
    long       status = 0;
    CURLcode   code;
    json_t    *doc;
    enum err   e = ERR_OK;

    json_object_set_new(request, "fence", json_sprintf("%lld", (long long)w->claim.fence));
    json_object_set_new(request, "copy", json_string(w->claim.copy));
    code = post(w, request, &status, &text);
    doc = text.len ? json_loadb(text.data, text.len, 0, NULL) : NULL;
    if (code != CURLE_OK)
        e = fault_set(why, ERR_BUCKET_DOWN, "the gateway of MILLRACE_GATEWAY_URL, %.200s, cannot be reached: %s",
                      w->objects->gateway, curl.easy_strerror(code));
    else if (status != 200 || !json_is_object(doc))
        e = read_refusal(w, status, doc, why);
    *answer = e ? NULL : json_incref(doc);
    json_decref(doc);
    json_decref(request);
    buf_free(&text);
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

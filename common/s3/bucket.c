/* SPDX-License-Identifier: Apache-2.0 */
/* bucket.c - see the header. A bucket learns its region and the server's clock from the answers to its requests. */
#include "common/s3/bucket.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/net/url.h"
#include "common/s3/credentials.h"
#include "common/s3/retry.h"
#include "common/s3/xml.h"

#define URL_VALID_S 600
#define SKEW_IGNORED_MS 30000 /* Date counts seconds, and an answer takes time */
#define BACKDATED_S 60        /* a server may refuse a URL that was signed ahead of its clock */
#define LOWER_AND_DIGITS "abcdefghijklmnopqrstuvwxyz0123456789"
#define HOST_CHARACTERS LOWER_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZ-._"

struct s3_bucket {
    char                  *name;
    const char            *scheme;
    char                  *host; /* of the endpoint; NULL: AWS */
    struct s3_credentials *credentials;
    char                  *encryption; /* NULL: the bucket's default */
    char                  *kms_key;    /* or NULL */
    atomic_bool            keeps_dots; /* the endpoint has shown that ".." is a name like any other */
    pthread_mutex_t        lock;       /* guards server */
    struct s3_server       server;
};

/* ---- opening ---- */

/* Leaves out a default port, as libcurl does in the Host header. */
static bool read_endpoint(struct s3_bucket *b, const char *endpoint)
{
    bool        is_secure = !strncmp(endpoint, "https://", 8);
    int         default_port = is_secure ? 443 : 80, port = default_port;
    const char *start, *end;
    char        name[256];
    struct buf  host = {0};

    if (!is_secure && strncmp(endpoint, "http://", 7) != 0)
        return false;
    start = strchr(endpoint, '/') + 2;
    end = start + strcspn(start, "/");
    if ((*end && end[1]) || !url_host(start, end, name, sizeof name, &port) || !*name ||
        name[strspn(name, *start == '[' ? HOST_CHARACTERS ":" : HOST_CHARACTERS)])
        return false;
    buf_printf(&host, *start == '[' ? "[%s]" : "%s", name);
    if (port != default_port)
        buf_printf(&host, ":%d", port);
    b->scheme = is_secure ? "https" : "http";
    b->host = buf_detach(&host);
    return true;
}

enum err s3_bucket_open(const struct s3_bucket_config *config, struct s3_bucket **out, struct fault *why)
{
    struct s3_bucket *b;
    enum err          e;

    if (!*config->name || config->name[strspn(config->name, HOST_CHARACTERS)])
        return fault_set(why, ERR_CONFIG, "a bucket's name consists of letters, digits, dots, hyphens and underscores");
    if (!config->region || !s3_is_region(config->region))
        return fault_set(why, ERR_CONFIG, "the bucket %s needs a region, such as eu-west-1", config->name);
    e = s3_load(why);
    if (e)
        return e;
    b = xcalloc(1, sizeof *b);
    b->name = xstrdup(config->name);
    b->scheme = "https";
    b->credentials = config->credentials;
    pthread_mutex_init(&b->lock, NULL);
    snprintf(b->server.region, sizeof b->server.region, "%s", config->region);
    if (config->endpoint && *config->endpoint && !read_endpoint(b, config->endpoint)) {
        s3_bucket_close(b);
        return fault_set(why, ERR_CONFIG,
                         "the endpoint of the bucket %s must be https://HOST[:PORT] or http://HOST[:PORT], without a "
                         "user or a path",
                         config->name);
    }
    *out = b;
    return ERR_OK;
}

void s3_bucket_close(struct s3_bucket *b)
{
    if (!b)
        return;
    pthread_mutex_destroy(&b->lock);
    free(b->kms_key);
    free(b->encryption);
    free(b->host);
    free(b->name);
    free(b);
}

void s3_bucket_set_encryption(struct s3_bucket *b, const char *algorithm, const char *kms_key)
{
    b->encryption = *algorithm ? xstrdup(algorithm) : NULL;
    b->kms_key = *kms_key ? xstrdup(kms_key) : NULL;
}

void s3_object_headers(const struct s3_bucket *b, const char *content_type, struct http_pair out[S3_OBJECT_HEADERS])
{
    out[0] = (struct http_pair){"content-type", content_type && *content_type ? content_type : NULL};
    out[1] = (struct http_pair){"x-amz-server-side-encryption", b->encryption};
    out[2] = (struct http_pair){"x-amz-server-side-encryption-aws-kms-key-id", b->kms_key};
    out[3] = (struct http_pair){0};
}

/* ---- signing ---- */

const char *s3_aws_domain(const char *region)
{
    if (!strncmp(region, "cn-", 3))
        return "amazonaws.com.cn";
    return strncmp(region, "eusc-", 5) != 0 ? "amazonaws.com" : "amazonaws.eu";
}

/* AWS's certificates cover one label before s3.REGION, so a name with a dot goes into the path. */
static void locate(const struct s3_bucket *b, const char *region, const char *key, struct buf *host, struct buf *path)
{
    bool is_in_host = !b->host && !b->name[strspn(b->name, LOWER_AND_DIGITS "-")];

    if (is_in_host) {
        buf_printf(host, "%s.", b->name);
        buf_printf(path, "/%s", key);
    } else {
        buf_printf(path, "/%s%s%s", b->name, *key ? "/" : "", key);
    }
    if (b->host)
        buf_printf(host, "%s", b->host);
    else
        buf_printf(host, "s3.%s.%s", region, s3_aws_domain(region));
}

/* assumed: what the signature relies on. Fails like s3_credentials_get. */
static enum err sign_once(struct s3_bucket *b, const struct s3_retry *retry, const struct s3_request *r,
                          struct s3_server *assumed, struct buf *url, struct fault *why)
{
    struct s3_key key = {0};
    struct buf    host = {0}, path = {0};
    enum err      e = s3_credentials_get(b->credentials, retry, &key, why);
    int64_t       left_s;

    if (e)
        return e;
    pthread_mutex_lock(&b->lock);
    *assumed = b->server;
    pthread_mutex_unlock(&b->lock);
    locate(b, assumed->region, r->key, &host, &path);
    left_s = (key.expires_ms - wall_ms()) / 1000;
    sigv4_url(&(struct sigv4_request){.method = r->method,
                                      .scheme = b->scheme,
                                      .host = host.data,
                                      .path = path.data,
                                      .query = r->query,
                                      .headers = r->headers,
                                      .region = assumed->region,
                                      .wall_ms = wall_ms() + assumed->skew_ms - BACKDATED_S * INT64_C(1000),
                                      .valid_s = BACKDATED_S + (left_s < URL_VALID_S ? left_s : URL_VALID_S)},
              &(struct sigv4_key){key.id, key.secret, key.token}, url);
    buf_free(&path);
    buf_free(&host);
    s3_key_free(&key);
    return ERR_OK;
}

/* ---- requests ---- */

bool s3_bucket_learn(struct s3_bucket *b, const struct http_answer *a, const struct s3_server *assumed)
{
    char    region[S3_REGION_BYTES];
    int64_t skew_ms = 0;
    bool    has_moved = !b->host && s3_answer_region(a, region) && strcmp(region, assumed->region) != 0;
    bool    is_skewed = s3_answer_skew(a, &skew_ms) && llabs(skew_ms - assumed->skew_ms) > SKEW_IGNORED_MS;

    pthread_mutex_lock(&b->lock);
    if (has_moved)
        memcpy(b->server.region, region, sizeof region);
    if (is_skewed)
        b->server.skew_ms = skew_ms;
    pthread_mutex_unlock(&b->lock);
    return has_moved || (is_skewed && (a->status == 400 || a->status == 403));
}

static enum s3_verdict judge(struct s3_bucket *b, const struct s3_request *r, const char *url,
                             const struct s3_server *assumed, const struct http_answer *a, struct fault *why)
{
    char            address[OBJECT_ADDRESS_BYTES];
    enum s3_verdict verdict;

    snprintf(address, sizeof address, OBJECT_SCHEME "%s/%s", b->name, r->key);
    verdict = s3_judge(a, url, address, why);
    if (s3_bucket_learn(b, a, assumed))
        return S3_STALE;
    if (verdict == S3_STALE)
        s3_credentials_doubt(b->credentials);
    if (verdict == S3_SUCCEEDED && r->read && !r->read(r->ctx, a)) {
        fault_set(why, ERR_BUCKET_DOWN, "%s: the answer is incomplete, or the endpoint is not an S3 server", address);
        return S3_PASSING;
    }
    return verdict;
}

static enum s3_verdict attempt(struct s3_bucket *b, const struct s3_retry *retry, const struct s3_request *r,
                               struct http_answer *a, struct fault *why)
{
    struct s3_server    assumed;
    struct buf          url = {0};
    struct http_request http = {.method = r->method,
                                .headers = r->headers,
                                .body = r->body,
                                .receive = r->receive,
                                .ctx = r->ctx,
                                .is_cancelled = retry->call.is_cancelled};
    enum s3_verdict     verdict;

    http_answer_free(a);
    if (sign_once(b, retry, r, &assumed, &url, why))
        return s3_verdict_of(why->err);
    http.url = url.data;
    http.silence_ms = s3_retry_silence_ms(retry);
    why->err = s3_exchange(&http, a, why);
    verdict = why->err ? S3_FINAL : judge(b, r, url.data, &assumed, a, why);
    buf_free(&url);
    return verdict;
}

static enum err perform(struct s3_bucket *b, const struct s3_call *call, const struct s3_request *r, long *status,
                        struct fault *why)
{
    struct s3_retry    retry = s3_retry_start(call);
    struct http_answer answer = {0};
    struct fault       last = {0};
    enum s3_verdict    verdict;

    do
        verdict = attempt(b, &retry, r, &answer, &last);
    while (!(r->is_single && verdict == S3_PASSING) && s3_retry_again(&retry, verdict, answer.moved_ms, &last));
    if (status)
        *status = answer.status;
    if (r->code)
        s3_xml_find(&answer.body, "Error/Code", r->code, S3_CODE_BYTES);
    http_answer_free(&answer);
    return verdict == S3_SUCCEEDED ? ERR_OK : fault_set(why, last.err, "%s", last.detail);
}

static bool has_parent_segment(const char *key)
{
    for (const char *dots = strstr(key, ".."); dots; dots = strstr(dots + 1, ".."))
        if ((dots == key || strchr("/\\", dots[-1])) && strchr("/\\", dots[2])) /* also matches the NUL */
            return true;
    return false;
}

/* SeaweedFS 4.18 resolves "..", also with backslashes and into other buckets, which would defeat access by prefix. Such
 * a server finds the bucket's own folder under the probe's key. One that keeps keys as they are finds nothing. */
enum err s3_check_key(struct s3_bucket *b, const struct s3_call *call, const char *key, struct fault *why)
{
    enum err e;

    if (!b->host || !has_parent_segment(key) || atomic_load(&b->keeps_dots))
        return ERR_OK;
    e = perform(b, call, &(struct s3_request){.method = "HEAD", .key = "millrace-probe/../"}, NULL, why);
    if (e == ERR_BUCKET_DOWN)
        return e;
    if (e != ERR_NO_OBJECT)
        return fault_set(why, ERR_BUCKET_DENIED,
                         OBJECT_SCHEME "%s/%s: this server may take '..' for the parent folder; use a key without it",
                         b->name, key);
    atomic_store(&b->keeps_dots, true);
    return ERR_OK;
}

enum err s3_request(struct s3_bucket *b, const struct s3_call *call, const struct s3_request *r, long *status,
                    struct fault *why)
{
    enum err e = s3_check_key(b, call, r->key, why);

    if (status)
        *status = 0;
    return e ? e : perform(b, call, r, status, why);
}

enum err s3_sign(struct s3_bucket *b, const struct s3_call *call, const struct s3_request *r, struct buf *url,
                 struct fault *why)
{
    struct s3_retry  retry = s3_retry_start(call);
    struct s3_server assumed;
    struct fault     last;
    enum err         e = s3_check_key(b, call, r->key, why);

    if (e)
        return e;
    while (sign_once(b, &retry, r, &assumed, url, &last))
        if (!s3_retry_again(&retry, s3_verdict_of(last.err), 0, &last))
            return fault_set(why, last.err, "%s", last.detail);
    url->len++; /* the NUL */
    return ERR_OK;
}

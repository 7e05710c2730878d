/* SPDX-License-Identifier: Apache-2.0 */
/* retry.c - see the header. */
#include "common/s3/retry.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/s3/xml.h"
#include "common/text.h"

#define BACKOFF_FIRST_MS 100
#define BACKOFF_DOUBLINGS_MAX 5
#define SILENCE_MIN_MS 1000
#define SILENCE_MAX_MS 30000
#define STALE_REPEATS_MAX 2
#define CANCEL_CHECK_MS 50
#define SECRET_START_BYTES 16

struct rule {
    const char     *code;    /* NULL: any */
    long            status;  /* 0: any */
    const char     *message; /* a part of it; NULL: any */
    enum s3_verdict verdict;
    enum err        err;
    const char     *text;
};

#define DOWN S3_PASSING, ERR_BUCKET_DOWN
#define STALE S3_STALE, ERR_BUCKET_DENIED
#define DENIED S3_FINAL, ERR_BUCKET_DENIED
#define MISSING S3_FINAL, ERR_NO_OBJECT
#define CHECK_CLOCK "the signature has expired; check the gateway's clock"

/* The first rule that matches applies. */
static const struct rule rules[] = {
    {"SlowDown", 0, NULL, DOWN, "the server asks for fewer requests"},
    {"InternalError", 0, NULL, DOWN, "the server fails"},
    {"ServiceUnavailable", 0, NULL, DOWN, "the server fails"},
    {"RequestTimeout", 0, NULL, DOWN, "the request arrived too slowly"},
    {"IncompleteBody", 0, NULL, DOWN, "the request arrived incomplete"},
    {"BadDigest", 0, NULL, DOWN, "the bytes arrived damaged"},
    {"InvalidDigest", 0, NULL, DOWN, "the bytes arrived damaged"}, /* Garage */
    {"OperationAborted", 0, NULL, DOWN, "another request is changing the object"},
    {"ConditionalRequestConflict", 0, NULL, DOWN, "another request is changing the object"},
    {"ExpiredToken", 0, NULL, STALE, "the gateway's credentials have expired; renew them"},
    {"TokenRefreshRequired", 0, NULL, STALE, "the gateway's credentials have expired; renew them"},
    {"RequestTimeTooSkewed", 0, NULL, STALE, CHECK_CLOCK},
    {"RequestExpired", 0, NULL, STALE, CHECK_CLOCK},
    {NULL, 403, "has expired", STALE, CHECK_CLOCK},
    {NULL, 400, "too old", STALE, CHECK_CLOCK}, /* Garage */
    {"NoSuchBucket", 0, NULL, MISSING, "the bucket does not exist"},
    {"NoSuchUpload", 0, NULL, MISSING, "the multipart upload does not exist"},
    {"NoSuchVersion", 0, NULL, MISSING, "this version of the object does not exist"},
    {"NoSuchKey", 0, NULL, MISSING, "the object does not exist"},
    {"InvalidAccessKeyId", 0, NULL, DENIED, "the server does not know the gateway's access key"},
    {"SignatureDoesNotMatch", 0, NULL, DENIED, "the signature is refused; check the gateway's secret key"},
    {"InvalidObjectState", 0, NULL, DENIED, "the object is archived; restore it first"},
    {NULL, 404, NULL, MISSING, "the object or its bucket does not exist"},
    {NULL, 403, NULL, DENIED, "access is denied; check the gateway's credentials and their permissions"},
    {NULL, 412, NULL, S3_FINAL, ERR_OBJECT_CHANGED, "the object has changed"},
    {NULL, 408, NULL, DOWN, "the request arrived too slowly"},
    {NULL, 429, NULL, DOWN, "the server asks for fewer requests"},
    {NULL, 501, NULL, DENIED, "the server does not implement the request"},
};

static const struct rule *find_rule(long status, const char *code, const char *message)
{
    static const struct rule failed = {NULL, 0, NULL, DOWN, "the server fails"},
                             moved = {NULL, 0, NULL, DENIED, "the server redirects; check the endpoint and the region"},
                             refused = {NULL, 0, NULL, DENIED, "the server refuses the request"};

    for (const struct rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++)
        if ((!r->code || !strcmp(r->code, code)) && (!r->status || r->status == status) &&
            (!r->message || strstr(message, r->message)))
            return r;
    if (status >= 500)
        return &failed;
    return status / 100 == 3 ? &moved : &refused;
}

/* Some servers repeat the access key or the URL in their message. */
static bool quotes_url(const char *message, const char *url)
{
    static const char *const secrets[] = {"X-Amz-Credential=", "X-Amz-Security-Token=", "X-Amz-Signature="};

    for (size_t i = 0; i < sizeof secrets / sizeof *secrets; i++) {
        const char *value = strstr(url, secrets[i]);
        size_t      len;

        if (!value)
            continue;
        value += strlen(secrets[i]);
        len = strcspn(value, "%&");
        if (memmem(message, strlen(message), value, len < SECRET_START_BYTES ? len : SECRET_START_BYTES))
            return true;
    }
    return false;
}

/* An anonymous request names no region. */
static bool fits_region(const char *url, const char *region)
{
    char scope[S3_REGION_BYTES + 16];

    snprintf(scope, sizeof scope, "%%2F%s%%2Fs3%%2F", region);
    return strstr(url, scope) || !strstr(url, "X-Amz-Credential=");
}

enum s3_verdict s3_judge(const struct http_answer *a, const char *url, const char *address, struct fault *why)
{
    char               code[S3_CODE_BYTES], message[512], region[S3_REGION_BYTES];
    const struct rule *rule;

    if (!a->status) {
        fault_set(why, ERR_BUCKET_DOWN, "%s: %s", address, a->failure);
        return a->is_lasting ? S3_FINAL : S3_PASSING;
    }
    /* CompleteMultipartUpload and CopyObject send their status before they know the outcome. */
    if (!s3_xml_find(&a->body, "Error/Code", code, sizeof code) && a->status / 100 == 2)
        return S3_SUCCEEDED;
    if (s3_answer_region(a, region) && !fits_region(url, region)) {
        fault_set(why, ERR_BUCKET_DENIED, "%s: the bucket is in the region %s; configure that region for it", address,
                  region);
        return S3_FINAL;
    }
    s3_xml_find(&a->body, "Error/Message", message, sizeof message);
    rule = find_rule(a->status, code, message);
    if (quotes_url(message, url))
        *message = '\0';
    fault_set(why, rule->err, "%s: %s (%ld%s%s%s%s)", address, rule->text, a->status, *code ? " " : "", code,
              *message ? ": " : "", message);
    text_tame(why->detail, strlen(why->detail));
    return rule->verdict;
}

bool s3_is_region(const char *text)
{
    size_t len = strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_");

    return len && len < S3_REGION_BYTES && !text[len];
}

bool s3_answer_region(const struct http_answer *a, char out[S3_REGION_BYTES])
{
    const char *header = http_header(a, "x-amz-bucket-region");

    if (a->status / 100 != 3 && a->status != 400)
        return false;
    if (header && s3_is_region(header))
        return snprintf(out, S3_REGION_BYTES, "%s", header) > 0;
    return s3_xml_find(&a->body, "Error/Region", out, S3_REGION_BYTES) && s3_is_region(out);
}

struct s3_retry s3_retry_start(const struct s3_call *call)
{
    return (struct s3_retry){.call = *call, .since_ms = mono_ms()};
}

static int64_t patience_left_ms(const struct s3_retry *r)
{
    int64_t excused_ms = r->call.excused_ms ? *r->call.excused_ms : 0;

    return r->call.patience_ms - (mono_ms() - (excused_ms > r->since_ms ? excused_ms : r->since_ms));
}

int64_t s3_retry_silence_ms(const struct s3_retry *r)
{
    int64_t left_ms = patience_left_ms(r);

    if (left_ms < SILENCE_MIN_MS)
        return SILENCE_MIN_MS;
    return left_ms < SILENCE_MAX_MS ? left_ms : SILENCE_MAX_MS;
}

/* Waits between half of the backoff and all of it, so that clients which failed together do not return together. */
static void back_off(const struct s3_retry *r)
{
    int     doublings = r->failures - 1 < BACKOFF_DOUBLINGS_MAX ? r->failures - 1 : BACKOFF_DOUBLINGS_MAX;
    int64_t half_ms = (BACKOFF_FIRST_MS / 2) << doublings;
    int64_t until_ms = mono_ms() + half_ms + mono_us() % half_ms;

    while (mono_ms() < until_ms && patience_left_ms(r) > 0 && !s3_is_set(r->call.is_cancelled))
        poll(NULL, 0, CANCEL_CHECK_MS);
}

bool s3_retry_again(struct s3_retry *r, enum s3_verdict verdict, int64_t moved_ms, struct fault *why)
{
    if (verdict == S3_SUCCEEDED || verdict == S3_FINAL)
        return false;
    if (verdict == S3_STALE)
        return r->stale_count++ < STALE_REPEATS_MAX;
    /* Only the first attempt's bytes count as progress, or an upload that always fails at its end would never stop. */
    if (!r->failures++ && moved_ms > r->since_ms)
        r->since_ms = moved_ms;
    if (patience_left_ms(r) <= 0)
        return false;
    back_off(r);
    if (s3_is_set(r->call.is_cancelled)) {
        fault_set(why, ERR_BUCKET_DOWN, "the request to the bucket was cancelled");
        return false;
    }
    return true;
}

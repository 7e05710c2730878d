/* SPDX-License-Identifier: Apache-2.0 */
/* transfer.c - see the header.
 *
 * An object is divided into parts. Up to four new threads each take the next part until none is left, and the first
 * error stops them all. The calling thread itself moves an object of one part, over the connections that it has.
 */
#include "common/s3/transfer.h"

#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>
#include <unistd.h>

#include "common/hex.h"
#include "common/s3/retry.h"
#include "common/s3/source.h"
#include "common/s3/xml.h"
#include "common/sys/io.h"

#define MIB (INT64_C(1) << 20)
#define PART_MIN_BYTES (16 * MIB)
#define THREADS_MAX 4
#define CANCEL_CHECK_NS 50000000

struct part;

struct transfer {
    const struct s3_transfer *config;
    int64_t                   size;
    enum err (*move)(struct part *p, struct fault *why);

    const struct object_version *version; /* of a download */
    int                          fd;
    const struct http_body      *source; /* of an upload */
    char (*etags)[OBJECT_ETAG_BYTES];
    atomic_bool has_opaque_etags;

    struct s3_call  call;      /* for the parts */
    pthread_mutex_t callbacks; /* held during sign and read */
    atomic_size_t   next_part;
    atomic_bool     has_failed;
    struct fault    fault; /* written by the thread that sets has_failed */
};

/* One thread's current part. */
struct part {
    struct transfer   *transfer;
    size_t             index;
    int64_t            start, end; /* a download advances start */
    struct buf         url;        /* empty: it must be signed */
    struct http_answer answer;
    struct s3_md5      md5; /* of the bytes sent */
};

static int64_t part_bytes(int64_t size)
{
    int64_t bytes = (size / S3_PARTS_MAX / MIB + 1) * MIB;

    return bytes < PART_MIN_BYTES ? PART_MIN_BYTES : bytes;
}

size_t s3_part_count(int64_t size) { return size > 0 ? (size_t)((size - 1) / part_bytes(size) + 1) : 1; }

/* ---- one attempt at a part ---- */

static enum err sign(struct part *p, struct fault *why)
{
    struct transfer *t = p->transfer;
    enum err         e;

    pthread_mutex_lock(&t->callbacks);
    if (s3_is_set(t->call.is_cancelled))
        e = fault_set(why, ERR_BUCKET_DOWN, "%s: the transfer was cancelled", t->config->address);
    else
        e = t->config->sign(t->config->ctx, t->source ? (int)p->index + 1 : 0, &p->url, why);
    pthread_mutex_unlock(&t->callbacks);
    return e;
}

static enum s3_verdict attempt(struct part *p, const struct s3_retry *retry, struct http_request http,
                               struct fault *why)
{
    enum s3_verdict verdict;

    http_answer_free(&p->answer);
    why->err = p->url.len ? ERR_OK : sign(p, why);
    if (why->err) {
        p->url.len = 0;
        return s3_verdict_of(why->err);
    }
    http.url = p->url.data;
    http.is_cancelled = retry->call.is_cancelled;
    http.silence_ms = s3_retry_silence_ms(retry);
    http.is_large = p->end - p->start > MIB;
    why->err = s3_exchange(&http, &p->answer, why);
    verdict = why->err ? S3_FINAL : s3_judge(&p->answer, http.url, p->transfer->config->address, why);
    if (verdict != S3_SUCCEEDED || http.body)
        p->url.len = 0; /* only the ranges of a download share a URL */
    return verdict;
}

/* ---- downloads ---- */

static bool is_whole(const struct part *p) { return !p->start && p->end == p->transfer->size; }

static enum err changed(const struct transfer *t, struct fault *why)
{
    return fault_set(why, ERR_OBJECT_CHANGED, "%s: the object has changed; it had the ETag %s", t->config->address,
                     t->version->etag);
}

/* A server or a proxy may ignore If-Match and Range. */
static enum err check_answer(const struct part *p, const struct http_answer *a, struct fault *why)
{
    const struct transfer *t = p->transfer;
    const char            *range = http_header(a, "content-range");
    struct object_version  found;
    char                   wanted[64];

    if (!s3_answer_version(a, &found))
        return fault_set(why, ERR_BUCKET_DENIED, "%s: the answer has no ETag", t->config->address);
    if (strcmp(found.etag, t->version->etag) != 0 || (found.size >= 0 && found.size != t->size))
        return changed(t, why);
    snprintf(wanted, sizeof wanted, "bytes %lld-%lld/", (long long)p->start, (long long)p->end - 1);
    if (a->status == 206 ? !range || strncmp(range, wanted, strlen(wanted)) != 0 : !is_whole(p))
        return fault_set(why, ERR_BUCKET_DENIED, "%s: the server does not send the requested range",
                         t->config->address);
    return ERR_OK;
}

static enum err receive(void *ctx, const struct http_answer *a, int64_t offset, const char *bytes, size_t len,
                        struct fault *why)
{
    struct part *p = ctx;
    enum err     e = offset ? ERR_OK : check_answer(p, a, why);

    if (e)
        return e;
    if ((int64_t)len > p->end - p->start)
        return changed(p->transfer, why);
    if (io_write_at(p->transfer->fd, bytes, len, p->start) < len)
        return fault_set(why, errno == ENOSPC || errno == EDQUOT ? ERR_DISK_FULL : ERR_IO,
                         "cannot store %s locally: %s", p->transfer->config->address, strerror(errno));
    p->start += (int64_t)len;
    return ERR_OK;
}

static enum s3_verdict get_range(struct part *p, const struct s3_retry *retry, struct fault *why)
{
    char                   range[64], etag[OBJECT_ETAG_BYTES + 2];
    bool                   has_id = *p->transfer->version->id; /* SeaweedFS would compare with the newest version */
    const struct http_pair headers[] = {{"If-Match", has_id ? NULL : etag}, {"Range", is_whole(p) ? NULL : range}, {0}};
    int64_t                start = p->start;
    enum s3_verdict        verdict;

    snprintf(etag, sizeof etag, "\"%s\"", p->transfer->version->etag);
    snprintf(range, sizeof range, "bytes=%lld-%lld", (long long)p->start, (long long)p->end - 1);
    verdict = attempt(p, retry, (struct http_request){"GET", .headers = headers, .receive = receive, .ctx = p}, why);
    if (p->answer.status == 412 || p->answer.status == 416)
        return s3_verdict_of(changed(p->transfer, why));
    if (verdict == S3_PASSING && p->start > start && p->start == p->end)
        return S3_SUCCEEDED; /* the connection broke after the last byte */
    if (verdict != S3_SUCCEEDED)
        return verdict;
    if (p->start == start && check_answer(p, &p->answer, why)) /* an empty body has not been checked yet */
        return S3_FINAL;
    if (p->start < p->end)
        return s3_verdict_of(
            fault_set(why, ERR_BUCKET_DOWN, "%s: the answer ends early", p->transfer->config->address));
    return S3_SUCCEEDED;
}

static enum err download_part(struct part *p, struct fault *why)
{
    struct s3_retry retry = s3_retry_start(&p->transfer->call);
    enum s3_verdict verdict;

    do {
        int64_t start = p->start;

        verdict = get_range(p, &retry, why);
        if (p->start > start) {
            retry = s3_retry_start(&p->transfer->call);
            retry.since_ms = p->answer.moved_ms;
        }
    } while (s3_retry_again(&retry, verdict, 0, why));
    return verdict == S3_SUCCEEDED ? ERR_OK : why->err;
}

/* ---- uploads ---- */

/* libcurl reads a body in order, and from its start when it sends it again. */
static enum err read_part(void *ctx, int64_t offset, void *out, size_t len, struct fault *why)
{
    struct part     *p = ctx;
    struct transfer *t = p->transfer;
    enum err         e;

    pthread_mutex_lock(&t->callbacks);
    e = t->source->read(t->source->ctx, p->start + offset, out, len, why);
    pthread_mutex_unlock(&t->callbacks);
    if (!offset)
        s3_md5_start(&p->md5);
    if (!e)
        s3_md5_add(&p->md5, out, len);
    return e;
}

/* True if the ETag has the form of an MD5, but is not that of the bytes sent. With a KMS key it is never their MD5. */
static bool contradicts_md5(struct part *p, const char *etag)
{
    const char   *encryption = http_header(&p->answer, "x-amz-server-side-encryption");
    unsigned char digest[S3_MD5_BYTES];
    char          hex[2 * S3_MD5_BYTES + 1];

    if (!s3_md5_end(&p->md5, digest) || (encryption && strcmp(encryption, "AES256") != 0) ||
        strlen(etag) != sizeof hex - 1 || etag[strspn(etag, "0123456789abcdefABCDEF")])
        return false;
    hex_write(hex, digest, sizeof digest);
    return strcasecmp(etag, hex) != 0;
}

static enum err put_part(struct part *p, struct fault *why)
{
    struct transfer       *t = p->transfer;
    const struct http_body body = {p->end - p->start, read_part, p};
    struct s3_retry        retry = s3_retry_start(&t->call);
    enum s3_verdict        verdict;

    do
        verdict = attempt(p, &retry, (struct http_request){"PUT", .body = &body}, why);
    while (s3_retry_again(&retry, verdict, p->answer.moved_ms, why));
    if (!t->size && verdict == S3_FINAL && p->answer.status == 400) { /* Garage; s3_upload_complete makes up for it */
        snprintf(t->etags[0], OBJECT_ETAG_BYTES, S3_EMPTY_ETAG);
        return ERR_OK;
    }
    if (verdict != S3_SUCCEEDED)
        return why->err;
    if (!s3_read_etag(http_header(&p->answer, "etag"), t->etags[p->index]))
        return fault_set(why, ERR_BUCKET_DENIED, "%s: the answer to a part has no ETag", t->config->address);
    return ERR_OK;
}

/* AWS refuses a Content-MD5 that the URL's signature does not cover, so the ETag is the check for damage. If it differs
 * twice in a row, this server's ETags only look like MD5s. */
static enum err upload_part(struct part *p, struct fault *why)
{
    struct transfer *t = p->transfer;
    enum err         e = put_part(p, why);

    if (!e && !atomic_load(&t->has_opaque_etags) && contradicts_md5(p, t->etags[p->index])) {
        e = put_part(p, why);
        if (!e && contradicts_md5(p, t->etags[p->index]))
            atomic_store(&t->has_opaque_etags, true);
    }
    s3_md5_end(&p->md5, NULL);
    return e;
}

/* ---- all parts ---- */

static void fail(struct transfer *t, enum err e, const char *detail)
{
    if (!atomic_exchange(&t->has_failed, true))
        fault_set(&t->fault, e, "%s", detail);
}

static void *move_parts(void *arg)
{
    struct transfer *t = arg;
    struct part      p = {.transfer = t};
    struct fault     why = {0};
    int64_t          bytes = part_bytes(t->size);

    while (!atomic_load(&t->has_failed) && (p.index = atomic_fetch_add(&t->next_part, 1)) < s3_part_count(t->size)) {
        enum err e;

        p.start = (int64_t)p.index * bytes;
        p.end = t->size - p.start < bytes ? t->size : p.start + bytes;
        e = t->move(&p, &why);
        if (e)
            fail(t, e, why.detail);
    }
    http_answer_free(&p.answer);
    buf_free(&p.url);
    return NULL;
}

/* The threads watch has_failed alone, so this one passes a cancel on to them while it waits. */
static void join(struct transfer *t, pthread_t thread)
{
    struct timespec until;

    do {
        if (s3_is_set(t->config->call.is_cancelled))
            fail(t, ERR_BUCKET_DOWN, "the transfer was cancelled");
        clock_gettime(CLOCK_REALTIME, &until);
        until.tv_nsec += CANCEL_CHECK_NS;
        until.tv_sec += until.tv_nsec / 1000000000;
        until.tv_nsec %= 1000000000;
    } while (pthread_timedjoin_np(thread, NULL, &until) == ETIMEDOUT);
}

static enum err run(struct transfer *t, struct fault *why)
{
    pthread_t threads[THREADS_MAX];
    size_t    parts = s3_part_count(t->size), count = 0;

    pthread_mutex_init(&t->callbacks, NULL);
    t->call = (struct s3_call){&t->has_failed, t->config->call.patience_ms, t->config->call.excused_ms};
    while (parts > 1 && count < parts && count < THREADS_MAX && !pthread_create(&threads[count], NULL, move_parts, t))
        count++;
    if (!count) {
        t->call = t->config->call;
        move_parts(t);
    }
    for (size_t i = 0; i < count; i++)
        join(t, threads[i]);
    pthread_mutex_destroy(&t->callbacks);
    return atomic_load(&t->has_failed) ? fault_set(why, t->fault.err, "%s", t->fault.detail) : ERR_OK;
}

enum err s3_download(const struct s3_transfer *t, const struct object_version *version, int fd, struct fault *why)
{
    return run(&(struct transfer){t, version->size, download_part, .version = version, .fd = fd}, why);
}

enum err s3_upload_parts(const struct s3_transfer *t, const struct http_body *source, char (*etags)[OBJECT_ETAG_BYTES],
                         struct fault *why)
{
    return run(&(struct transfer){t, source->size, upload_part, .source = source, .etags = etags}, why);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* http.c - see the header.
 *
 * The exchange runs on a multi handle, because curl_easy_perform notices a cancel only once a second. The multi handle
 * also holds the thread's idle connections.
 */
#include "common/s3/http.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <time.h>

#include "common/clock.h"
#include "common/net/curl.h"
#include "common/s3/xml.h"

#define POLL_MS 100
#define IDLE_CONNECTIONS_MAX 8L
#define LARGE_BUFFER_BYTES (256L << 10)
#define HEADERS_MAX_BYTES (64 << 10)
#define BODY_MAX_BYTES (8 << 20) /* a page of 1,000 keys, each with 1,024 bytes that need encoding, has 3.5 MB */
#define CONTINUE_FROM_BYTES (1 << 20)

struct exchange {
    const struct s3_http *http;
    struct s3_answer     *answer;
    CURL                 *easy;
    int64_t               sent, received;
    enum err              err; /* of a callback */
    struct fault         *why;
};

/* ---- the thread's connections ---- */

static pthread_key_t connections;

static void close_connections(void *multi) { curl.multi_cleanup(multi); }

static void create_key(void)
{
    if (pthread_key_create(&connections, close_connections))
        abort();
}

static CURLM *thread_multi(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    CURLM                *multi;

    pthread_once(&once, create_key);
    multi = pthread_getspecific(connections);
    if (multi)
        return multi;
    multi = curl.multi_init();
    if (!multi || pthread_setspecific(connections, multi))
        abort(); /* out of memory */
    curl.multi_setopt(multi, CURLMOPT_MAXCONNECTS, IDLE_CONNECTIONS_MAX);
    return multi;
}

/* ---- libcurl's callbacks ---- */

/* libcurl's own sockets would be inherited by child processes. */
static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *address)
{
    (void)ctx, (void)purpose;
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

/* Stores the line with a NUL in place of its line end. */
static size_t on_header(const char *line, size_t size, size_t count, void *arg)
{
    struct exchange  *x = arg;
    struct s3_answer *a = x->answer;
    size_t            len = strnlen(line, size * count);

    a->moved_ms = mono_ms();
    if (len >= 5 && !memcmp(line, "HTTP/", 5)) {
        a->headers.len = 0; /* those before belong to a 100 Continue or to a proxy */
        a->begun_ms = wall_ms();
    }
    while (len && strchr(" \t\r\n", line[len - 1]))
        len--;
    buf_append(&a->headers, line, len);
    buf_append(&a->headers, "", 1);
    return a->headers.len > HEADERS_MAX_BYTES ? 0 : size * count;
}

static size_t on_body(const char *bytes, size_t size, size_t count, void *arg)
{
    struct exchange  *x = arg;
    struct s3_answer *a = x->answer;
    size_t            len = size * count;

    curl.easy_getinfo(x->easy, CURLINFO_RESPONSE_CODE, &a->status);
    if (len && x->http->receive && a->status / 100 == 2)
        x->err = x->http->receive(x->http->ctx, a, x->received, bytes, len, x->why);
    else
        buf_append(&a->body, bytes, len);
    x->received += (int64_t)len;
    a->moved_ms = mono_ms();
    return x->err || a->body.len > BODY_MAX_BYTES ? 0 : len;
}

static size_t on_send(char *out, size_t size, size_t count, void *arg)
{
    struct exchange        *x = arg;
    const struct s3_source *body = x->http->body;
    int64_t                 left = body ? body->size - x->sent : 0;
    size_t                  len = left < (int64_t)(size * count) ? (size_t)left : size * count;

    if (len)
        x->err = body->read(body->ctx, x->sent, out, len, x->why);
    x->sent += (int64_t)len;
    x->answer->moved_ms = mono_ms();
    return x->err ? CURL_READFUNC_ABORT : len;
}

/* libcurl sends the request again if the server had closed the idle connection. */
static int on_rewind(void *arg, curl_off_t offset, int origin)
{
    (void)origin; /* always SEEK_SET */
    ((struct exchange *)arg)->sent = offset;
    return CURL_SEEKFUNC_OK;
}

/* ---- the exchange ---- */

static struct curl_slist *list_headers(const struct s3_http *h)
{
    /* With 100-continue, a refusal arrives as an answer. Without it, it may arrive as a reset connection. */
    bool               asks_first = h->body && h->body->size >= CONTINUE_FROM_BYTES;
    struct curl_slist *list = curl.slist_append(NULL, asks_first ? "Expect: 100-continue" : "Expect:");
    struct buf         line = {0};

    for (const struct s3_pair *p = h->headers; list && p && p->name; p++) {
        if (!p->value)
            continue;
        line.len = 0;
        buf_printf(&line, "%s%s%s", p->name, *p->value ? ": " : ";", p->value); /* "name;" sends an empty value */
        list = curl.slist_append(list, line.data);
    }
    if (!list)
        abort(); /* out of memory */
    buf_free(&line);
    return list;
}

static void set_connection(CURL *easy, const struct s3_http *h)
{
    const char *authorities = getenv("AWS_CA_BUNDLE");

    curl.easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl.easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl.easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L); /* a cancel does not wait for a name lookup */
    curl.easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    if (authorities && *authorities)
        curl.easy_setopt(easy, CURLOPT_CAINFO, authorities);
    if (h->is_direct)
        curl.easy_setopt(easy, CURLOPT_PROXY, "");
    if (h->is_large) {
        curl.easy_setopt(easy, CURLOPT_BUFFERSIZE, LARGE_BUFFER_BYTES);
        curl.easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, LARGE_BUFFER_BYTES);
    }
}

static void set_request(struct exchange *x, struct curl_slist *headers)
{
    const struct s3_http *h = x->http;

    curl.easy_setopt(x->easy, CURLOPT_URL, h->url);
    curl.easy_setopt(x->easy, CURLOPT_PATH_AS_IS, 1L);
    curl.easy_setopt(x->easy, CURLOPT_CUSTOMREQUEST, h->method);
    curl.easy_setopt(x->easy, CURLOPT_USERAGENT, "millrace/" MILLRACE_VERSION);
    curl.easy_setopt(x->easy, CURLOPT_HTTPHEADER, headers);
    curl.easy_setopt(x->easy, CURLOPT_HEADERFUNCTION, on_header);
    curl.easy_setopt(x->easy, CURLOPT_HEADERDATA, x);
    curl.easy_setopt(x->easy, CURLOPT_WRITEFUNCTION, on_body);
    curl.easy_setopt(x->easy, CURLOPT_WRITEDATA, x);
    if (!strcmp(h->method, "HEAD"))
        curl.easy_setopt(x->easy, CURLOPT_NOBODY, 1L);
    if (!strcmp(h->method, "PUT") || !strcmp(h->method, "POST")) {
        curl.easy_setopt(x->easy, CURLOPT_UPLOAD, 1L);
        curl.easy_setopt(x->easy, CURLOPT_INFILESIZE_LARGE, (curl_off_t)(h->body ? h->body->size : 0));
        curl.easy_setopt(x->easy, CURLOPT_READFUNCTION, on_send);
        curl.easy_setopt(x->easy, CURLOPT_READDATA, x);
        curl.easy_setopt(x->easy, CURLOPT_SEEKFUNCTION, on_rewind);
        curl.easy_setopt(x->easy, CURLOPT_SEEKDATA, x);
    }
}

static CURLcode run(const struct exchange *x, CURLM *multi)
{
    for (;;) {
        const CURLMsg *done;
        int            count;

        if (s3_is_set(x->http->is_cancelled))
            return CURLE_ABORTED_BY_CALLBACK;
        if (curl.multi_perform(multi, &count))
            return CURLE_FAILED_INIT;
        done = curl.multi_info_read(multi, &count);
        if (done)
            return done->data.result;
        if (mono_ms() - x->answer->moved_ms >= x->http->silence_ms)
            return CURLE_OPERATION_TIMEDOUT;
        curl.multi_poll(multi, NULL, 0, POLL_MS, NULL);
    }
}

/* libcurl's messages name the host, but neither the path nor the query. */
static void describe_failure(struct s3_answer *a, CURLcode code, const char *message)
{
    bool        is_distrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    const char *cause = *message ? message : curl.easy_strerror(code);

    if (code == CURLE_OPERATION_TIMEDOUT)
        cause = "the server does not answer";
    if (code == CURLE_WRITE_ERROR)
        cause = "the answer is too long";
    a->status = 0;
    a->is_lasting = is_distrusted || code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL;
    snprintf(a->failure, sizeof a->failure, "%s%s", cause,
             is_distrusted ? "; AWS_CA_BUNDLE names the file of a private CA" : "");
}

enum err s3_http_exchange(const struct s3_http *h, struct s3_answer *a, struct fault *why)
{
    CURLM             *multi = thread_multi();
    struct exchange    x = {.http = h, .answer = a, .easy = curl.easy_init(), .why = why};
    struct curl_slist *headers = list_headers(h);
    char               message[CURL_ERROR_SIZE] = "";
    CURLcode           code;

    if (!x.easy)
        abort(); /* out of memory */
    s3_answer_free(a);
    a->moved_ms = mono_ms();
    curl.easy_setopt(x.easy, CURLOPT_ERRORBUFFER, message);
    set_connection(x.easy, h);
    set_request(&x, headers);
    code = curl.multi_add_handle(multi, x.easy) ? CURLE_FAILED_INIT : run(&x, multi);
    curl.easy_getinfo(x.easy, CURLINFO_RESPONSE_CODE, &a->status);
    if (code)
        describe_failure(a, code, message);
    *buf_reserve(&a->body, 1) = '\0';
    curl.multi_remove_handle(multi, x.easy);
    curl.easy_cleanup(x.easy);
    curl.slist_free_all(headers);
    return x.err;
}

enum err s3_load(struct fault *why) { return curl_load("a bucket", why); }

/* ---- the answer ---- */

const char *s3_answer_header(const struct s3_answer *a, const char *name)
{
    size_t len = strlen(name);

    for (size_t at = 0; at < a->headers.len; at += strlen(a->headers.data + at) + 1) {
        const char *line = a->headers.data + at;

        if (!strncasecmp(line, name, len) && line[len] == ':')
            return line + len + 1 + strspn(line + len + 1, " \t");
    }
    return NULL;
}

bool s3_answer_skew(const struct s3_answer *a, int64_t *skew_ms)
{
    const char *date = s3_answer_header(a, "date");
    time_t      seconds = date ? curl.getdate(date, NULL) : -1;

    if (seconds <= 0 || seconds > WALL_MAX_MS / 1000)
        return false;
    *skew_ms = (int64_t)seconds * 1000 - a->begun_ms;
    return true;
}

bool s3_answer_version(const struct s3_answer *a, struct object_version *out)
{
    const char *id = s3_answer_header(a, "x-amz-version-id"), *range = s3_answer_header(a, "content-range");
    const char *slash = range ? strchr(range, '/') : NULL;

    if (a->status == 206)
        out->size = slash ? s3_read_size(slash + 1) : -1;
    else
        out->size = s3_read_size(s3_answer_header(a, "content-length"));
    /* "null" is the version of an object that was written while versioning was off: the next write replaces it. */
    snprintf(out->id, sizeof out->id, "%s", id && strcmp(id, "null") != 0 && strlen(id) < sizeof out->id ? id : "");
    return s3_read_etag(s3_answer_header(a, "etag"), out->etag);
}

void s3_answer_free(struct s3_answer *a)
{
    buf_free(&a->headers);
    buf_free(&a->body);
    *a = (struct s3_answer){0};
}

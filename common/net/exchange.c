/* SPDX-License-Identifier: Apache-2.0 */
/* exchange.c - see the header.
 *
 * The exchange runs on a multi handle, because curl_easy_perform notices a cancel only once a second. The multi handle
 * also holds the thread's idle connections.
 */
#include "common/net/exchange.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>

#include "common/clock.h"
#include "common/net/curl.h"
#include "common/net/moved.h"

#define POLL_MS 100
#define IDLE_CONNECTIONS_MAX 8L
#define DIRECT_IDLE_MAX_S 5L
#define DIRECT_AGE_MAX_S 60L /* so that busy workers find new gateways, and read renewed certificates */
#define SLOW_BYTES_PER_S 100L
#define LARGE_BUFFER_BYTES (256L << 10)
#define HEADERS_MAX_BYTES (64 << 10)
#define BODY_MAX_BYTES (8 << 20) /* S3's page of 1,000 keys, each with 1,024 bytes to encode, has 3.5 MB */
#define CONTINUE_FROM_BYTES (1 << 20)

struct exchange {
    const struct http_request *http;
    struct http_answer        *answer;
    CURL                      *easy;
    int64_t                    sent, received;
    enum err                   err; /* of a callback */
    struct fault              *why;
};

/* ---- the thread's connections ---- */

static pthread_key_t connections;

static void close_connections(void *multi) { curl.multi_cleanup(multi); }

static void create_key(void)
{
    if (pthread_key_create(&connections, close_connections))
        abort();
}

static CURLM *kept_multi(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, create_key);
    return pthread_getspecific(connections);
}

static CURLM *multi_for(const struct http_request *h)
{
    CURLM *multi = h->is_one_shot ? NULL : kept_multi();

    if (multi)
        return multi;
    multi = curl.multi_init();
    if (!multi || (!h->is_one_shot && pthread_setspecific(connections, multi)))
        abort(); /* out of memory */
    curl.multi_setopt(multi, CURLMOPT_MAXCONNECTS, IDLE_CONNECTIONS_MAX);
    return multi;
}

/* ---- libcurl's callbacks ---- */

/* libcurl's own sockets would be inherited by child processes. */
static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *address)
{
    const struct http_request *h = ctx;
    int                        fd = socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
    int                        unacked_ms = (int)h->connect_ms + 1000;

    (void)purpose;
    /* On a kept connection, connect_ms alone would not notice a dead host. */
    if (fd >= 0 && h->connect_ms && !h->is_one_shot)
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacked_ms, sizeof unacked_ms);
    return fd;
}

static void read_status(const struct exchange *x)
{
    curl.easy_getinfo(x->easy, CURLINFO_RESPONSE_CODE, &x->answer->status);
    curl.easy_getinfo(x->easy, CURLINFO_CONTENT_LENGTH_DOWNLOAD_T, &x->answer->length);
}

/* Stores the line with a NUL in place of its line end. */
static size_t on_header(const char *line, size_t size, size_t count, void *arg)
{
    struct exchange    *x = arg;
    struct http_answer *a = x->answer;
    size_t              len = strnlen(line, size * count);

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
    struct exchange    *x = arg;
    struct http_answer *a = x->answer;
    size_t              len = size * count;

    read_status(x);
    if (len && x->http->receive && a->status / 100 == 2)
        x->err = x->http->receive(x->http->ctx, a, x->received, bytes, len, x->why);
    else
        buf_append(&a->body, bytes, len);
    x->received += (int64_t)len;
    a->moved_ms = mono_ms();
    return x->err || a->body.len > (x->http->answer_max ? x->http->answer_max : BODY_MAX_BYTES) ? 0 : len;
}

static size_t on_send(char *out, size_t size, size_t count, void *arg)
{
    struct exchange        *x = arg;
    const struct http_body *body = x->http->body;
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

static struct curl_slist *add_header(struct curl_slist *list, const char *line)
{
    list = curl.slist_append(list, line);
    if (!list)
        abort(); /* out of memory */
    return list;
}

static struct curl_slist *list_headers(const struct http_request *h)
{
    /* With libcurl's 100-continue, a refusal arrives as an answer. Without it, it may arrive as a reset connection. */
    bool               asks_first = h->body && h->body->size >= CONTINUE_FROM_BYTES;
    struct curl_slist *list = asks_first ? NULL : add_header(NULL, "Expect:");
    struct buf         line = {0};

    for (const struct http_pair *p = h->headers; p && p->name; p++) {
        if (!p->value)
            continue;
        line.len = 0;
        buf_printf(&line, "%s%s%s", p->name, *p->value ? ": " : ";", p->value); /* "name;" sends an empty value */
        list = add_header(list, line.data);
    }
    buf_free(&line);
    return list;
}

static void set_connection(CURL *easy, const struct http_request *h)
{
    curl.easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl.easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl.easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl.easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L); /* a cancel does not wait for a name lookup */
    curl.easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl.easy_setopt(easy, CURLOPT_OPENSOCKETDATA, h);
    curl.easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, h->connect_ms);
    curl.easy_setopt(easy, CURLOPT_TIMEOUT_MS, h->total_ms);
    curl.easy_setopt(easy, CURLOPT_LOW_SPEED_LIMIT, h->slow_s ? SLOW_BYTES_PER_S : 0L);
    curl.easy_setopt(easy, CURLOPT_LOW_SPEED_TIME, h->slow_s);
    curl_use_tls_files(easy, &h->tls);
    if (h->is_direct) {
        curl.easy_setopt(easy, CURLOPT_PROXY, "");
        curl.easy_setopt(easy, CURLOPT_MAXAGE_CONN, DIRECT_IDLE_MAX_S);
        curl.easy_setopt(easy, CURLOPT_MAXLIFETIME_CONN, DIRECT_AGE_MAX_S);
        /* A gateway may restart at another address, and certificates may be renewed. */
        curl.easy_setopt(easy, CURLOPT_DNS_CACHE_TIMEOUT, 0L);
        curl.easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
        curl.easy_setopt(easy, CURLOPT_SSL_SESSIONID_CACHE, 0L);
    }
    if (h->is_large) {
        curl.easy_setopt(easy, CURLOPT_BUFFERSIZE, LARGE_BUFFER_BYTES);
        curl.easy_setopt(easy, CURLOPT_UPLOAD_BUFFERSIZE, LARGE_BUFFER_BYTES);
    }
}

static void set_request(struct exchange *x, struct curl_slist *headers)
{
    const struct http_request *h = x->http;
    char                      *moved = moved_url(h->url);

    curl.easy_setopt(x->easy, CURLOPT_URL, moved ? moved : h->url);
    free(moved);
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
    if (h->body || !strcmp(h->method, "PUT") || !strcmp(h->method, "POST")) {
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

        if (x->http->is_cancelled && atomic_load(x->http->is_cancelled))
            return CURLE_ABORTED_BY_CALLBACK;
        if (curl.multi_perform(multi, &count))
            return CURLE_FAILED_INIT;
        done = curl.multi_info_read(multi, &count);
        if (done)
            return done->data.result;
        if (x->http->silence_ms && mono_ms() - x->answer->moved_ms >= x->http->silence_ms)
            return CURLE_OPERATION_TIMEDOUT;
        curl.multi_poll(multi, NULL, 0, POLL_MS, NULL);
    }
}

static void perform(struct exchange *x, CURLM *multi)
{
    x->sent = 0;
    x->answer->code = curl.multi_add_handle(multi, x->easy) ? CURLE_FAILED_INIT : run(x, multi);
    read_status(x);
    curl.multi_remove_handle(multi, x->easy);
}

/* libcurl repeats such a request itself only if it notices the break while it receives. */
static bool broke_kept_connection(const struct exchange *x)
{
    long new_count = 0;

    curl.easy_getinfo(x->easy, CURLINFO_NUM_CONNECTS, &new_count);
    return x->answer->code == CURLE_SEND_ERROR && !x->answer->status && !new_count;
}

enum err http_exchange(const struct http_request *h, struct http_answer *a, struct fault *why)
{
    CURLM             *multi = multi_for(h);
    struct exchange    x = {.http = h, .answer = a, .easy = curl.easy_init(), .why = why};
    struct curl_slist *headers = list_headers(h);
    char               message[CURL_ERROR_SIZE] = "";

    if (!x.easy)
        abort(); /* out of memory */
    http_answer_free(a);
    a->moved_ms = mono_ms();
    curl.easy_setopt(x.easy, CURLOPT_ERRORBUFFER, message);
    set_connection(x.easy, h);
    set_request(&x, headers);
    perform(&x, multi);
    if (broke_kept_connection(&x)) {
        curl.easy_setopt(x.easy, CURLOPT_FRESH_CONNECT, 1L);
        perform(&x, multi);
    }
    if (a->code)
        snprintf(a->failure, sizeof a->failure, "%s", *message ? message : curl.easy_strerror(a->code));
    a->is_lasting = a->code == CURLE_PEER_FAILED_VERIFICATION || a->code == CURLE_SSL_CACERT_BADFILE ||
                    a->code == CURLE_URL_MALFORMAT || a->code == CURLE_UNSUPPORTED_PROTOCOL;
    *buf_reserve(&a->body, 1) = '\0';
    curl.easy_cleanup(x.easy);
    curl.slist_free_all(headers);
    if (h->is_one_shot)
        close_connections(multi);
    return x.err;
}

static enum err read_bytes(void *ctx, int64_t offset, void *out, size_t len, struct fault *why)
{
    (void)why;
    memcpy(out, (const char *)ctx + offset, len);
    return ERR_OK;
}

struct http_body http_body_of(const char *bytes, size_t len)
{
    return (struct http_body){(int64_t)len, read_bytes, (void *)bytes};
}

const char *http_header(const struct http_answer *a, const char *name)
{
    size_t len = strlen(name);

    for (size_t at = 0; at < a->headers.len; at += strlen(a->headers.data + at) + 1) {
        const char *line = a->headers.data + at;

        if (!strncasecmp(line, name, len) && line[len] == ':')
            return line + len + 1 + strspn(line + len + 1, " \t");
    }
    return NULL;
}

void http_answer_free(struct http_answer *a)
{
    buf_free(&a->headers);
    buf_free(&a->body);
    *a = (struct http_answer){0};
}

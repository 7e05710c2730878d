/* SPDX-License-Identifier: Apache-2.0 */
/* client.c - connects libcurl's multi interface to libuv, and checks each connection with the allowlist. */
#include "api/callbacks/client.h"

#include <stdlib.h>
#include <sys/queue.h>

#include "api/callbacks/allowlist.h"
#include "common/net/curl.h"
#include "common/ticker.h"

#define CONNECT_MAX_MS 5000L
#define REQUEST_MAX_MS 15000L /* a receiver that needs longer must respond first and work afterwards */

struct client {
    uv_loop_t    *loop;
    const char   *allowlist;
    CURLM        *multi;
    struct ticker ticker;
    LIST_HEAD(post_list, post) in_flight;
};

struct post {
    LIST_ENTRY(post) link;
    struct client     *client;
    CURL              *easy;
    struct curl_slist *headers;
    struct buf         body;       /* owned */
    bool               is_refused; /* the allowlist refused an address of the host */
    client_fn         *fn;
    void              *ctx;
};

/* A socket that libcurl waits for. */
struct watch {
    uv_poll_t      poll;
    struct client *client;
    curl_socket_t  fd;
};

static void post_free(struct post *post)
{
    LIST_REMOVE(post, link);
    curl.multi_remove_handle(post->client->multi, post->easy);
    curl.easy_cleanup(post->easy);
    curl.slist_free_all(post->headers);
    buf_free(&post->body);
    free(post);
}

static void post_end(struct post *post, CURLcode code)
{
    long        status = 0;
    curl_off_t  retry_after_s = 0;
    const char *why =
        post->is_refused ? "its address is not public, and not in MILLRACE_CALLBACK_HOSTS" : curl.easy_strerror(code);

    if (!code) {
        curl.easy_getinfo(post->easy, CURLINFO_RESPONSE_CODE, &status);
        curl.easy_getinfo(post->easy, CURLINFO_RETRY_AFTER, &retry_after_s);
    }
    post->fn(post->ctx, (int)status, retry_after_s, code ? why : "");
    post_free(post);
}

static void end_finished(struct client *c)
{
    struct post *post;
    CURLMsg     *m;
    int          left;

    while ((m = curl.multi_info_read(c->multi, &left)))
        if (m->msg == CURLMSG_DONE && !curl.easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, (char **)&post))
            post_end(post, m->data.result);
}

/* libcurl opens every socket here, after name resolution. */
static curl_socket_t on_open(void *ctx, curlsocktype purpose, struct curl_sockaddr *to)
{
    struct post *post = ctx;

    (void)purpose;
    if (allowlist_permits(post->client->allowlist, &to->addr))
        return socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
    post->is_refused = true;
    return CURL_SOCKET_BAD;
}

static size_t discard_body(char *bytes, size_t size, size_t count, void *ctx)
{
    (void)bytes;
    (void)ctx;
    return size * count;
}

void client_post(struct client *c, const char *url, const char *const headers[], struct buf *body, client_fn *fn,
                 void *ctx)
{
    struct post *post = xcalloc(1, sizeof *post);

    *post = (struct post){.client = c, .body = *body, .fn = fn, .ctx = ctx};
    *body = (struct buf){0};
    LIST_INSERT_HEAD(&c->in_flight, post, link);
    post->easy = curl.easy_init();
    for (size_t i = 0; headers[i]; i++)
        post->headers = curl.slist_append(post->headers, headers[i]);
    curl.easy_setopt(post->easy, CURLOPT_PRIVATE, post);
    curl.easy_setopt(post->easy, CURLOPT_URL, url);
    curl.easy_setopt(post->easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl.easy_setopt(post->easy, CURLOPT_PROXY, ""); /* or on_open would check the proxy's address */
    curl.easy_setopt(post->easy, CURLOPT_OPENSOCKETFUNCTION, on_open);
    curl.easy_setopt(post->easy, CURLOPT_OPENSOCKETDATA, post);
    curl.easy_setopt(post->easy, CURLOPT_HTTPHEADER, post->headers);
    curl.easy_setopt(post->easy, CURLOPT_POSTFIELDS, post->body.data);
    curl.easy_setopt(post->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)post->body.len);
    curl.easy_setopt(post->easy, CURLOPT_USERAGENT, "millrace/" MILLRACE_VERSION);
    curl.easy_setopt(post->easy, CURLOPT_NOSIGNAL, 1L);
    curl.easy_setopt(post->easy, CURLOPT_QUICK_EXIT, 1L); /* do not block the loop on a hanging DNS lookup */
    curl.easy_setopt(post->easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MAX_MS);
    curl.easy_setopt(post->easy, CURLOPT_TIMEOUT_MS, REQUEST_MAX_MS);
    curl.easy_setopt(post->easy, CURLOPT_WRITEFUNCTION, discard_body);
    curl.multi_add_handle(c->multi, post->easy);
}

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct watch  *w = poll->data;
    struct client *c = w->client;
    int            flags = (events & UV_READABLE ? CURL_CSELECT_IN : 0) | (events & UV_WRITABLE ? CURL_CSELECT_OUT : 0);
    int            running;

    curl.multi_socket_action(c->multi, w->fd, status < 0 ? CURL_CSELECT_ERR : flags, &running); /* may free w */
    end_finished(c);
}

static void on_watch_closed(uv_handle_t *poll) { free(poll->data); }

static int on_socket(CURL *easy, curl_socket_t fd, int what, void *ctx, void *socket_ctx)
{
    struct client *c = ctx;
    struct watch  *w = socket_ctx;

    (void)easy;
    if (what == CURL_POLL_REMOVE) {
        if (w)
            uv_close((uv_handle_t *)&w->poll, on_watch_closed);
        return 0;
    }
    if (!w) {
        w = xcalloc(1, sizeof *w);
        *w = (struct watch){.poll.data = w, .client = c, .fd = fd};
        uv_poll_init(c->loop, &w->poll, fd);
        curl.multi_assign(c->multi, fd, w);
    }
    uv_poll_start(&w->poll, (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0),
                  on_ready);
    return 0;
}

static void on_timeout(void *ctx)
{
    struct client *c = ctx;
    int            running;

    curl.multi_socket_action(c->multi, CURL_SOCKET_TIMEOUT, 0, &running);
    end_finished(c);
}

static int on_set_timer(CURLM *multi, long ms, void *ctx)
{
    struct client *c = ctx;

    (void)multi;
    if (ms < 0)
        ticker_cancel(&c->ticker);
    else
        ticker_after(&c->ticker, ms, on_timeout);
    return 0;
}

struct client *client_new(uv_loop_t *loop, const char *allowlist)
{
    struct client *c = xcalloc(1, sizeof *c);

    c->loop = loop;
    c->allowlist = allowlist;
    ticker_init(&c->ticker, loop, c);
    c->multi = curl.multi_init();
    curl.multi_setopt(c->multi, CURLMOPT_SOCKETFUNCTION, on_socket);
    curl.multi_setopt(c->multi, CURLMOPT_SOCKETDATA, c);
    curl.multi_setopt(c->multi, CURLMOPT_TIMERFUNCTION, on_set_timer);
    curl.multi_setopt(c->multi, CURLMOPT_TIMERDATA, c);
    curl.multi_setopt(c->multi, CURLMOPT_MAX_HOST_CONNECTIONS, (long)CLIENT_HOST_MAX);
    return c;
}

void client_stop(struct client *c)
{
    for (struct post *post = LIST_FIRST(&c->in_flight), *next; post; post = next) {
        next = LIST_NEXT(post, link);
        post->fn(post->ctx, 0, 0, "the gateway stops");
        post_free(post);
    }
    curl.multi_cleanup(c->multi);
    ticker_close(&c->ticker);
}

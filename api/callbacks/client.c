/* SPDX-License-Identifier: Apache-2.0 */
/* client.c - libcurl says which sockets it waits for, and for how long; the loop tells it when they are ready. */
#include "api/callbacks/client.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/callbacks/allowlist.h"
#include "common/net/curl.h"
#include "common/ticker.h"

#define CONNECT_MAX_MS 5000L
#define ANSWER_MAX_MS 15000L /* all of it; a receiver that needs longer answers first and works then */

struct posts {
    uv_loop_t   *loop;
    const char  *receivers;
    CURLM       *multi;
    struct ticker ticker;
    struct post *first; /* those under way */
};

struct post {
    struct post       *next, *before;
    struct posts      *posts;
    CURL              *easy;
    struct curl_slist *headers;
    struct buf         body;       /* owned */
    bool               is_refused; /* no address of the host may be used */
    posted_fn         *fn;
    void              *ctx;
};

/* A socket that libcurl waits for. */
struct watch {
    uv_poll_t     poll;
    struct posts *posts;
    curl_socket_t fd;
};

/* ---- one post ---------------------------------------------------------------------- */

static void post_free(struct post *t)
{
    if (t->before)
        t->before->next = t->next;
    else
        t->posts->first = t->next;
    if (t->next)
        t->next->before = t->before;
    curl.multi_remove_handle(t->posts->multi, t->easy);
    curl.easy_cleanup(t->easy);
    curl.slist_free_all(t->headers);
    buf_free(&t->body);
    free(t);
}

static void post_end(struct post *t, CURLcode code)
{
    long        status = 0;
    curl_off_t  retry_after_s = 0;
    const char *why =
        t->is_refused ? "its address is not public, and not in MILLRACE_CALLBACK_HOSTS" : curl.easy_strerror(code);

    if (!code) {
        curl.easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
        curl.easy_getinfo(t->easy, CURLINFO_RETRY_AFTER, &retry_after_s);
    }
    t->fn(t->ctx, (int)status, retry_after_s, code ? why : "");
    post_free(t);
}

static void collect(struct posts *p)
{
    struct post *t;
    CURLMsg     *m;
    int          left;

    while ((m = curl.multi_info_read(p->multi, &left)))
        if (m->msg == CURLMSG_DONE && !curl.easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, (char **)&t))
            post_end(t, m->data.result);
}

/* The one place where a connection begins. */
static curl_socket_t on_open(void *ctx, curlsocktype purpose, struct curl_sockaddr *to)
{
    struct post *t = ctx;

    (void)purpose;
    if (receivers_take(t->posts->receivers, &to->addr))
        return socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
    t->is_refused = true;
    return CURL_SOCKET_BAD;
}

/* The body of an answer is not used. */
static size_t on_answer(char *bytes, size_t size, size_t count, void *ctx)
{
    (void)bytes;
    (void)ctx;
    return size * count;
}

void post_send(struct posts *p, const char *url, const char *const headers[], struct buf *body, posted_fn *fn,
               void *ctx)
{
    struct post *t = xcalloc(1, sizeof *t);

    *t = (struct post){.next = p->first, .posts = p, .body = *body, .fn = fn, .ctx = ctx};
    *body = (struct buf){0};
    if (p->first)
        p->first->before = t;
    p->first = t;
    t->easy = curl.easy_init();
    for (size_t i = 0; headers[i]; i++)
        t->headers = curl.slist_append(t->headers, headers[i]);
    curl.easy_setopt(t->easy, CURLOPT_PRIVATE, t);
    curl.easy_setopt(t->easy, CURLOPT_URL, url);
    curl.easy_setopt(t->easy, CURLOPT_PROTOCOLS_STR, "http,https");
    curl.easy_setopt(t->easy, CURLOPT_PROXY, ""); /* it would be the proxy whose address is checked */
    curl.easy_setopt(t->easy, CURLOPT_OPENSOCKETFUNCTION, on_open);
    curl.easy_setopt(t->easy, CURLOPT_OPENSOCKETDATA, t);
    curl.easy_setopt(t->easy, CURLOPT_HTTPHEADER, t->headers);
    curl.easy_setopt(t->easy, CURLOPT_POSTFIELDS, t->body.data);
    curl.easy_setopt(t->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)t->body.len);
    curl.easy_setopt(t->easy, CURLOPT_USERAGENT, "millrace/" MILLRACE_VERSION);
    curl.easy_setopt(t->easy, CURLOPT_NOSIGNAL, 1L);
    curl.easy_setopt(t->easy, CURLOPT_QUICK_EXIT, 1L); /* the loop does not wait for a name server that is silent */
    curl.easy_setopt(t->easy, CURLOPT_CONNECTTIMEOUT_MS, CONNECT_MAX_MS);
    curl.easy_setopt(t->easy, CURLOPT_TIMEOUT_MS, ANSWER_MAX_MS);
    curl.easy_setopt(t->easy, CURLOPT_WRITEFUNCTION, on_answer);
    curl.multi_add_handle(p->multi, t->easy);
}

/* ---- libcurl and the loop ------------------------------------------------------------ */

static void on_ready(uv_poll_t *poll, int status, int events)
{
    struct watch *w = poll->data;
    struct posts *p = w->posts;
    int           flags = status < 0
                              ? CURL_CSELECT_ERR
                              : (events & UV_READABLE ? CURL_CSELECT_IN : 0) | (events & UV_WRITABLE ? CURL_CSELECT_OUT : 0);
    int           running;

    curl.multi_socket_action(p->multi, w->fd, flags, &running); /* may free w */
    collect(p);
}

static void on_watch_closed(uv_handle_t *poll) { free(poll->data); }

static int on_socket(CURL *easy, curl_socket_t fd, int what, void *ctx, void *socket_ctx)
{
    struct posts *p = ctx;
    struct watch *w = socket_ctx;

    (void)easy;
    if (what == CURL_POLL_REMOVE) {
        if (w)
            uv_close((uv_handle_t *)&w->poll, on_watch_closed);
        return 0;
    }
    if (!w) {
        w = xcalloc(1, sizeof *w);
        w->posts = p;
        w->fd = fd;
        w->poll.data = w;
        uv_poll_init(p->loop, &w->poll, fd);
        curl.multi_assign(p->multi, fd, w);
    }
    uv_poll_start(&w->poll, (what & CURL_POLL_IN ? UV_READABLE : 0) | (what & CURL_POLL_OUT ? UV_WRITABLE : 0),
                  on_ready);
    return 0;
}

static void on_time(void *ctx)
{
    struct posts *p = ctx;
    int           running;

    curl.multi_socket_action(p->multi, CURL_SOCKET_TIMEOUT, 0, &running);
    collect(p);
}

static int on_wait(CURLM *multi, long ms, void *ctx)
{
    struct posts *p = ctx;

    (void)multi;
    if (ms < 0)
        ticker_cancel(&p->ticker);
    else
        ticker_after(&p->ticker, ms, on_time);
    return 0;
}

struct posts *posts_new(uv_loop_t *loop, const char *receivers)
{
    struct posts *p = xcalloc(1, sizeof *p);

    p->loop = loop;
    p->receivers = receivers;
    ticker_init(&p->ticker, loop, p);
    p->multi = curl.multi_init();
    curl.multi_setopt(p->multi, CURLMOPT_SOCKETFUNCTION, on_socket);
    curl.multi_setopt(p->multi, CURLMOPT_SOCKETDATA, p);
    curl.multi_setopt(p->multi, CURLMOPT_TIMERFUNCTION, on_wait);
    curl.multi_setopt(p->multi, CURLMOPT_TIMERDATA, p);
    curl.multi_setopt(p->multi, CURLMOPT_MAX_HOST_CONNECTIONS, (long)POSTS_HOST_MAX);
    return p;
}

void posts_stop(struct posts *p)
{
    if (!p)
        return;
    for (struct post *t = p->first, *next; t; t = next) {
        next = t->next;
        t->fn(t->ctx, 0, 0, "the gateway stops");
        post_free(t);
    }
    curl.multi_cleanup(p->multi);
    ticker_close(&p->ticker);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* http.c - libmicrohttpd in external epoll mode, inside the libuv loop.
 *
 * The daemon has no thread: its epoll descriptor is polled by the loop, and
 * MHD_run does the rest. A request that waits is suspended; answering it
 * resumes it and marks the daemon dirty, so that MHD_run is called once per
 * round of the loop, however many were answered: in the check phase, behind
 * the polling, so that what requests then ask of the store and the broker
 * leaves before the loop sleeps.
 */
#include "api/http/http_impl.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/inflate.h"
#include "api/http/origin.h"
#include "api/http/target.h"
#include "common/net/address.h"
#include "common/net/evictor.h"
#include "common/net/peer.h"
#include "common/clock.h"
#include "common/job/job.h"
#include "common/log.h"
#include "common/net/url.h"

#define CONNECTION_BYTES 32768 /* per connection: the head, and of a body as much as is left of it at one time */
#define HEAD_SLACK_MS 30000    /* a head takes at most this and the idle time, a body this and its length at */
#define BODY_BYTES_PER_MS 16
#define HEADER_BYTES 64 /* of CONNECTION_BYTES, that libmicrohttpd needs for each header besides its text */
#define ANSWER_HEAD_BYTES 1024
#define SHORT_ANSWER_BYTES 8192 /* a socket takes so much at once */
#define ACCEPT_QUEUE_MAX 8192u /* or net.core.somaxconn. Beyond it clients repeat their SYN, after seconds */
#define HOST_BYTES 256 /* a name of DNS has fewer */

/* ---- routing ----------------------------------------------------------- */

/* Whether path fits the pattern; a trailing slash does not matter. segment:
 * where the text of the first "*" lies. */
static bool path_matches(const char *pattern, const char *path, const char **segment, size_t *segment_len)
{
    for (; *pattern; pattern++) {
        if (*pattern == '*') {
            size_t n = strcspn(path, "/");

            if (!n)
                return false;
            *segment = path;
            *segment_len = n;
            path += n;
        } else if (*pattern != *path++) {
            return false;
        }
    }
    return !*path || (path[0] == '/' && !path[1]);
}

/* The row for method and path, or NULL with the methods that the path takes in allow ("" : no such path). */
static const struct route *route_find(const struct route *routes, const char *method, const char *path, char **segment,
                                      char allow[static 64])
{
    const char *wanted = !strcmp(method, "HEAD") ? "GET" : method;

    *allow = 0;
    for (const struct route *row = routes; row->method; row++) {
        const char *at = "";
        size_t      len = 0;

        if (!path_matches(row->path, path, &at, &len))
            continue;
        if (!strcmp(row->method, wanted)) {
            *segment = len ? xmemdup(at, len) : NULL;
            return row;
        }
        snprintf(allow + strlen(allow), 64 - strlen(allow), "%s%s%s", *allow ? ", " : "", row->method,
                 strcmp(row->method, "GET") ? "" : ", HEAD");
    }
    return NULL;
}

/* ---- handshakes ------------------------------------------------------------- */

/* While a handshake waits for the client, libmicrohttpd takes its connection for one that is ready, and the loop would
 * never sleep. So such a connection is suspended until something comes. */
static void on_silence(void *ctx)
{
    struct connection *c = ctx;
    struct epoll_event voice = {.events = EPOLLIN | EPOLLRDHUP, .data.ptr = c};

    if (c->http->is_refusing || epoll_ctl(c->http->silent_fd, EPOLL_CTL_ADD, c->fd, &voice))
        return; /* at its end the daemon must have no suspended ones */
    c->is_silent = true;
    MHD_suspend_connection(c->connection);
}

static void end_silence(struct connection *c)
{
    if (!c->is_silent)
        return;
    c->is_silent = false;
    epoll_ctl(c->http->silent_fd, EPOLL_CTL_DEL, c->fd, NULL);
    MHD_resume_connection(c->connection);
    http_mark_dirty(c->http);
}

static void on_voices(uv_poll_t *poll, int status, int events)
{
    const struct http *h = poll->data;
    struct epoll_event voices[64];
    int                count = epoll_wait(h->silent_fd, voices, sizeof voices / sizeof *voices, 0);

    (void)status, (void)events;
    for (int i = 0; i < count; i++)
        end_silence(voices[i].data.ptr);
}

/* ---- connections ----------------------------------------------------------- */

static void on_connection(void *ctx, struct MHD_Connection *connection, void **link,
                          enum MHD_ConnectionNotificationCode code)
{
    struct http       *h = ctx;
    struct connection *c = *link;

    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        c = *link = xcalloc(1, sizeof *c);
        c->fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        if (!h->config.has_uids || !peer_uid(c->fd, &c->uid)) /* at once: a socket that is closed has no owner */
            c->uid = NO_UID;
        if (h->certificate)
            c->https = https_new(MHD_get_connection_info(connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)->tls_session,
                                 c->fd, pem_files_current(h->certificate), on_silence, c);
        c->since_ms = mono_ms();
        c->entry = evictor_add(h->evictor, c->fd, c);
        c->http = h;
        c->connection = connection;
        c->next = h->connections;
        if (c->next)
            c->next->before = c;
        h->connections = c;
        h->connection_count++;
        budget_on_connection(h);
        waiting_on_connection(h->waiting);
    } else if (c) {
        if (h->connection_count-- == h->config.connections_max)
            http_mark_dirty(h); /* libmicrohttpd listens again only in its next run */
        if (c->next)
            c->next->before = c->before;
        *(c->before ? &c->before->next : &h->connections) = c->next;
        evictor_remove(h->evictor, c->entry);
        https_free(c->https);
        buf_free(&c->query);
        free(c);
        *link = NULL;
    }
}

/* A request protects its connection from eviction, unless it only waits for a body that would be dropped. */
static bool is_in_use(const void *connection)
{
    const struct connection *c = connection;
    const struct request    *r = c->request;

    return r &&
           (c->part == IN_ANSWER || r->is_suspended || r->is_deferred || (r->has_started && r->route->handler->body));
}

static void connection_enter(struct connection *c, int part)
{
    c->part = part;
    c->bytes = c->tick_bytes = 0;
    c->since_ms = mono_ms();
}

/* Each byte restarts libmicrohttpd's own clock; this one a client cannot restart. */
static bool is_slow(const struct http *h, const struct connection *c, int64_t now)
{
    int64_t patience = HEAD_SLACK_MS;

    patience += c->part == IN_HEAD ? h->config.idle_s * (int64_t)1000 : c->bytes / BODY_BYTES_PER_MS;
    return c->part != IN_ANSWER && now - c->since_ms > patience;
}

/* Whether the client has gone in the middle of its body. libmicrohttpd overlooks that when it reads the last bytes
 * and the end is there already: the socket tells of both at one time. */
static bool has_gone(struct connection *c)
{
    bool stands_still = c->part == IN_BODY && c->bytes == c->tick_bytes;
    char byte;

    c->tick_bytes = c->bytes;
    return stands_still && recv(c->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

static void cut_connections(struct http *h)
{
    int64_t now = mono_ms();

    for (struct connection *c = h->connections; c; c = c->next) {
        bool is_our_turn = c->request && request_is_our_turn(c->request);

        if ((!is_our_turn && (is_slow(h, c, now) || has_gone(c))) || (c->request && duplex_is_stuck(c->request)))
            shutdown(c->fd, SHUT_RDWR);
        if (c->request) {
            resume_finish(c->request); /* of an upload whose client has sent nothing since */
            waiting_expire(c->request);
        }
    }
}

/* ---- the head of a request ----------------------------------------------- */

/* The library passes its own buffer, and parses what is left of the query afterwards. */
static void *on_target(void *ctx, const char *target, struct MHD_Connection *connection)
{
    struct connection *c = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;

    (void)ctx;
    buf_free(&c->query);
    if (target)
        target_take_query((char *)target, &c->query);
    return NULL;
}

/* What a head says about where its body ends. */
struct framing {
    int  lengths, encodings; /* headers that do */
    bool is_blurred;         /* a name holds a blank: others may read it as one that counts */
};

static enum MHD_Result see_header(void *ctx, enum MHD_ValueKind kind, const char *name, const char *value)
{
    struct framing *f = ctx;

    (void)kind, (void)value;
    f->lengths += !strcasecmp(name, MHD_HTTP_HEADER_CONTENT_LENGTH);
    f->encodings += !strcasecmp(name, MHD_HTTP_HEADER_TRANSFER_ENCODING);
    f->is_blurred |= name[strcspn(name, " \t")] != 0;
    return MHD_YES;
}

/* Refuses a head that can be read in two ways: a proxy in front of us may have read it in the other one, and taken
 * for a body what we would take for the next request. */
static bool is_framed(struct request *r)
{
    struct framing f = {0};

    MHD_get_connection_values(r->connection, MHD_HEADER_KIND, see_header, &f);
    if (f.is_blurred)
        request_fail(r, ERR_REQUEST, "the name of a header holds a blank");
    else if (f.lengths + f.encodings > 1)
        request_fail(r, ERR_REQUEST,
                     "the request tells the end of its body twice: one Content-Length is taken, or "
                     "one Transfer-Encoding");
    r->is_misframed = r->is_answered;
    return !r->is_misframed;
}

/* A request that is meant for a proxy names a whole URL, whose host then counts (RFC 9112, 3.2.2): it is cut off into
 * host. Any other leaves host as it is. */
static const char *path_of(const char *target, char host[static HOST_BYTES])
{
    size_t scheme = strncasecmp(target, "http://", 7) ? strncasecmp(target, "https://", 8) ? 0 : 8 : 7;
    size_t len = scheme ? strcspn(target + scheme, "/") : 0;

    if (!scheme)
        return target;
    snprintf(host, HOST_BYTES, "%.*s", len < HOST_BYTES ? (int)len : 0, target + scheme);
    return target[scheme + len] ? target + scheme + len : "/";
}

/* A client that appends a link to the gateway's URL, as the examples do, sends the prefix twice, and the proxy removes
 * it once. Only routes with an id are found this way, so that a proxy's rule for a path such as /metrics cannot be
 * evaded. */
static void route_appended_link(struct request *r, const char *path)
{
    size_t len = strlen(r->prefix);
    char   allow[64];

    if (strncmp(path, r->prefix, len) != 0 || path[len] != '/')
        return;
    r->route = route_find(r->http->config.routes, "GET", path + len, &r->segment, allow);
    if (!r->segment)
        r->route = NULL;
}

/* ---- who asks ---------------------------------------------------------------- */

/* Refuses what a web page of somebody else sends. One that the rules list may read the answer, too. */
static bool is_welcome(struct request *r, const char *method, const char *host)
{
    struct origin_rules         rules = r->http->config.origin_rules;
    const struct origin_headers headers = {.method = method,
                                           .host = *host ? host : request_header(r, MHD_HTTP_HEADER_HOST),
                                           .origin = request_header(r, MHD_HTTP_HEADER_ORIGIN),
                                           .site = request_header(r, "Sec-Fetch-Site"),
                                           .mode = request_header(r, "Sec-Fetch-Mode"),
                                           .dest = request_header(r, "Sec-Fetch-Dest")};
    struct fault                why;

    rules.allows_any_host |= r->client.is_public; /* probes call a host as they like */
    if (origin_is_listed(&rules, headers.origin)) {
        request_add_header(r, MHD_HTTP_HEADER_ACCESS_CONTROL_ALLOW_ORIGIN, headers.origin);
        request_add_header(r, "Access-Control-Expose-Headers", "*");
        request_add_header(r, MHD_HTTP_HEADER_VARY, MHD_HTTP_HEADER_ORIGIN);
    }
    if (!rules.origins || !origin_check(&rules, &headers, &why) || r->client.has_key)
        return true;
    request_fail_why(r, &why);
    return false;
}

/* Before some requests a browser asks whether the page may send them. */
static bool is_question(const struct request *r, const char *method)
{
    return !strcmp(method, "OPTIONS") && request_header(r, "Access-Control-Request-Method") &&
           origin_is_listed(&r->http->config.origin_rules, request_header(r, MHD_HTTP_HEADER_ORIGIN));
}

static void answer_question(struct request *r, const char *allow)
{
    const char *headers = request_header(r, "Access-Control-Request-Headers");

    request_add_header(r, "Access-Control-Allow-Methods", allow);
    if (headers)
        request_add_header(r, "Access-Control-Allow-Headers", headers);
    request_add_header(r, "Access-Control-Max-Age", "600");
    request_answer_empty(r, 204);
}

/* ---- the life of a request ---------------------------------------------- */

static struct request *request_new(struct http *h, struct MHD_Connection *connection, const char *method,
                                   const char *path)
{
    struct request *r = xcalloc(1, sizeof *r);
    const char     *encoding;
    char            allow[64], host[HOST_BYTES] = "";

    r->http = h;
    r->connection = connection;
    r->start_us = mono_us();
    r->link = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
    r->is_head = !strcmp(method, "HEAD");
    r->link->request = r;
    connection_enter(r->link, IN_BODY);
    encoding = request_header(r, MHD_HTTP_HEADER_TRANSFER_ENCODING);
    request_read_prefix(r);
    path = path_of(path, host);
    r->route = route_find(h->config.routes, method, path, &r->segment, allow);
    if (!r->route && !*allow && r->prefix && !strcmp(method, "GET"))
        route_appended_link(r, path);
    if (r->segment)
        job_id_lower(r->segment);
    if (r->route)
        r->client = h->config.hooks.identify(r, h->config.auth);
    if (!is_framed(r)) {
        /* answered */
    } else if (h->is_refusing) {
        request_fail(r, ERR_BUSY, "this gateway is stopping");
    } else if (encoding && strcasecmp(encoding, "chunked") != 0) {
        request_fail(r, ERR_REQUEST, "the Transfer-Encoding is not chunked: nothing else is read");
    } else if (!is_welcome(r, method, host)) {
        /* answered */
    } else if (*allow && is_question(r, method)) {
        answer_question(r, allow);
    } else if (!r->route && *allow) {
        request_add_header(r, MHD_HTTP_HEADER_ALLOW, allow);
        request_fail(r, ERR_METHOD, "the Allow header lists the methods of this path");
    } else if (!r->route) {
        request_fail(r, ERR_NOT_FOUND, "no such path");
    } else {
        h->config.hooks.admit(r);
    }
    return r;
}

/* Without room for the head of the answer, libmicrohttpd closes the connection without a word. */
static bool has_full_head(const struct request *r)
{
    size_t bytes = MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE)->header_size;
    int    count = MHD_get_connection_values(r->connection, MHD_HEADER_KIND, NULL, NULL);

    return bytes + (size_t)count * HEADER_BYTES > CONNECTION_BYTES - ANSWER_HEAD_BYTES;
}

static enum MHD_Result request_queue(struct request *r)
{
    if (r->is_queued)
        return MHD_YES;
    r->is_queued = true;
    log_flush(); /* also a line that was written in this very run */
    if (r->text && r->text_len <= SHORT_ANSWER_BYTES && has_full_head(r)) {
        request_send_early(r);
        return MHD_NO;
    }
    return MHD_queue_response(r->connection, (unsigned)r->status, r->response);
}

/* Whether an answer that came before the body can be given to libmicrohttpd at
 * once, which closes the connection: when the client waits for a word before it
 * sends the body, or nothing could end the body. Else the body is read and
 * dropped, since many clients send all before they look at an answer. */
static bool answers_at_once(const struct request *r)
{
    const char *encoding = request_header(r, MHD_HTTP_HEADER_TRANSFER_ENCODING);

    return r->is_answered &&
           (request_header(r, MHD_HTTP_HEADER_EXPECT) || (encoding && strcasecmp(encoding, "chunked") != 0));
}

static enum MHD_Result suspend(struct request *r)
{
    resume_prepare(r);
    request_suspend(r);
    return MHD_YES;
}

static void start_handler(struct request *r)
{
    struct fault why;

    if (r->http->is_refusing) {
        request_fail(r, ERR_BUSY, "this gateway is stopping");
    } else if (incoming_begin(r, &why)) {
        request_add_header(r, MHD_HTTP_HEADER_ACCEPT_ENCODING, CODINGS_ACCEPTED);
        request_fail_why(r, &why);
    } else {
        r->has_started = true;
        r->progress_ms = mono_ms();
        if (r->space)
            r->http->config.hooks.space_start(r->space);
        else if (r->route->handler->start)
            r->route->handler->start(r);
    }
}

/* The head has arrived. If the request is suspended here, libmicrohttpd repeats this call when it is resumed. */
static enum MHD_Result on_head(struct request *r)
{
    if (!r->is_held && !r->is_answered && !r->has_resolved) {
        r->has_resolved = true;
        r->http->config.hooks.resolve(r);
    }
    if (!r->is_held && !r->is_answered && !r->has_reserved) {
        r->has_reserved = true;
        r->space = r->http->config.hooks.reserve(r);
    }
    r->is_deferred = r->is_held || (!r->is_answered && r->is_paused);
    if (r->is_deferred)
        return suspend(r);
    if (!r->is_answered && !r->has_started)
        start_handler(r);
    r->is_deferred = r->is_held;
    if (r->is_deferred)
        return suspend(r);
    if (!r->is_misframed && answers_at_once(r))
        return request_queue(r);
    if (r->is_misframed || (r->is_answered && r->text && incoming_is_too_long_to_drop(r)))
        request_send_early(r);
    return MHD_YES;
}

static enum MHD_Result on_access(void *ctx, struct MHD_Connection *connection, const char *path, const char *method,
                                 const char *version, const char *bytes, size_t *len, void **state)
{
    struct request *r = *state;
    struct fault    why;

    (void)version;
    if (!r) {
        *state = request_new(ctx, connection, method, path);
        return on_head(*state);
    }
    resume_finish(r);
    if (r->is_deferred)
        return on_head(r);
    if (r->http->is_refusing && !r->is_answered && !r->has_ended)
        request_fail(r, ERR_BUSY, "this gateway is stopping");
    if (*len) {
        bool is_wanted = incoming_receive(r, bytes, *len);

        *len = 0;
        if (is_wanted && request_is_our_turn(r))
            return suspend(r);
        return is_wanted ? MHD_YES : MHD_NO;
    }
    if (r->has_backlog || r->is_paused)
        return suspend(r);
    r->link->part = IN_ANSWER;
    if (r->is_early)
        return MHD_NO;
    if (!request_is_done(r) && !r->has_ended && incoming_end(r, &why)) {
        if (r->duplex)
            duplex_abort(r);
        else
            request_fail_why(r, &why);
    }
    if (!request_is_done(r) && !r->has_ended) {
        r->http->config.hooks.end(r);
        r->has_ended = !r->is_held;
    }
    if (r->is_early)
        return MHD_NO;
    return request_is_done(r) ? request_queue(r) : suspend(r);
}

static void on_completed(void *ctx, struct MHD_Connection *connection, void **state,
                         enum MHD_RequestTerminationCode code)
{
    struct request *r = *state;

    (void)ctx, (void)connection, (void)code;
    if (!r)
        return;
    connection_enter(r->link, IN_HEAD);
    r->link->request = NULL;
    waiting_remove(r);
    duplex_free(r);
    request_end_handler(r);
    incoming_free(r);
    if (r->space)
        r->http->config.hooks.space_release(r->space);
    r->http->streams -= r->is_stream;
    r->http->following -= r->is_stream && r->is_following;
    if (r->response)
        MHD_destroy_response(r->response);
    for (int i = 0; i < r->header_count; i++)
        free(r->headers[i].value);
    if (r->client.caller)
        r->http->config.hooks.release(r->client.caller);
    buf_free(&r->link->query);
    free(r->segment);
    free(r->replaced_value);
    free(r->prefix);
    free(r);
    *state = NULL;
}

/* ---- the daemon in the loop ---------------------------------------------- */

static void on_busy(uv_idle_t *busy) { (void)busy; }

void http_mark_dirty(struct http *h)
{
    h->is_dirty = true;
    uv_idle_start(&h->busy, on_busy);
}

/* One step for every connection that can move. What is left to do (a body of
 * which one piece was read, a pipelined request) is done in the next round, so
 * that no client keeps the loop to itself. */
static void run(struct http *h)
{
    MHD_UNSIGNED_LONG_LONG timeout_ms;

    h->is_dirty = false;
    uv_idle_stop(&h->busy);
    incoming_drain_backlogs(h);
    log_flush(); /* whoever has an answer finds its line in the log */
    MHD_run(h->daemon);
    if (MHD_get_timeout(h->daemon, &timeout_ms) == MHD_YES && !timeout_ms)
        http_mark_dirty(h);
}

static void run_soon(void *h) { http_mark_dirty(h); }

/* Also where it all happens when nothing was answered: the check phase is next. */
static void on_poll(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    ((struct http *)poll->data)->is_dirty = true;
}

static void on_tick(uv_timer_t *tick)
{
    struct http *h = tick->data;

    run(h); /* first what has arrived: we may have stood still ourselves */
    cut_connections(h);
    budget_on_tick(h);
    if (h->certificate)
        pem_files_poll(h->certificate);
}

static size_t unescape(void *ctx, struct MHD_Connection *connection, char *text)
{
    (void)ctx, (void)connection;
    return url_unescape_text(text);
}

static void on_check(uv_check_t *check)
{
    struct http *h = check->data;

    if (h->is_dirty)
        run(h);
}

static struct MHD_Daemon *start_daemon(struct http *h, struct sockaddr_storage *address)
{
    const struct http_config *c = &h->config;
    unsigned                  flags = MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME;

    flags |= h->certificate ? MHD_USE_TLS : MHD_USE_TURBO; /* the second would end TLS without its word for that */
    if (address->ss_family == AF_INET6)
        flags |= MHD_USE_DUAL_STACK; /* :: is also 0.0.0.0 */
    return MHD_start_daemon(flags, 0, NULL, NULL, on_access, h, MHD_OPTION_SOCK_ADDR, (struct sockaddr *)address,
                            MHD_OPTION_NOTIFY_COMPLETED, on_completed, h, MHD_OPTION_NOTIFY_CONNECTION, on_connection,
                            h, MHD_OPTION_UNESCAPE_CALLBACK, unescape, NULL, MHD_OPTION_CONNECTION_LIMIT,
                            (unsigned)c->connections_max, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES,
                            MHD_OPTION_CONNECTION_MEMORY_INCREMENT, (size_t)CONNECTION_BYTES,
                            MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)c->idle_s, MHD_OPTION_LISTEN_BACKLOG_SIZE,
                            ACCEPT_QUEUE_MAX, MHD_OPTION_URI_LOG_CALLBACK, on_target, NULL,
                            MHD_OPTION_SIGPIPE_HANDLED_BY_APP, 1 /* else it would not sendfile */,
                            /* without TLS these two are passed over */
                            MHD_OPTION_HTTPS_PRIORITIES, HTTPS_PRIORITIES, MHD_OPTION_HTTPS_CERT_CALLBACK,
                            https_certificate, MHD_OPTION_END);
}

enum err http_start(uv_loop_t *loop, const struct http_config *config, struct http **out, struct fault *why)
{
    struct http            *h;
    struct sockaddr_storage address;
    enum err                e = address_read(config->listen, config->port, &address, why);

    if (e)
        return e;
    h = xcalloc(1, sizeof *h);
    h->config = *config;
    e = proxies_read(config->proxies, &h->proxies, why);
    if (!e && *config->tls_cert_file)
        e = pem_files_open(config->tls_cert_file, config->tls_key_file, &h->certificate, why);
    if (!e)
        h->daemon = start_daemon(h, &address);
    if (!e && !h->daemon)
        e = fault_set(why, ERR_CONFIG, "cannot listen on %.60s port %d: is the port taken, or the address not here?",
                      config->listen, config->port);
    if (e) {
        pem_files_close(h->certificate);
        proxies_free(h->proxies);
        free(h);
        return e;
    }
    h->evictor = evictor_open(loop, &(struct evictor_config){config->connections_max, is_in_use, run_soon, h});
    h->waiting = waiting_open(h, loop);
    h->epoll_fd = MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    uv_poll_init(loop, &h->poll, h->epoll_fd);
    uv_check_init(loop, &h->check);
    uv_idle_init(loop, &h->busy);
    uv_timer_init(loop, &h->tick);
    h->silent_fd = epoll_create1(EPOLL_CLOEXEC);
    uv_poll_init(loop, &h->voices, h->silent_fd);
    h->poll.data = h->check.data = h->busy.data = h->tick.data = h->voices.data = h;
    uv_poll_start(&h->poll, UV_READABLE, on_poll);
    uv_poll_start(&h->voices, UV_READABLE, on_voices);
    uv_check_start(&h->check, on_check);
    uv_timer_start(&h->tick, on_tick, 1000, 1000);
    *out = h;
    return ERR_OK;
}

int http_port(const struct http *h) { return MHD_get_daemon_info(h->daemon, MHD_DAEMON_INFO_BIND_PORT)->port; }

int http_streams(const struct http *h) { return h->streams; }

void http_quiesce(struct http *h)
{
    int fd = MHD_quiesce_daemon(h->daemon);

    h->is_quiet = true;
    if (fd >= 0)
        close(fd);
}

void http_refuse(struct http *h) { h->is_refusing = true; }

static void on_closed(uv_handle_t *handle)
{
    struct http *h = handle->data;

    if (--h->open_handles)
        return;
    close(h->silent_fd);
    pem_files_close(h->certificate);
    proxies_free(h->proxies);
    free(h);
}

void http_stop(struct http *h)
{
    if (!h)
        return;
    http_refuse(h);
    for (struct connection *c = h->connections; c; c = c->next) {
        end_silence(c);
        if (c->request && c->request->duplex)
            duplex_abort(c->request);
        else if (c->request)
            request_release(c->request);
    }
    run(h); /* answers on their way leave */
    uv_poll_stop(&h->poll);
    MHD_stop_daemon(h->daemon);
    evictor_close(h->evictor);
    waiting_close(h->waiting);
    h->open_handles = 5;
    uv_close((uv_handle_t *)&h->voices, on_closed);
    uv_close((uv_handle_t *)&h->poll, on_closed);
    uv_close((uv_handle_t *)&h->check, on_closed);
    uv_close((uv_handle_t *)&h->busy, on_closed);
    uv_close((uv_handle_t *)&h->tick, on_closed);
}

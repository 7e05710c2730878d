/* SPDX-License-Identifier: Apache-2.0 */
/* request.c - what a handler may ask of its request, and how it answers it. */
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#include "api/http/http_impl.h"
#include "api/http/target.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/metrics.h"
#include "common/str.h"
#include "common/text.h"

#define BLOCK_BYTES (128u << 10) /* of a streamed answer: what one client gets in one round of the loop */
#define UNSIZED_BLOCK_BYTES (16u << 10) /* only HTTP/1.0 uses it: chunks are built in the connection's own memory */

/* ---- counting ---------------------------------------------------------- */

void request_count(const struct request *r)
{
    struct http         *h = r->http;
    const char          *method = r->route ? r->route->method : "any", *path = r->route ? r->route->path : "none";
    struct route_counts *c = &h->counts[r->route ? r->route - h->config.routes : ROUTES_MAX];
    int                  i = 0;
    char                 labels[128];

    if (!h->config.metrics)
        return;
    if (!c->seconds) {
        snprintf(labels, sizeof labels, "method=\"%s\",route=\"%s\"", method, path);
        c->seconds = metrics_series(h->config.metrics, METRIC_HTTP_SECONDS, labels);
    }
    while (i < STATUS_SLOTS - 1 && c->by_status[i].count && c->by_status[i].status != r->status)
        i++;
    if (!c->by_status[i].count) {
        snprintf(labels, sizeof labels, "method=\"%s\",route=\"%s\",code=\"%d\"", method, path, r->status);
        c->by_status[i].count = metrics_series(h->config.metrics, METRIC_HTTP_REQUESTS, labels);
        c->by_status[i].status = r->status;
    }
    series_add(c->by_status[i].count, 1);
    series_observe(c->seconds, (double)(mono_us() - r->start_us) / 1e6);
}

bool request_has_left(const struct request *r)
{
    struct pollfd end = {.fd = r->link->fd, .events = POLLRDHUP};

    return poll(&end, 1, 0) > 0;
}

/* The kernel knows when the last data came, and when the last segment, which is the close. TLS sends data with its
 * close, so there only the age of the data tells that the request has waited. */
bool request_was_given_up(const struct request *r)
{
    struct tcp_info info;
    int64_t         closed_ago_ms;

    if (!request_has_left(r) || getsockopt(r->link->fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof info}))
        return false;
    closed_ago_ms = r->link->https ? 0 : info.tcpi_last_ack_recv;
    return info.tcpi_state == TCP_CLOSE || info.tcpi_last_data_recv - closed_ago_ms >= GIVEN_UP_MS;
}

/* ---- behind proxies ----------------------------------------------------- */

struct lines {
    const char *name;
    struct buf  values; /* with commas between, as one line would have them */
};

static enum MHD_Result add_line(void *ctx, enum MHD_ValueKind kind, const char *name, const char *value)
{
    struct lines *l = ctx;

    (void)kind;
    if (!strcasecmp(name, l->name))
        buf_printf(&l->values, "%s%s", l->values.len ? "," : "", value);
    return MHD_YES;
}

/* All of a header that has several lines where a proxy has added its own to that of the client. Owned. */
static char *join_lines(const struct request *r, const char *name)
{
    struct lines l = {.name = name};

    MHD_get_connection_values(r->connection, MHD_HEADER_KIND, add_line, &l);
    return buf_detach(&l.values);
}

static struct address peer_of(const struct request *r)
{
    struct address peer = {0};

    (void)address_of(MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr, &peer);
    return peer;
}

bool request_is_secure(const struct request *r)
{
    struct address peer = peer_of(r);
    char          *schemes, *last;
    bool           is_https;

    if (r->link->https || !proxies_trust(r->http->proxies, &peer))
        return r->link->https;
    schemes = join_lines(r, "X-Forwarded-Proto");
    last = strrchr(schemes, ',');
    last = last ? last + 1 : schemes;
    is_https = !strcasecmp(last + strspn(last, " "), "https");
    free(schemes);
    return is_https;
}

void request_peer(const struct request *r, char out[PEER_BYTES])
{
    char          *forwarded = join_lines(r, "X-Forwarded-For");
    struct address client = proxies_client(r->http->proxies, peer_of(r), forwarded);

    address_format(&client, out);
    free(forwarded);
}

uid_t request_uid(const struct request *r) { return r->link->uid; }

static void warn_of_prefix(struct request *r, const struct address *peer, const char *reason)
{
    char text[PEER_BYTES];

    if (r->http->has_warned_of_prefix)
        return;
    r->http->has_warned_of_prefix = true;
    address_format(peer, text);
    log_event(EVENT_PREFIX_IGNORED, LOG_TEXT("peer", text), LOG_TEXT("reason", reason));
}

void request_read_prefix(struct request *r)
{
    struct address peer;
    char          *header;
    const char    *prefix;

    if (!request_header(r, "X-Forwarded-Prefix"))
        return;
    peer = peer_of(r);
    header = join_lines(r, "X-Forwarded-Prefix");
    prefix = proxies_prefix(header);
    if (!prefix)
        warn_of_prefix(r, &peer, "X-Forwarded-Prefix must be a path such as /millrace");
    else if (!proxies_trust(r->http->proxies, &peer))
        warn_of_prefix(r, &peer, "if this peer is your proxy, add it to MILLRACE_TRUSTED_PROXIES");
    else
        r->prefix = xstrdup(prefix);
    free(header);
}

const char *request_prefix(const struct request *r) { return r->prefix ? r->prefix : ""; }

/* ---- answering --------------------------------------------------------- */

void request_add_header(struct request *r, const char *name, const char *value)
{
    struct buf text = {0};

    if (r->is_answered || r->header_count == HEADERS_MAX)
        return;
    if (r->prefix && !strcmp(name, MHD_HTTP_HEADER_LOCATION))
        buf_printf(&text, "%s%s", r->prefix, value);
    r->headers[r->header_count].name = name;
    r->headers[r->header_count++].value = text.len ? buf_detach(&text) : xstrdup(value);
}

void request_suspend(struct request *r)
{
    if (!r->is_suspended)
        MHD_suspend_connection(r->connection);
    r->is_suspended = true;
}

void request_wake(struct request *r)
{
    if (!r->is_suspended)
        return;
    r->is_suspended = false;
    MHD_resume_connection(r->connection);
    http_mark_dirty(r->http);
}

void request_hold(struct request *r)
{
    if (!r->is_held)
        r->held_ms = mono_ms();
    r->is_held = true;
}

/* The time was ours: it must not make the client a slow one. */
void request_release(struct request *r)
{
    if (!r->is_held)
        return;
    r->is_held = false;
    r->progress_ms = mono_ms();
    r->link->since_ms += r->progress_ms - r->held_ms;
    if (r->has_backlog)
        http_mark_dirty(r->http);
    else
        request_wake(r);
}

void request_pause(struct request *r) { r->is_paused = true; }

void request_resume(struct request *r)
{
    r->is_paused = false;
    r->progress_ms = mono_ms();
    if (r->has_backlog)
        http_mark_dirty(r->http);
    else if (!r->is_held)
        request_wake(r);
}

void request_end_handler(struct request *r)
{
    if (r->has_started && r->route->handler->gone)
        r->route->handler->gone(r);
    r->has_started = false;
    budget_release(r);
}

void request_unblock(struct request *r)
{
    r->is_held = false;
    incoming_set_backlog(r, false);
    request_wake(r);
}

/* Gives the response (taken) to the request, which has none yet. content_type NULL: no body. */
static void respond(struct request *r, int status, const char *content_type, struct MHD_Response *response)
{
    r->response = response;
    if (content_type)
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, content_type);
    for (int i = 0; i < r->header_count; i++)
        MHD_add_response_header(response, r->headers[i].name, r->headers[i].value);
    if (r->is_last || r->http->is_quiet || r->http->config.closes_connections || waiting_take_close(r->http->waiting))
        MHD_add_response_header(response, MHD_HTTP_HEADER_CONNECTION, "close");
    r->status = status;
    r->is_answered = true;
    request_count(r);
    if (!r->is_following)
        waiting_remove(r);
    request_unblock(r);
}

void request_answer(struct request *r, int status, const char *content_type, struct buf *body)
{
    size_t len = body->len;
    char  *text;

    if (r->is_answered) {
        buf_free(body);
        return;
    }
    text = buf_detach(body);
    r->content_type = content_type;
    r->text = text;
    r->text_len = len;
    respond(r, status, content_type, MHD_create_response_from_buffer(len, text, MHD_RESPMEM_MUST_FREE));
}

void request_put_head(const struct request *r, const char *content_type, struct buf *out)
{
    buf_printf(out, "HTTP/1.1 %d %s\r\nConnection: close\r\nContent-Type: %s\r\n", r->status,
               MHD_get_reason_phrase_for((unsigned)r->status), content_type);
    for (int i = 0; i < r->header_count; i++)
        buf_printf(out, "%s: %s\r\n", r->headers[i].name, r->headers[i].value);
}

ssize_t connection_send(struct connection *c, const void *bytes, size_t len)
{
    return c->https ? https_send(c->https, bytes, len) : send(c->fd, bytes, len, MSG_DONTWAIT | MSG_NOSIGNAL);
}

void connection_end(struct connection *c)
{
    if (c->https)
        https_end(c->https);
    shutdown(c->fd, SHUT_WR);
}

void request_send_early(struct request *r)
{
    struct buf out = {0};
    size_t     sent = 0;
    ssize_t    got;

    request_put_head(r, r->content_type, &out);
    buf_printf(&out, "Content-Length: %zu\r\n\r\n", r->text_len);
    if (!r->is_head)
        buf_append(&out, r->text, r->text_len);
    /* Nothing was sent before, so there is room; or the client has gone. The end is told, too: one who goes on
     * sending is then refused in a way that lets him read what he has got. */
    while (sent < out.len && (got = connection_send(r->link, out.data + sent, out.len - sent)) > 0)
        sent += (size_t)got;
    if (sent == out.len)
        connection_end(r->link);
    else
        shutdown(r->link->fd, SHUT_RDWR);
    r->is_early = true;
    buf_free(&out);
}

struct sender {
    struct http_source source;
    struct request    *request;
};

static ssize_t on_read(void *ctx, uint64_t offset, char *out, size_t len)
{
    const struct sender *s = ctx;
    bool                 has_left = s->request->is_following && s->request->is_last;
    int64_t              got = has_left ? -1 : s->source.read(s->source.ctx, offset, out, len);

    if (got == HTTP_SOURCE_IDLE) {
        request_suspend(s->request);
        return 0;
    }
    s->request->moved_ms = mono_ms();
    if (got < 0 && !s->request->http->certificate) /* MHD_USE_TURBO would keep the client waiting until the timeout */
        shutdown(s->request->link->fd, SHUT_WR);
    return got > 0 ? (ssize_t)got : got ? MHD_CONTENT_READER_END_WITH_ERROR : MHD_CONTENT_READER_END_OF_STREAM;
}

static void on_read_end(void *ctx)
{
    struct sender *s = ctx;

    s->source.close(s->source.ctx);
    free(s);
}

void request_go_on(struct request *r)
{
    if (r->duplex)
        duplex_pump(r);
    else
        request_wake(r);
}

/* A stream cannot be answered early, so streams get only a share of the connections, and those that follow leave room
 * for downloads. The answer to a body is never refused, since it reports what was done already. */
static bool has_room_for_stream(const struct request *r)
{
    const struct http *h = r->http;

    if (r->route->handler->body)
        return true;
    if (r->is_following)
        return h->streams < h->config.streams_max && h->streams < h->config.connections_max / 2;
    return h->streams - h->following < h->config.streams_max && h->streams < h->config.connections_max * 3 / 4;
}

/* Whether there may be one more answer of this sort; a refusal is answered. */
bool request_stream_begin(struct request *r)
{
    if (r->is_answered)
        return false;
    if (!has_room_for_stream(r)) {
        request_fail(r, ERR_BUSY, "too many long answers are on their way; try again later");
        return false;
    }
    r->is_stream = true;
    r->http->streams++;
    r->http->following += r->is_following;
    return true;
}

void request_answer_stream(struct request *r, int status, const char *content_type, int64_t size,
                           const struct http_source *source)
{
    struct sender       *own = xcalloc(1, sizeof *own);
    struct MHD_Response *response = NULL;

    *own = (struct sender){*source, r};
    if (request_stream_begin(r))
        response = MHD_create_response_from_callback(size < 0 ? MHD_SIZE_UNKNOWN : (uint64_t)size,
                                                     size < 0 ? UNSIZED_BLOCK_BYTES : BLOCK_BYTES, on_read, own,
                                                     on_read_end);
    if (response && size < 0 && r->is_head) /* else the last chunk of no chunks would follow the head */
        MHD_set_response_options(response, MHD_RF_HTTP_VERSION_1_0_ONLY, MHD_RO_END);
    if (response) {
        respond(r, status, content_type, response);
        return;
    }
    on_read_end(own);
    request_fail(r, ERR_MEMORY, "no memory for a block of the answer");
}

void request_answer_file(struct request *r, int status, const char *content_type, int fd, int64_t offset, int64_t size)
{
    struct MHD_Response *response = NULL;

    if (request_stream_begin(r))
        response = MHD_create_response_from_fd_at_offset64((uint64_t)size, fd, (uint64_t)offset);
    if (response) {
        posix_fadvise(fd, offset, size, POSIX_FADV_SEQUENTIAL);
        respond(r, status, content_type, response);
        return;
    }
    close(fd);
    request_fail(r, ERR_MEMORY, "no memory for the answer");
}

void request_answer_empty(struct request *r, int status)
{
    if (!r->is_answered)
        respond(r, status, NULL, MHD_create_response_from_buffer(0, NULL, MHD_RESPMEM_PERSISTENT));
}

static ssize_t on_read_none(void *ctx, uint64_t offset, char *out, size_t len)
{
    (void)ctx, (void)offset, (void)out, (void)len;
    return MHD_CONTENT_READER_END_OF_STREAM;
}

/* libmicrohttpd writes the length of a body that it does not send. */
void request_answer_unmodified(struct request *r, int64_t size)
{
    struct MHD_Response *response =
        MHD_create_response_from_callback(size < 0 ? MHD_SIZE_UNKNOWN : (uint64_t)size, 1, on_read_none, NULL, NULL);

    if (!response) {
        request_fail(r, ERR_MEMORY, "no memory for the answer");
        return;
    }
    if (size < 0)
        MHD_set_response_options(response, MHD_RF_HTTP_VERSION_1_0_ONLY, MHD_RO_END);
    respond(r, 304, NULL, response);
}

void request_log_refused(const struct request *r, enum err err)
{
    char peer[PEER_BYTES];

    request_peer(r, peer);
    log_event(EVENT_REFUSED, LOG_TEXT("error", err_code(err)), LOG_TEXT("method", r->route ? r->route->method : ""),
              LOG_TEXT("route", r->route ? r->route->path : ""), LOG_TEXT("by", r->client.name),
              LOG_TEXT("peer", peer));
}

void http_put_refusal(struct buf *out, enum err err, const char *detail)
{
    buf_printf(out, "\"status\":%d,\"code\":\"%s\",\"detail\":", err_http(err), err_code(err));
    buf_json(out, detail);
    if (err_subject(err))
        buf_printf(out, ",\"subject\":\"%s\"", err_subject(err));
}

static void fail(struct request *r, enum err err, const char *detail, const char *name, const char *value)
{
    struct buf  body = {0};
    enum err    general = err_general(err);
    const char *cause = r->route ? r->http->config.hooks.cause(r, err) : NULL;
    char       *with_cause = cause ? xprintf("%s. %s", detail, cause) : NULL;

    if (!r->is_answered && (general == ERR_KEY || general == ERR_LIMIT || err_http(err) == 403))
        request_log_refused(r, err);
    if (!r->is_answered && r->route)
        r->http->config.hooks.fail(r, err);
    buf_printf(&body, "{\"type\":\"urn:millrace:error:%s\",\"title\":", err_code(err));
    buf_json(&body, err_sentence(err));
    buf_text(&body, ",");
    http_put_refusal(&body, err, cause ? with_cause : detail);
    free(with_cause);
    if (name) {
        buf_printf(&body, ",\"%s\":", name);
        buf_json(&body, value);
    }
    buf_text(&body, "}\n");
    if (err_http(err) == 503)
        request_add_header(r, "Retry-After", "2");
    if (general == ERR_KEY)
        request_add_header(r, "WWW-Authenticate", "Bearer");
    request_answer(r, err_http(err), "application/problem+json", &body);
}

void request_fail(struct request *r, enum err err, const char *detail) { fail(r, err, detail, NULL, NULL); }
void request_fail_why(struct request *r, const struct fault *why) { request_fail(r, why->err, why->detail); }

void request_fail_with(struct request *r, const struct fault *why, const char *name, const char *value)
{
    fail(r, why->err, why->detail, name, value);
}

/* ---- asking ------------------------------------------------------------ */

struct gateway     *request_gateway(const struct request *r) { return r->http->config.gateway; }
const struct route *request_route(const struct request *r) { return r->route; }

struct caller *request_caller(const struct request *r) { return r->client.caller; }
const char    *request_segment(const struct request *r) { return r->segment ? r->segment : ""; }
bool           request_is_head(const struct request *r) { return r->is_head; }
int64_t        request_arrival_ms(const struct request *r) { return r->start_us / 1000; }
bool           request_wants_body(const struct request *r) { return !request_is_done(r) && !r->http->is_refusing; }
void           request_set_state(struct request *r, void *state) { r->state = state; }
void          *request_state(const struct request *r) { return r->state; }

const char *request_header(const struct request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_HEADER_KIND, name);
}

void request_replace(struct request *r, const char *name, const char *value)
{
    char **text = name ? &r->replaced_value : &r->segment;

    free(*text);
    *text = xstrdup(value);
    if (name)
        r->replaced_name = name;
}

const char *request_query(const struct request *r, const char *name)
{
    struct target_param param;

    if (r->replaced_name && strcmp(name, r->replaced_name) == 0)
        return r->replaced_value;
    for (size_t at = 0; target_next_param(&r->link->query, &at, &param);)
        if (!strcasecmp(param.name, name))
            return param.value;
    return NULL;
}

const char *request_cookie(const struct request *r, const char *name)
{
    return MHD_lookup_connection_value(r->connection, MHD_COOKIE_KIND, name);
}

int64_t request_wire_length(const struct request *r)
{
    const char *text = request_header(r, MHD_HTTP_HEADER_CONTENT_LENGTH);

    if (request_header(r, MHD_HTTP_HEADER_TRANSFER_ENCODING))
        return -1;
    return text ? strtoll(text, NULL, 10) : 0;
}

int64_t request_body_length(const struct request *r) { return r->unpacker ? -1 : request_wire_length(r); }

/* What is kept comes back in JSON, which is UTF-8. */
static enum err check_text(const char *name, const char *text, struct fault *why)
{
    size_t len;

    for (const char *at = text; *at; at += len) {
        len = text_character(at, TEXT_ENDED);
        if (!len)
            return fault_set(why, ERR_PARAM, "%.60s is not UTF-8: its byte %zu is 0x%02x", name,
                             (size_t)(at - text) + 1, (unsigned char)*at);
    }
    return ERR_OK;
}

enum err request_each_query(struct request *r,
                            enum err (*fn)(void *ctx, const char *name, const char *value, struct fault *why),
                            void *ctx, struct fault *why)
{
    struct target_param param;
    enum err            e = ERR_OK;

    for (size_t at = 0; !e && target_next_param(&r->link->query, &at, &param);) {
        const char *value = param.value ? param.value : "";

        if (param.has_nul)
            return fault_set(why, ERR_PARAM, "%.60s has a NUL, which no parameter may have; the text %%00 is %%2500",
                             param.name);
        e = check_text(param.name, value, why);
        if (!e)
            e = fn(ctx, param.name, value, why);
    }
    return e;
}

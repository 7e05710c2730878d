/* SPDX-License-Identifier: Apache-2.0 */
/* http.h - HTTP on the event loop; hides libmicrohttpd.
 *
 * With a certificate it is HTTPS, TLS 1.2 or later.
 *
 * A request passes through its route's handler:
 *
 *   start (headers are there) -> body* (pieces as they arrive) -> end (all of it) -> gone
 *
 * Any of the first three may answer; if none has when end returns, the request
 * waits, and may be answered later from any callback of the loop. gone is
 * called exactly once, last. A body that follows an answer is read and dropped;
 * where much of it is still to come the answer leaves at once, and the
 * connection closes behind them. A request that waits is not gone before its
 * answer.
 *
 * A handler that is busy with what has come holds its request: until it is
 * released no more of the body is received (some small chunks that have been
 * may still come), nor its end told; one that is held by its end is told of the
 * end again; one that is held by its start gets no 100 Continue yet. A stopping server releases all.
 *
 * A body that comes compressed reaches the handler unpacked (inflate.h).
 *
 * A head that tells the end of its body in more than one way is refused, and
 * its connection closes: nothing behind it is taken for a request.
 *
 * A client that delivers its request slower than 30 s and 16 KiB/s is cut off;
 * a request that waits for its answer may wait for ever.
 *
 * Answers of any length are produced while they are sent, one block for each
 * client in each round of the loop, and only as its socket takes them: a slow
 * reader costs a block and what its source holds, and delays nobody. It is cut
 * off when its socket has taken nothing for the idle time. The number of such
 * answers is limited; further requests get 503. A source that has
 * nothing to say for now costs nothing until it is woken.
 */
#ifndef MILLRACE_HTTP_H
#define MILLRACE_HTTP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

#include "api/http/origin.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/net/network.h"

struct http;    /* one listening socket */
struct request; /* lives from start to gone */
struct gateway;
struct metrics;
struct auth;
struct caller; /* auth/caller.h */
struct space;  /* input/space.c */

struct handler {
    void (*start)(struct request *r);                               /* may be NULL */
    void (*body)(struct request *r, const char *bytes, size_t len); /* NULL: the body is dropped */
    void (*end)(struct request *r);                                 /* NULL only if start always answers */
    void (*gone)(struct request *r);                                /* may be NULL */
};

/* A parameter of the query, or a header. */
struct call_param {
    const char *name;
    const char *type;        /* common/schema.h, or one of api/openapi/openapi_type.c */
    int64_t     least, most; /* of an integer; of a text: bytes. Both 0: not said */
    int64_t     fallback;    /* of an integer that is absent; out of bounds: it has no default */
    const char *help;        /* one sentence */
    bool        is_required;
};

struct call_answer {
    int         status;
    const char *type; /* common/schema.h, or a media type; NULL: no body, CALL_RESULT: any form of a result */
};
#define CALL_RESULT "*"
#define CALL_LINES "application/x-ndjson of " /* before a type: a JSON document of that type in each line */

/* One row per method and path. A segment "*" matches any one segment, whose
 * text request_segment returns. What follows hold describes the call
 * (openapi.c); query.c checks parameters by it, too. */
struct route {
    const char           *method;
    const char           *path;
    const struct handler *handler;
    const char           *kind;  /* submitting routes: the kind, NULL: it is the path's segment */
    const char           *media; /* submitting routes: what a body is that says nothing; it is to be one that the
                                    kind has a reader for. NULL: raw bytes are taken too */
    int access;                  /* enum access of auth/access.h: who may make the call, and about whose jobs */
    int space;                   /* enum space_use of input/space.h: whether the body may become a blob */
    int hold;                    /* enum hold_rule of reply/hold.h: whether it waits during an outage of Redis */

    const char               *help;    /* one sentence */
    const char               *instead; /* what a key whose role is refused can do; may be NULL */
    const char               *segment; /* what "*" stands for; NULL: there is none, or it is a kind */
    const struct call_param  *params;  /* of the query, beside those of a kind; ends with name NULL. NULL: none */
    const struct call_param  *headers; /* the same */
    const char               *body;    /* of calls that submit nothing: its type, as of an answer; NULL: none */
    const struct call_answer *answers; /* ends with status 0 */
    const enum err           *errors;  /* that tell of this call; ends with ERR_OK. Any call may give others */
};

/* What http/ knows about the sender of a request. */
struct http_client {
    struct caller *caller;    /* opaque here; freed by the hook release */
    const char    *name;      /* for the log; borrowed from caller. NULL: no valid key */
    bool           has_key;   /* in the Authorization header, which a page of another site cannot borrow */
    bool           is_public; /* the route needs no key */
};

/* How the higher layers take part in each request that has a route, in the order of the calls. */
struct http_hooks {
    struct http_client (*identify)(const struct request *r, const struct auth *keys);
    void (*admit)(struct request *r);            /* may answer or hold the request */
    void (*resolve)(struct request *r);          /* likewise, and may call request_replace */
    struct space *(*reserve)(struct request *r); /* may pause the request. NULL: the space_ hooks are not called */
    void (*space_start)(struct space *s);        /* in place of the handler's start */
    void (*space_body)(struct space *s, const char *bytes, size_t len); /* in place of its body */
    void (*end)(struct request *r);                                     /* in place of its end */
    void (*fail)(const struct request *r, enum err err);                /* at any step: its answer is this error */
    const char *(*cause)(const struct request *r, enum err err);        /* a sentence for its detail, or NULL */
    void (*space_release)(struct space *s);
    void (*release)(struct caller *c);
};

struct http_config {
    const char          *listen;                       /* address, v4 or v6, borrowed */
    int                  port;                         /* 0: any */
    const char          *tls_cert_file, *tls_key_file; /* certificate.h; the first "": plain HTTP */
    int                  connections_max;
    int                  streams_max; /* streamed answers at one time: each holds a descriptor or a block */
    int                  idle_s;
    bool                 has_uids;           /* ask the kernel for the user behind each connection */
    bool                 closes_connections; /* after each answer: no keep-alive */
    const struct route  *routes;   /* ends with method NULL, borrowed */
    struct gateway      *gateway;  /* handed to handlers by request_gateway */
    struct metrics      *metrics;  /* NULL: requests are not counted */
    const struct auth   *auth;     /* for the hook identify; NULL: no keys */
    const char          *proxies;  /* that are trusted: proxies.h */
    struct origin_rules origin_rules; /* web pages that may call */
    struct http_hooks    hooks;
};

/* The program ignores SIGPIPE. */
enum err http_start(uv_loop_t *loop, const struct http_config *config, struct http **out, struct fault *why) MUST_CHECK;
int      http_port(const struct http *h);
int      http_streams(const struct http *h); /* streamed answers under way */

/* Whether some request with a body makes progress, or waits for the gateway. Walks all connections. */
bool http_has_uploads(const struct http *h);

/* No new connections; those that are there get one more answer each. */
void http_quiesce(struct http *h);

/* From now on every new request is answered 503; those under way go on. */
void http_refuse(struct http *h);

/* Every waiting request must have been answered. Accepts NULL. */
void http_stop(struct http *h);

/* ---- what a handler may ask ------------------------------------------- */

struct gateway     *request_gateway(const struct request *r);
const struct route *request_route(const struct request *r);
struct caller      *request_caller(const struct request *r);

const char *request_segment(const struct request *r); /* text of the first "*", ids in small letters; or "" */
const char *request_header(const struct request *r, const char *name); /* NULL: absent */
const char *request_query(const struct request *r, const char *name);  /* NULL: absent */
const char *request_cookie(const struct request *r, const char *name); /* NULL: absent */
int64_t     request_body_length(const struct request *r); /* -1: not known, chunked or compressed; 0: no body */
bool        request_is_head(const struct request *r); /* HEAD, on a GET route */
int64_t     request_arrival_ms(const struct request *r); /* mono: when its head had arrived */

/* The address of the client, as trusted proxies tell it. */
#define PEER_BYTES ADDRESS_TEXT_BYTES
void request_peer(const struct request *r, char out[PEER_BYTES]);

/* The user of this host who has the other end of the connection, or NO_UID. */
#define NO_UID ((uid_t)-1)
uid_t request_uid(const struct request *r);

/* Whether it came over TLS, to us or to a trusted proxy in front. */
bool request_is_secure(const struct request *r);

/* The path under which a trusted proxy serves the gateway, such as "/millrace"; else "". Links begin with it. */
const char *request_prefix(const struct request *r);

/* Whether the client has closed his side by now. */
bool request_has_left(const struct request *r);

/* Whether it has left after waiting for the answer, as when the gateway stood still or had no connection free. False
 * for a client that closed its side together with the request: that one may still read. */
bool request_was_given_up(const struct request *r);

/* Calls fn for each query parameter in order, value "" without one; stops at the first error. A value that is
 * not UTF-8 is refused by name. */
enum err request_each_query(struct request *r,
                            enum err (*fn)(void *ctx, const char *name, const char *value, struct fault *why),
                            void *ctx, struct fault *why);

/* For the hook resolve, once each: handlers get this value (copied) for the query parameter `name` (a constant), or
 * with NULL for the segment. */
void request_replace(struct request *r, const char *name, const char *value);

/* From start, body or end: holds the request, see above. */
void request_hold(struct request *r);

/* From any callback of the loop; nothing happens to a request that is not held. */
void request_release(struct request *r);

/* Marks a request whose body has ended as a long poll; repeated calls do nothing. Until the request is answered, the
 * loop may call answer_now once: if the client has closed its side, or if the connection is needed for another client.
 * The handler then answers as if the time were over, and the connection closes. */
void request_begin_poll(struct request *r, void (*answer_now)(void *ctx), void *ctx);

/* Once, before request_answer_stream with a source that may be idle for long. The answer breaks off when its client
 * leaves. */
void request_begin_following(struct request *r);

/* For the hook reserve and the space_ hooks: stops and continues the body, independently of the handler's hold. */
void request_pause(struct request *r);
void request_resume(struct request *r);
bool request_wants_body(const struct request *r); /* false after an answer, or if the server stops */

/* The budget for the memory that handlers hold for bodies, in bytes. It shrinks while thousands of connections are open. */
size_t http_body_budget(const struct http *h);

/* Reports the bytes that the handler now holds for this request; they count until gone. If the budget is exceeded, a
 * request whose body is incomplete may be answered with `refusal`, a 503. It then gets gone at once, though never inside
 * this call. */
void request_set_memory(struct request *r, size_t bytes, enum err refusal);

/* What all requests hold. A use of memory that has an alternative takes only a part of the budget. */
size_t http_body_memory(const struct http *h);

/* The handler's own state, NULL at start. */
void  request_set_state(struct request *r, void *state);
void *request_state(const struct request *r);

/* ---- how it is answered ----------------------------------------------- */

/* One more header of the coming answer; name is static, value is copied. At most 8. A Location is given as a
 * path of the gateway, and gets the request's prefix. */
void request_add_header(struct request *r, const char *name, const char *value);

/* Answers: body is taken (emptied). content_type is static, or once the body has come borrowed. The second answer to a
 * request is ignored. */
void request_answer(struct request *r, int status, const char *content_type, struct buf *body);

#define HTTP_SOURCE_IDLE (-2)

/* Where the bytes of an answer come from while it is sent. */
struct http_source {
    void *ctx;
    /* Up to len (> 0) bytes at offset of the answer, asked for in order; 0: the end, -1: it broke off, and so does
     * the answer: the connection is closed so that the client can tell. Called from the loop: it must not wait.
     * HTTP_SOURCE_IDLE: there is nothing yet; it is asked again after request_go_on. Without request_begin_following,
     * a client that leaves meanwhile is noticed only when something is sent. */
    int64_t (*read)(void *ctx, uint64_t offset, char *out, size_t len);
    void (*close)(void *ctx); /* once, whatever became of the answer and the client; may come after gone */
};

/* Answers with size bytes of the source, or with what comes until its end (size -1: chunked). source is copied,
 * its ctx taken; HEAD reads nothing of it, and where the size is unknown ends the connection. */
void request_answer_stream(struct request *r, int status, const char *content_type, int64_t size,
                           const struct http_source *source);

/* The same of an unknown size, from the body of a handler: the answer begins now, the handler goes on getting the body
 * and its end, and the connection closes behind both. If the source ends before the body, the rest of that is dropped.
 * A client that does not read is cut off as any other, so it has to read while it sends. */
void request_answer_duplex(struct request *r, int status, const char *content_type, const struct http_source *source);

/* The source of this answer was idle and has something to say, or an end. */
void request_go_on(struct request *r);

/* Answers with size bytes of a file from offset on, by sendfile; not for TLS. fd is taken. */
void request_answer_file(struct request *r, int status, const char *content_type, int fd, int64_t offset, int64_t size);

/* Answers with the headers added so far and no body: 204. */
void request_answer_empty(struct request *r, int status);

/* Answers 304 Not Modified: the headers added so far, no body. size: of the body that 200 would have; -1: unknown. */
void request_answer_unmodified(struct request *r, int64_t size);

/* Appends the JSON members status, code, detail and, if the error has one, subject. */
void http_put_refusal(struct buf *out, enum err err, const char *detail);

/* Answers with application/problem+json (RFC 9457): the row of err.def and the detail. */
void request_fail(struct request *r, enum err err, const char *detail);
void request_fail_why(struct request *r, const struct fault *why);

/* The same with one more member, for programs. */
void request_fail_with(struct request *r, const struct fault *why, const char *name, const char *value);

/* Writes a refusal into the audit trail. request_fail does so itself for 401, 403 and 429. */
void request_log_refused(const struct request *r, enum err err);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* http_impl.h - what http.c (the daemon in the loop, the life of a request),
 * incoming.c (its body) and request.c (asking and answering) share; for these alone. */
#ifndef MILLRACE_HTTP_IMPL_H
#define MILLRACE_HTTP_IMPL_H

#include <microhttpd.h>
#include <sys/queue.h>

#include "api/http/http.h"
#include "api/http/proxies.h"
#include "api/http/tls.h"

#define HEADERS_MAX 16
#define ROUTES_MAX 96
#define STATUS_SLOTS 12
#define PROGRESS_BYTES (16 << 10)
#define GIVEN_UP_MS 200 /* a client that closes sooner after its request has not waited for the answer */

struct series;

struct route_counts {
    struct series *seconds;
    struct {
        int            status;
        struct series *count;
    } by_status[STATUS_SLOTS];
};

struct http {
    struct MHD_Daemon  *daemon;
    struct http_config  config;
    uv_poll_t           poll;
    uv_check_t          check;
    uv_idle_t           busy;   /* active while there is more to do: the loop then does not sleep */
    uv_poll_t           voices; /* of clients that were silent in their handshakes; silent_fd has their sockets */
    int                 silent_fd;
    uv_timer_t          tick;                  /* idle connections are found by running now and then */
    bool                is_dirty;
    bool                is_quiet; /* quiesced: each answer closes its connection */
    bool                is_refusing;
    int                 open_handles;
    int                 streams; /* answers under way that are streamed or sent from a file */
    int                 following; /* of those, the ones with is_following */
    int                 backlogs; /* requests with has_backlog */
    size_t              body_memory; /* bytes: the sum of the requests' memory */
    int                 epoll_fd;
    struct connection  *connections;
    int                 connection_count, connection_peak; /* the peak since the last trim of the heap */
    struct evictor     *evictor;
    struct waiting     *waiting;
    struct pem_files   *certificate;            /* NULL: plain HTTP */
    struct proxies     *proxies;                /* owned */
    bool                has_warned_of_prefix;
    struct route_counts counts[ROUTES_MAX + 1]; /* the last: no route */
};

/* One client's connection: how long it has been delivering the present request. */
struct connection {
    struct connection     *next, *before;
    struct http           *http;
    struct MHD_Connection *connection;
    struct request        *request; /* the present one, NULL in a head */
    struct buf             query;   /* owned: of the present request, from its first line on (target.h) */
    struct evictor_entry  *entry;
    int                    fd;
    uid_t                  uid;       /* of the client, if the config has_uids; else NO_UID */
    struct https          *https;     /* NULL: plain HTTP */
    bool                   is_silent; /* in its handshake: suspended until something comes */
    int64_t                since_ms; /* mono; when it was opened, or its last request ended, or the present head came */
    int64_t                bytes;    /* of the body since then */
    int64_t                tick_bytes; /* of these, what had come at the last tick */
    enum { IN_HEAD, IN_BODY, IN_ANSWER } part;
};

struct request {
    struct http           *http;
    struct MHD_Connection *connection;
    struct connection     *link;
    const struct route    *route;
    struct http_client     client;
    bool                   is_head;
    bool                   is_misframed; /* nobody knows where it ends: its connection closes behind the refusal */
    char                  *segment;      /* owned */
    const char            *replaced_name;  /* the query parameter of request_replace; NULL: none */
    char                  *replaced_value; /* owned */
    char                  *prefix;       /* owned; NULL: none */
    void                  *state;
    bool                   is_deferred; /* waits before its start: for the key's rate, or for space for its body */
    bool                   has_started; /* start was called, gone is owed */
    bool                   has_ended;   /* end was called */
    bool                   is_answered; /* response is set */
    struct unpacker       *unpacker;    /* owned: of a compressed body; NULL for others */
    bool                   has_backlog; /* received bytes are still to be decompressed; suspended meanwhile */
    struct space          *space;       /* from the hook reserve; may be NULL */
    bool                   has_resolved, has_reserved; /* those hooks were called */
    bool                   is_paused;
    bool                   is_held;
    int64_t                held_ms; /* mono; since when */
    bool                   is_suspended;
    bool                   has_own_timeout;  /* see resume.c */
    bool                   is_stream;        /* counts in streams */
    bool                   is_queued;        /* response was handed to libmicrohttpd */
    bool                   is_early;         /* it was sent past libmicrohttpd, which may only drop the body yet */
    struct duplex         *duplex;           /* NULL unless the response is sent while the body arrives */
    int                    status;
    struct MHD_Response   *response;
    const char            *content_type, *text; /* of a response that is in memory: what it has, borrowed; or NULL */
    size_t                 text_len;
    uint64_t               dropped_bytes;
    size_t                 memory;         /* bytes, from request_set_memory */
    enum err               memory_refusal; /* likewise */
    int64_t                progress_ms;    /* mono: when the body began, was let go on, or passed PROGRESS_BYTES again */
    int64_t                moved_ms;       /* mono: when any byte of the body last came, or one of a streamed answer left */
    void (*answer_now)(void *ctx);         /* of a long poll; not NULL while it is in the list of polls */
    void                  *poll_ctx;
    TAILQ_ENTRY(request)   poll_link;
    bool                   is_following;   /* its stream may be idle for any time */
    int64_t                watched_ms;     /* mono: since when waiting.c watches its socket; 0: it does not */
    bool                   is_half_closed; /* the client's FIN came with the request */
    bool                   is_last;        /* waiting.c has ended it: its connection closes, a following stream breaks off */
    int64_t                start_us;
    int                    header_count;
    struct {
        const char *name;
        char       *value;
    } headers[HEADERS_MAX];
};

/* Sends the answer, which is in memory, while the body is still coming: libmicrohttpd would first wait for its end.
 * The connection has to be closed behind the body. */
void request_send_early(struct request *r);

/* Appends the head of an answer that goes past libmicrohttpd, but for how it ends. */
void request_put_head(const struct request *r, const char *content_type, struct buf *out);

/* Sets r->prefix from X-Forwarded-Prefix. The first header that has to be ignored is logged. */
void request_read_prefix(struct request *r);

/* Ends a hold and a backlog, which no handler ends once the answer is complete, and resumes the request. */
void request_unblock(struct request *r);

/* Counts the answer in the metrics. */
void request_count(const struct request *r);

/* Whether there may be one more answer that is streamed; else it is refused. */
bool request_stream_begin(struct request *r);

/* Calls the handler's gone if that is owed, and takes its memory out of the budget. */
void request_end_handler(struct request *r);

/* budget.c */
void budget_enforce(struct request *growing); /* after its memory has grown; may refuse this request, or others */
void budget_on_connection(struct http *h);    /* after connection_count has grown; may refuse requests */
void budget_on_tick(struct http *h);          /* about once a second; likewise */
void budget_release(struct request *r);

/* waiting.c. A later turn of the loop frees what waiting_close gets. */
struct waiting *waiting_open(struct http *h, uv_loop_t *loop);
void            waiting_close(struct waiting *w);
void            waiting_on_connection(struct waiting *w); /* after connection_count has grown */
bool            waiting_take_close(struct waiting *w);    /* whether this answer must free its connection */
void            waiting_expire(struct request *r);        /* for each request, about once a second */
void            waiting_remove(struct request *r);        /* accepts a request that does not wait */

/* duplex.c; the first two need r->duplex. */
void duplex_pump(struct request *r);
void duplex_abort(struct request *r);
void duplex_free(struct request *r);
bool duplex_is_stuck(const struct request *r); /* the client has read nothing for the idle time */

/* Whether the handler gets no more of the body. */
static inline bool request_is_done(const struct request *r) { return r->is_answered && !r->duplex; }

/* Whether the body waits for the gateway, and not for the client. */
static inline bool request_is_our_turn(const struct request *r) { return r->is_held || r->is_paused || r->has_backlog; }

/* Content-Length as it came, -1: chunked; 0: no body. */
int64_t request_wire_length(const struct request *r);

/* Past libmicrohttpd: as send, without waiting, encrypted with TLS; and the end of what we say. */
ssize_t connection_send(struct connection *c, const void *bytes, size_t len);
void    connection_end(struct connection *c);

/* Until request_wake nothing more is received for it; small chunks that have been may still be handed out. */
void request_suspend(struct request *r);

/* Resumes a suspended request. */
void request_wake(struct request *r);

/* resume.c: before a request is suspended on its way to a response; and at any time after that. */
void resume_prepare(struct request *r);
void resume_finish(struct request *r);

/* incoming.c: finds out whether the body is compressed; ERR_MEDIA: in a way that is not taken. */
enum err incoming_begin(struct request *r, struct fault *why) MUST_CHECK;

/* A piece of the body; false: no more of it is read, and the connection is to be cut. */
bool incoming_receive(struct request *r, const char *bytes, size_t len);

/* So much is announced that it is not read only to be dropped. */
bool incoming_is_too_long_to_drop(const struct request *r);

/* Its client has sent nothing of the rest of its body for some seconds. */
bool incoming_is_silent(const struct request *r, int64_t now_ms);

/* One round for each request with a backlog. */
void incoming_drain_backlogs(struct http *h);
void incoming_set_backlog(struct request *r, bool has_backlog);

/* All of it has come and is unpacked. ERR_BODY: it is cut short. */
enum err incoming_end(const struct request *r, struct fault *why) MUST_CHECK;
void     incoming_free(struct request *r);

/* There is something for MHD_run: the loop must not sleep before its next check phase. */
void http_mark_dirty(struct http *h);

#endif

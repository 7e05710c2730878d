/* SPDX-License-Identifier: Apache-2.0 */
/* exchange.h - one blocking HTTP exchange, without redirects. Call curl_load first.
 *
 * A thread keeps its connections until it ends. If a kept one breaks before the answer, the request is sent again.
 */
#ifndef MILLRACE_NET_EXCHANGE_H
#define MILLRACE_NET_EXCHANGE_H

#include <stdatomic.h>
#include <stdint.h>

#include "common/buf.h"
#include "common/net/tls.h"

/* A query parameter or a header. Lists of them end with a NULL name; a NULL list is empty. */
struct http_pair {
    const char *name;
    const char *value; /* not encoded; NULL: the pair is left out */
};

struct http_body {
    int64_t size;
    /* Fills out with the len bytes at offset, in any order and more than once. */
    enum err (*read)(void *ctx, int64_t offset, void *out, size_t len, struct fault *why);
    void *ctx;
};

/* Start with a zeroed one. An exchange replaces its contents. */
struct http_answer {
    long       status;       /* 0: none came */
    int64_t    length;       /* Content-Length, or -1 */
    struct buf headers;      /* for http_header */
    struct buf body;         /* followed by a NUL; empty if `receive` took it */
    int64_t    moved_ms;     /* monotonic: when the last byte was sent or received */
    int64_t    begun_ms;     /* on the wall clock: when the status arrived */
    unsigned   code;         /* a CURLcode; 0: the answer is complete */
    char       failure[320]; /* with a code: what happened. It names neither the path nor the query */
    bool       is_lasting;   /* with a code: a repeat would fail in the same way */
};

/* Takes the next bytes of a 2xx answer, whose status and headers are set. offset: in the body, so it is 0 again when a
 * request is repeated. Not called for an empty body. */
typedef enum err http_receive_fn(void *ctx, const struct http_answer *a, int64_t offset, const char *bytes, size_t len,
                                 struct fault *why);

/* A time limit of 0 is no limit. */
struct http_request {
    const char             *method, *url;
    const struct http_pair *headers;
    const struct http_body *body;         /* NULL: none, or an empty one for PUT and POST */
    http_receive_fn        *receive;      /* NULL: into the answer's body */
    void                   *ctx;          /* for receive */
    size_t                  answer_max;   /* bytes in the answer's body; 0: 8 MiB */
    const atomic_bool      *is_cancelled; /* may be NULL */
    struct tls_files        tls;
    long                    connect_ms; /* on a kept connection, also limits the wait for a TCP ack */
    long                    total_ms;
    int64_t                 silence_ms;  /* the exchange fails when no byte moves for this long */
    long                    slow_s;      /* or fewer than 100 a second */
    bool                    is_direct;   /* the server is the fleet's or the host's own: no proxy, no caches */
    bool                    is_large;    /* use large buffers */
    bool                    is_one_shot; /* on a new connection, which is not kept */
};

/* Returns only the errors of body->read and receive. Any other outcome is in *a. */
enum err http_exchange(const struct http_request *h, struct http_answer *a, struct fault *why) MUST_CHECK;

struct http_body http_body_of(const char *bytes, size_t len); /* borrows bytes */

/* The value of a header (borrowed from a), or NULL. */
const char *http_header(const struct http_answer *a, const char *name);

void http_answer_free(struct http_answer *a);

#endif

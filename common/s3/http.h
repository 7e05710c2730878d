/* SPDX-License-Identifier: Apache-2.0 */
/* http.h - one blocking HTTP exchange, without repeats or redirects. Each thread keeps its own connections. */
#ifndef MILLRACE_S3_HTTP_H
#define MILLRACE_S3_HTTP_H

#include "common/s3/sigv4.h"
#include "common/s3/transfer.h"

/* Start with a zeroed one. An exchange replaces its contents. */
struct s3_answer {
    long       status;       /* 0: no complete answer came */
    struct buf headers;      /* for s3_answer_header */
    struct buf body;         /* followed by a NUL; empty if `receive` took it */
    int64_t    moved_ms;     /* monotonic: when the last byte was sent or received */
    int64_t    begun_ms;     /* on the wall clock: when the status arrived */
    char       failure[320]; /* with status 0: what happened */
    bool       is_lasting;   /* with status 0: a repeat would fail in the same way */
};

/* Takes the next bytes of a 2xx answer, whose status and headers are set. offset: in the body, so it is 0 again when a
 * request is repeated. Not called for an empty body. */
typedef enum err s3_receive_fn(void *ctx, const struct s3_answer *a, int64_t offset, const char *bytes, size_t len,
                               struct fault *why);

struct s3_http {
    const char             *method, *url;
    const struct s3_pair   *headers;
    const struct s3_source *body;    /* NULL: none, or an empty one for PUT and POST */
    s3_receive_fn          *receive; /* NULL: into the answer's body, up to some megabytes */
    void                   *ctx;     /* for receive */
    const atomic_bool      *is_cancelled;
    int64_t                 silence_ms; /* the exchange fails when no byte moves for this long */
    bool                    is_direct;  /* ignore the proxy variables */
    bool                    is_large;   /* use large buffers */
};

/* Returns only the errors of body->read and receive. Any other outcome is in *a. */
enum err s3_http_exchange(const struct s3_http *h, struct s3_answer *a, struct fault *why) MUST_CHECK;

/* The value of a header (borrowed from a), or NULL. */
const char *s3_answer_header(const struct s3_answer *a, const char *name);

/* How far the server's clock is ahead of ours. Returns false if the answer has no Date. */
bool s3_answer_skew(const struct s3_answer *a, int64_t *skew_ms);

/* Reads the ETag, the version and the whole object's size from an answer to HEAD or GET. Returns false if the ETag is
 * missing. out->size is -1 if the answer has none. */
bool s3_answer_version(const struct s3_answer *a, struct object_version *out);

void s3_answer_free(struct s3_answer *a);

/* Accepts NULL, which is never set. */
static inline bool s3_is_set(const atomic_bool *flag) { return flag && atomic_load(flag); }

#endif

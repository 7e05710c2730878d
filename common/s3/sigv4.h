/* SPDX-License-Identifier: Apache-2.0 */
/* sigv4.h - AWS Signature Version 4 for S3, with the signature in the URL's query.
 *
 * No clock and no I/O. Source: "Authenticating Requests: Using Query Parameters" in the Amazon S3 API Reference.
 */
#ifndef MILLRACE_S3_SIGV4_H
#define MILLRACE_S3_SIGV4_H

#include <stdbool.h>

#include "common/net/exchange.h"

#define SIGV4_HEX_BYTES 65

struct sigv4_key {
    const char *id, *secret;
    const char *token; /* "" unless the key is temporary */
};

struct sigv4_request {
    const char             *method, *scheme;
    const char             *host; /* as in the Host header */
    const char             *path; /* not encoded; begins with a slash */
    const struct http_pair *query;
    const struct http_pair *headers; /* names in lower case; the request must send them all */
    const char             *region;
    int64_t                 wall_ms, valid_s;
};

/* Appends text, percent-encoded but for letters, digits and "-._~". */
void sigv4_encode(struct buf *out, const char *text, bool keeps_slashes);

/* Signs a canonical request. time: as in 20130524T000000Z. */
void sigv4_signature(const char *canonical, const char *time, const char *region, const char *secret,
                     char out[SIGV4_HEX_BYTES]);

/* Appends the signed URL and a NUL that len does not count. The body is not signed. With a key whose id is empty,
 * the URL is that of an anonymous request. */
void sigv4_url(const struct sigv4_request *r, const struct sigv4_key *key, struct buf *url);

#endif

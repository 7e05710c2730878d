/* SPDX-License-Identifier: Apache-2.0 */
/* http.c - see the header. */
#include "common/s3/http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/net/curl.h"
#include "common/s3/xml.h"

enum err s3_load(struct fault *why) { return curl_load("a bucket", why); }

enum err s3_exchange(const struct http_request *h, struct http_answer *a, struct fault *why)
{
    struct http_request request = *h;
    enum err            e;
    size_t              len;

    request.tls.authorities = getenv("AWS_CA_BUNDLE");
    e = http_exchange(&request, a, why);
    len = strlen(a->failure);
    if (a->code)
        a->status = 0;
    if (a->code == CURLE_OPERATION_TIMEDOUT)
        snprintf(a->failure, sizeof a->failure, "the server does not answer");
    if (a->code == CURLE_WRITE_ERROR)
        snprintf(a->failure, sizeof a->failure, "the answer is too long");
    if (a->code == CURLE_PEER_FAILED_VERIFICATION || a->code == CURLE_SSL_CACERT_BADFILE)
        snprintf(a->failure + len, sizeof a->failure - len, "; AWS_CA_BUNDLE names the file of a private CA");
    return e;
}

bool s3_answer_skew(const struct http_answer *a, int64_t *skew_ms)
{
    const char *date = http_header(a, "date");
    time_t      seconds = date ? curl.getdate(date, NULL) : -1;

    if (seconds <= 0 || seconds > WALL_MAX_MS / 1000)
        return false;
    *skew_ms = (int64_t)seconds * 1000 - a->begun_ms;
    return true;
}

/* The header may be a list, and have values that are no compression, such as aws-chunked or utf-8. */
static const char *compression_of(const struct http_answer *a)
{
    static const char *const names[] = {"gzip", "zstd", "deflate", "br"};
    const char              *header = http_header(a, "content-encoding");

    for (size_t i = 0; header && i < sizeof names / sizeof *names; i++)
        if (strcasestr(header, names[i]))
            return names[i];
    return "";
}

bool s3_answer_version(const struct http_answer *a, struct object_version *out)
{
    const char *id = http_header(a, "x-amz-version-id"), *range = http_header(a, "content-range");
    const char *slash = range ? strchr(range, '/') : NULL;

    if (a->status == 206)
        out->size = slash ? s3_read_size(slash + 1) : -1;
    else
        out->size = s3_read_size(http_header(a, "content-length"));
    /* "null" is the version of an object that was written while versioning was off: the next write replaces it. */
    snprintf(out->id, sizeof out->id, "%s", id && strcmp(id, "null") != 0 && strlen(id) < sizeof out->id ? id : "");
    snprintf(out->encoding, sizeof out->encoding, "%s", compression_of(a));
    return s3_read_etag(http_header(a, "etag"), out->etag);
}

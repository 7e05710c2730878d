/* SPDX-License-Identifier: Apache-2.0 */
/* bucket.h - the signed requests to one bucket. Each operation of s3.h is one s3_request. */
#ifndef MILLRACE_S3_BUCKET_H
#define MILLRACE_S3_BUCKET_H

#include "common/s3/retry.h"

struct s3_request {
    const char             *method;
    const char             *key; /* "": the bucket itself */
    const struct http_pair *query;
    const struct http_pair *headers; /* names in lower case; all are signed */
    const struct http_body *body;    /* optional */
    http_receive_fn        *receive; /* optional: takes a successful answer's body */
    /* Optional: reads a successful answer. If it returns false, the answer is incomplete and the request is repeated.
     */
    bool (*read)(void *ctx, const struct http_answer *a);
    void *ctx;       /* for receive and read */
    bool  is_single; /* a failure that may pass is not repeated */
    char *code;      /* optional, S3_CODE_BYTES: gets the <Code> of the last answer's <Error> */
};

/* Signs and sends the request, and repeats it as s3.h describes. An <Error> in a 200 answer is a failure, and 412 is
 * ERR_OBJECT_CHANGED. status (optional): that of the last answer, or 0. */
enum err s3_request(struct s3_bucket *b, const struct s3_call *call, const struct s3_request *r, long *status,
                    struct fault *why) MUST_CHECK;

/* Appends the request's signed URL and a NUL. */
enum err s3_sign(struct s3_bucket *b, const struct s3_call *call, const struct s3_request *r, struct buf *url,
                 struct fault *why) MUST_CHECK;

/* ERR_BUCKET_DENIED if the key or prefix has a segment ".." and the endpoint might resolve it. The first such key costs
 * a request. s3_request and s3_sign check their key. */
enum err s3_check_key(struct s3_bucket *b, const struct s3_call *call, const char *key, struct fault *why) MUST_CHECK;

#define S3_OBJECT_HEADERS 4 /* with the end of the list */

/* The headers of a request that creates an object; the values are borrowed. content_type may be NULL or "". */
void s3_object_headers(const struct s3_bucket *b, const char *content_type, struct http_pair out[S3_OBJECT_HEADERS]);

/* What a signature assumes about the server. */
struct s3_server {
    char    region[S3_REGION_BYTES];
    int64_t skew_ms; /* how far its clock is ahead */
};

/* Adopts an answer's clock and, on AWS, its region; a redirect's Location is never used. Returns true if the request
 * failed for what it assumed, and should be signed anew. s3_request calls it for each answer. */
bool s3_bucket_learn(struct s3_bucket *b, const struct http_answer *a, const struct s3_server *assumed);

/* The domain of AWS's services in a region: it depends on the partition. */
const char *s3_aws_domain(const char *region);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* buckets.h - the buckets of MILLRACE_BUCKETS_FILE, and calls to them from the event loop. */
#ifndef MILLRACE_BUCKETS_H
#define MILLRACE_BUCKETS_H

#include "api/objects/rules.h"
#include "common/s3/s3.h"
#include "common/s3/threads.h"

struct gateway;

enum err buckets_open(struct gateway *gw, struct fault *why) MUST_CHECK;
void     buckets_stop(struct gateway *gw); /* calls in flight, and later ones, end with ERR_BUCKET_DOWN */
void     buckets_close(struct gateway *gw);

/* An object or a prefix that its sender may reach. */
struct located {
    struct s3_bucket  *bucket;  /* both live until buckets_close */
    struct s3_threads *threads; /* of its server */
    char               key[OBJECT_KEY_MAX + 1];
};

/* address: of an object or a prefix. sender: as for rules_find. ERR_PARAM, ERR_BUCKET_UNLISTED. */
enum err buckets_find(struct gateway *gw, const char *sender, const char *address, enum bucket_access access,
                      struct located *out, struct fault *why) MUST_CHECK;

/* Whether the file had an error at the last buckets_find, which may then have refused what is meant to be allowed. */
bool buckets_has_error(const struct gateway *gw);

#define BUCKET_PATIENCE_MS 10000 /* while a client waits */

/* The first member of the caller's own struct. */
struct bucket_task {
    struct s3_task task;
    enum err (*work)(struct bucket_task *t, const struct s3_call *call); /* on a thread; sets `why` if it fails */
    void (*done)(struct bucket_task *t);                                 /* afterwards, on the loop */
    int64_t      patience_ms;                                            /* the wait for a thread counts */
    int64_t      started_ms;
    struct fault why; /* in done: why.err is the outcome */
};

/* Each server has threads of its own, so one that hangs delays no other. The caller sets work, done and patience_ms. */
void buckets_run(const struct located *at, struct bucket_task *t);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - POST requests to receivers of callbacks, by libcurl on the gateway's loop. */
#ifndef MILLRACE_CLIENT_H
#define MILLRACE_CLIENT_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "common/buf.h"

/* To one host at a time. More wait in libcurl, where their time for an answer runs already. */
#define POSTS_HOST_MAX 4

struct posts;

/* Needs libcurl loaded. receivers: MILLRACE_CALLBACK_HOSTS, borrowed. */
struct posts *posts_new(uv_loop_t *loop, const char *receivers);

/* Posts under way end, and say so. To be called while the loop can run on; accepts NULL. */
void posts_stop(struct posts *p);

/* status: of the answer; 0: there was none, and why says why not. retry_after_s: what its Retry-After asks for, in
 * either form; 0 or less: nothing. */
typedef void posted_fn(void *ctx, int status, int64_t retry_after_s, const char *why);

/* body moves; headers, NULL at the end, are copied. fn is called later, once. */
void post_send(struct posts *p, const char *url, const char *const headers[], struct buf *body, posted_fn *fn,
               void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* client.h - the HTTP client for callbacks: libcurl on the gateway's loop. */
#ifndef MILLRACE_CLIENT_H
#define MILLRACE_CLIENT_H

#include <uv.h>

#include "common/buf.h"

/* Connections to one host. Further requests wait inside libcurl, where their timeout is already running. */
#define CLIENT_HOST_MAX 4

struct client;

/* Needs libcurl loaded. allowlist: MILLRACE_CALLBACK_HOSTS, borrowed. */
struct client *client_new(uv_loop_t *loop, const char *allowlist);

/* Ends the requests in flight with status 0. A later turn of the loop frees the client. */
void client_stop(struct client *c);

/* status 0: there was no response, and why has the reason. retry_after_s: from Retry-After; 0 or less: absent. */
typedef void client_fn(void *ctx, int status, int64_t retry_after_s, const char *why);

/* body is taken; headers end with NULL and are copied. fn is called once, later. */
void client_post(struct client *c, const char *url, const char *const headers[], struct buf *body, client_fn *fn,
                 void *ctx);

#endif

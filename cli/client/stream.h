/* SPDX-License-Identifier: Apache-2.0 */
/* stream.h - reads the server-sent events of GET /events.
 *
 * Call stream_init, then http_start and http_run with stream.call. A broken connection is retried and resumes after the
 * last event. So does a transfer that is started again after its gateway has shut down. */
#ifndef MILLRACE_CLI_STREAM_H
#define MILLRACE_CLI_STREAM_H

#include <jansson.h>

#include "cli/client/http.h"

/* Called from http_run; must not start or end a transfer. data is borrowed. */
typedef void stream_fn(void *ctx, const char *type, json_t *data);

struct stream {
    struct transfer call;        /* the caller frees it */
    char            last_id[48]; /* "" until the gateway has sent the first id */
    stream_fn      *on_event;
    void           *ctx;
};

/* path includes the query string. s must not move afterwards. */
void stream_init(struct stream *s, const char *path, stream_fn *on_event, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* stream.h - reads the server-sent events of GET /events.
 *
 * stream_init, then http_start and http_run of its call. A connection that breaks is made again as for any call, and
 * continues after the last event. So does a call that has ended (its gateway stopped) and is started again.
 */
#ifndef MILLRACE_CLI_STREAM_H
#define MILLRACE_CLI_STREAM_H

#include <jansson.h>

#include "cli/client/http.h"

/* Called from http_run; must not start or end a call. data is borrowed. */
typedef void stream_fn(void *ctx, const char *type, json_t *data);

struct stream {
    struct transfer call;        /* the caller frees it */
    char            last_id[48]; /* "" until the gateway has said where the stream begins */
    stream_fn      *on_event;
    void           *ctx;
};

/* path: with its query. s must stay where it is. */
void stream_init(struct stream *s, const char *path, stream_fn *on_event, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* stream.c - parses server-sent events. */
#include "cli/client/stream.h"

#include <string.h>

/* Parses the lines of one event, in place. */
static void parse_event(struct stream *s, char *lines)
{
    const char *type = "", *text = "", *line;
    json_t     *data;

    while ((line = strsep(&lines, "\n"))) {
        if (!strncmp(line, "id: ", 4))
            snprintf(s->last_id, sizeof s->last_id, "%.*s", (int)strspn(line + 4, "0123456789-"), line + 4);
        else if (!strncmp(line, "event: ", 7))
            type = line + 7;
        else if (!strncmp(line, "data: ", 6))
            text = line + 6;
    }
    data = json_loads(text, 0, NULL);
    if (json_is_object(data))
        s->on_event(s->ctx, type, data);
    json_decref(data);
}

/* A partial event stays in t->answer, which a reconnect clears. */
static void on_arrived(struct transfer *t)
{
    char *rest = t->answer.data, *end;

    t->reason[0] = '\0'; /* clears the error of an earlier attempt */
    while ((end = memmem(rest, t->answer.len, "\n\n", 2))) {
        *end = '\0';
        parse_event(t->ctx, rest);
        t->answer.len -= (size_t)(end + 2 - rest);
        rest = end + 2;
    }
    memmove(t->answer.data, rest, t->answer.len);
}

void stream_init(struct stream *s, const char *path, stream_fn *on_event, void *ctx)
{
    *s = (struct stream){.on_event = on_event, .ctx = ctx};
    transfer_init(&s->call, "GET", "%s", path);
    s->call.accept = "text/event-stream";
    s->call.last_event = s->last_id;
    s->call.arrived = on_arrived;
    s->call.ctx = s;
}

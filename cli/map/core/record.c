/* SPDX-License-Identifier: Apache-2.0 */
/* record.c - see the header. */
#include "cli/map/core/record.h"

#include <stdio.h>
#include <string.h>

#include "cli/replace.h"
#include "common/clock.h"
#include "common/member.h"

static const struct {
    const char       *name;
    enum record_state state;
} states[] = {
    {"pending", RECORD_LIVE},        {"in-progress", RECORD_LIVE}, {"retrying", RECORD_LIVE},
    {"completed", RECORD_COMPLETED}, {"failed", RECORD_FAILED},    {"cancelled", RECORD_CANCELLED},
    {"expired", RECORD_GONE},
};

static void copy_text(const json_t *doc, const char *name, char *out, size_t room)
{
    snprintf(out, room, "%s", text_of(doc, name));
}

int64_t record_time_ms(const char *text)
{
    int64_t wall = text ? wall_parse(text) : 0;

    return wall < 0 ? 0 : wall;
}

void record_read(const json_t *doc, struct record *out)
{
    const json_t *error = json_object_get(doc, "error"), *written = json_object_get(doc, "written");
    char          state[16];

    *out = (struct record){.state = RECORD_NONE};
    out->closed = replace_closed_rights(json_string_value(json_object_get(doc, "private")));
    copy_text(doc, "id", out->id, sizeof out->id);
    copy_text(doc, "state", state, sizeof state);
    for (size_t i = 0; *out->id && i < sizeof states / sizeof *states; i++)
        if (!strcmp(states[i].name, state))
            out->state = states[i].state;
    copy_text(doc, "worker", out->worker, sizeof out->worker);
    copy_text(error, "code", out->code, sizeof out->code);
    copy_text(error, "detail", out->detail, sizeof out->detail);
    copy_text(error, "cause", out->cause, sizeof out->cause);
    copy_text(doc, "replaced_by", out->replaced_by, sizeof out->replaced_by);
    copy_text(json_object_get(doc, "result"), "content_type", out->written_type, sizeof out->written_type);
    out->written_bytes = (uint64_t)count_of(written, "size");
    out->started_ms = record_time_ms(json_string_value(json_object_get(doc, "started")));
    out->run_us = (int64_t)(json_number_value(json_object_get(doc, "run_seconds")) * 1e6);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* group_json.c - writes the schema Group of api/openapi/schemas.c. */
#include "api/reply/group_json.h"

#include <sys/param.h>

#include "api/gateway.h"
#include "api/reply/record_json.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/store/store.h"

static const char *const state_names[] = {[GROUP_OPEN] = "open", [GROUP_CLOSED] = "closed", [GROUP_ENDED] = "ended"};

const char *group_state_name(const struct store_group *group) { return state_names[group->state]; }

/* Appends the fields that summarise the group's jobs. */
static void put_summary(const struct store_group *group, struct buf *out)
{
    if (group->on_fail > 1)
        buf_printf(out, ",\"on_fail\":\"%lld\"", (long long)group->on_fail);
    else
        buf_printf(out, ",\"on_fail\":\"%s\"", group->on_fail ? "stop" : "continue");
    buf_text(out, group->is_stopped ? ",\"stopped\":true" : "");
    buf_text(out, group->is_incomplete ? ",\"incomplete\":true" : "");
    json_put_time(out, "started", group->began_ms);
    json_put_time(out, "finished", group->state == GROUP_ENDED ? group->finished_ms : 0);
    buf_printf(out, ",\"raised\":%lld", (long long)group->raised);
    if (*group->peaks)
        buf_printf(out, ",\"peak_memory\":%s", group->peaks);
    if (group->grown)
        buf_printf(out, ",\"grown\":%lld", (long long)group->grown);
    buf_printf(out, ",\"cpu_seconds\":%.3f,\"errors\":%s", (double)group->cpu_ms / 1000, group->errors);
}

/* Appends what the client has said about the group. */
static void put_settings(const struct store_group *group, struct buf *out)
{
    const char *const texts[][2] = {
        {"sender", group->sender}, {"description", group->description}, {"callback", group->callback}};

    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (*texts[i][1]) {
            buf_printf(out, ",\"%s\":", texts[i][0]);
            buf_json(out, texts[i][1]);
        }
    if (group->size)
        buf_printf(out, ",\"size\":%lld", (long long)group->size);
    if (group->retain_ms)
        buf_printf(out, ",\"retain_seconds\":%lld", (long long)group->retain_ms / 1000);
}

static void put_retention(const struct gateway *gw, const struct store_group *group, struct buf *out)
{
    buf_printf(out, ",\"kept_seconds\":%lld", (long long)MAX(gw->settings.retention_s, group->retain_ms / 1000));
    if (group->unfetched_ms)
        buf_printf(out, ",\"unfetched_seconds\":%lld", (long long)group->unfetched_ms / 1000);
    if (group->evicted)
        buf_printf(out, ",\"evicted\":%lld", (long long)group->evicted);
}

void group_to_json(const struct gateway *gw, const char *prefix, const char *id, const struct store_group *group,
                   struct buf *out)
{
    char created[WALL_TEXT_BYTES];

    wall_format(group->created_ms, created);
    buf_printf(out, "{\"id\":\"%s\",\"name\":", id);
    buf_json(out, group->name);
    buf_printf(out, ",\"state\":\"%s\",\"created\":\"%s\",\"jobs\":{\"accepted\":%lld", state_names[group->state],
               created, (long long)group->accepted);
    for (int state = JOB_PENDING; state < JOB_STATE_COUNT; state++)
        buf_printf(out, ",\"%s\":%lld", job_state_name((enum job_state)state), (long long)group->jobs[state]);
    buf_printf(out, "},\"ends\":%lld", (long long)group->ends);
    put_settings(group, out);
    put_retention(gw, group, out);
    if (*group->called)
        buf_printf(out, ",\"called\":%s", group->called);
    put_summary(group, out);
    buf_printf(out, ",\"links\":{\"self\":\"%s/groups/%s\",\"ends\":\"%s/groups/%s/ends\"}}\n", prefix, id, prefix, id);
}

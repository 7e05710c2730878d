/* SPDX-License-Identifier: Apache-2.0 */
/* record_json.c - a record as clients see it: RFC 3339 times, what is absent is left out. */
#include "api/reply/record_json.h"

#include <string.h>

#include "api/gateway.h"
#include "api/reply/job_error.h"
#include "common/clock.h"

void json_put_time(struct buf *out, const char *name, int64_t wall)
{
    char text[WALL_TEXT_BYTES];

    if (!wall)
        return;
    wall_format(wall, text);
    buf_printf(out, ",\"%s\":\"%s\"", name, text);
}

const char *record_pool(const struct gateway *gw, const struct record *r)
{
    if (!pool_is_default(r->placed))
        return r->placed;
    return gw->pools.count && strcmp(r->kind, POOL_KIND) == 0 ? POOL_DEFAULT : "";
}

static void put_text(struct buf *out, const char *name, const char *value)
{
    if (!value || !*value)
        return;
    buf_printf(out, ",\"%s\":", name);
    buf_json(out, value);
}

/* Time spent waiting before the last claim, and running since; it goes on
 * counting while the state lasts. */
static void put_durations(struct buf *out, const struct record *r, int64_t now)
{
    bool    is_over = job_state_is_terminal(r->state);
    int64_t wait_end = r->started_ms ? r->started_ms : is_over ? r->finished_ms : now;
    int64_t run_end = is_over ? r->finished_ms : now;

    if (r->queued_ms && wait_end >= r->queued_ms)
        buf_printf(out, ",\"wait_seconds\":%.3f", (double)(wait_end - r->queued_ms) / 1000);
    if (r->started_ms && (is_over || r->state == JOB_IN_PROGRESS) && run_end >= r->started_ms)
        buf_printf(out, ",\"run_seconds\":%.3f", (double)(run_end - r->started_ms) / 1000);
}

/* A group's parent counts its members; a member names its parent; a job that a client put into a group names that. */
static void put_group(struct buf *out, const struct record *r)
{
    if (r->members_total)
        buf_printf(out, ",\"tiles\":{\"total\":%lld,\"done\":%lld}", (long long)r->members_total,
                   (long long)r->members_done);
    if (*r->parent)
        buf_printf(out, ",\"parent\":\"%s\",\"member\":%lld", r->parent, (long long)r->member);
    if (*r->group)
        buf_printf(out, ",\"group\":\"%s\"", r->group);
}

static void put_options(struct buf *out, const struct record *r)
{
    for (int i = 0; i < JOB_OPTION_COUNT; i++)
        if (r->options[i]) {
            buf_printf(out, ",\"%s\":", job_options[i].name);
            job_option_put(out, (enum job_option)i, r->options[i]);
        }
}

static void put_record(const struct gateway *gw, const char *prefix, const struct record *r, const char *output,
                       struct buf *out)
{
    buf_printf(out, "{\"id\":\"%s\",\"kind\":\"%s\",\"state\":\"%s\"", r->id, r->kind, job_state_name(r->state));
    buf_printf(out, ",\"attempt\":%lld,\"max_attempts\":%lld,\"losses\":%lld,\"errors\":%lld", (long long)r->attempt,
               (long long)r->max_attempts, (long long)r->losses, (long long)r->errors);
    buf_printf(out, ",\"max_losses\":%lld", (long long)gw->settings.losses_max);
    json_put_time(out, "created", r->created_ms);
    json_put_time(out, "queued", r->queued_ms);
    json_put_time(out, "started", r->started_ms);
    json_put_time(out, "resumed_from", r->started_ms ? r->resumed_ms : 0);
    json_put_time(out, "finished", r->finished_ms);
    json_put_time(out, "kept_until", r->kept_until_ms);
    json_put_time(out, "deadline", r->deadline_ms);
    if (r->state == JOB_RETRYING)
        json_put_time(out, "next_attempt_at", r->next_attempt_ms);
    put_durations(out, r, store_clock_now(&gw->clock));
    put_text(out, "worker", r->worker);
    buf_printf(out, ",\"progress\":%.4g", r->state == JOB_COMPLETED ? 1.0 : r->progress);
    if (r->error_code && *r->error_code)
        job_error_put(out, r->error_code, r->error_detail, strlen(r->error_detail), output);
    job_raised_put(out, r);
    job_handed_back_put(out, r);
    job_remarks_put(out, r);
    put_group(out, r);
    put_text(out, "replaced_by", r->replaced_by);
    put_text(out, "schedule", r->schedule);
    put_text(out, "schedule_name", r->schedule_name);
    put_options(out, r);
    if (!r->options[JOB_OPTION_pool])
        put_text(out, "pool", record_pool(gw, r));
    for (int i = 0; i < PARAMS_PIECES && r->params[i]; i++)
        buf_printf(out, "%s%s", i ? "" : ",\"params\":", r->params[i]);
    if (r->result_bytes >= 0) {
        buf_printf(out, ",\"result\":{\"size\":%lld,\"content_type\":", (long long)r->result_bytes);
        buf_json(out, r->content_type);
        json_put_time(out, "fetched", r->fetched_ms);
        json_put_time(out, "removed", r->removed_ms);
        buf_text(out, "}");
    }
    if (r->verified && *r->verified)
        buf_printf(out, ",\"verified\":%s", r->verified);
    if (r->written && *r->written)
        buf_printf(out, ",\"written\":%s", r->written);
    if (r->called && *r->called)
        buf_printf(out, ",\"called\":%s", r->called);
    buf_printf(out, ",\"links\":{\"self\":\"%s/jobs/%s\",\"result\":\"%s/jobs/%s/result\"}}\n", prefix, r->id, prefix,
               r->id);
}

void record_to_json(const struct gateway *gw, const char *prefix, const struct record *r, struct buf *out)
{
    put_record(gw, prefix, r, "", out);
}

void record_with_output_to_json(const struct request *request, const struct record *r, struct buf *out)
{
    put_record(request_gateway(request), request_prefix(request), r, r->error_output, out);
}

void records_to_json(const struct request *r, const struct record *records, size_t count, struct buf *out)
{
    buf_text(out, "[");
    for (size_t i = 0; i < count; i++) {
        buf_text(out, i ? "," : "");
        if (records[i].state == JOB_STATE_COUNT)
            buf_printf(out, "{\"id\":\"%s\",\"state\":\"expired\"}", records[i].id);
        else
            record_to_json(request_gateway(r), request_prefix(r), &records[i], out);
    }
    buf_text(out, "]");
}

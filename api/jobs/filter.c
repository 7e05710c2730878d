/* SPDX-License-Identifier: Apache-2.0 */
/* filter.c - a table of conditions, each with a function that checks its value and writes it as JSON. */
#include "api/jobs/filter.h"

#include <string.h>

#include "api/auth/access.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/job_error.h"
#include "common/clock.h"
#include "common/job/short_id.h"
#include "kinds/unknown.h"

static enum err put_state(const char *name, struct buf *out, struct fault *why)
{
    enum job_state state = job_state_from_name(name);

    buf_json(out, name);
    if (state != JOB_STATE_COUNT && state != JOB_UNCONFIRMED)
        return ERR_OK;
    return fault_set(why, ERR_PARAM,
                     "state is '%.40s'; use pending, in-progress, retrying, completed, failed or cancelled", name);
}

static enum err put_kind(const char *name, struct buf *out, struct fault *why)
{
    buf_json(out, name);
    return kind_find(name) < 0 ? refuse_unknown_kind(name, ERR_PARAM, why) : ERR_OK;
}

/* Need not be declared, since a removed pool may still have jobs. */
static enum err put_pool(const char *name, struct buf *out, struct fault *why)
{
    buf_json(out, name);
    if (!pool_name_is_valid(name))
        return fault_set(why, ERR_PARAM, "pool is '%.40s'; a name is " POOL_NAME_WANTED, name);
    return ERR_OK;
}

/* The name of a group has become its id by now (api/auth/group_name.h). */
static enum err put_group(const char *text, struct buf *out, struct fault *why)
{
    char id[JOB_ID_BYTES];

    if (!query_id(text, id))
        return fault_set(why, ERR_PARAM, "group is '%.60s', which is neither an id nor the name of a group of yours",
                         text);
    buf_json(out, id);
    return ERR_OK;
}

static enum err put_job(const char *text, struct buf *out, struct fault *why)
{
    char id[JOB_ID_BYTES];

    if (!query_id(text, id))
        return fault_set(why, ERR_PARAM, "job is '%.60s'; an id is a UUID", text);
    buf_json(out, id);
    return ERR_OK;
}

static enum err put_short_id(const char *text, struct buf *out, struct fault *why)
{
    buf_json(out, text);
    if (!short_id_is_valid(text))
        return fault_set(why, ERR_PARAM, "short_id is '%.40s'; give the last eight digits of an id, in lower case",
                         text);
    return ERR_OK;
}

/* Redis gives a script `false` for a missing field, so released gateways can continue a bulk operation with this. */
static enum err put_replaced(const char *text, struct buf *out, struct fault *why)
{
    buf_text(out, "false");
    return strcmp(text, "0") ? fault_set(why, ERR_PARAM, "replaced is '%.40s'; use 0, or leave it out", text) : ERR_OK;
}

static enum err put_text(const char *text, struct buf *out, struct fault *why)
{
    (void)why;
    buf_json(out, text);
    return ERR_OK;
}

static enum err put_code(const char *code, struct buf *out, struct fault *why)
{
    buf_json(out, code);
    for (int e = ERR_OK + 1; e < ERR_COUNT; e++)
        if (strcmp(err_code((enum err)e), code) == 0)
            return ERR_OK;
    return fault_set(why, ERR_PARAM, "there is no error code '%.60s'", code);
}

static enum err put_raised(const char *text, struct buf *out, struct fault *why)
{
    buf_text(out, "true");
    return strcmp(text, "1") ? fault_set(why, ERR_PARAM, "raised is '%.40s'; use 1, or leave it out", text) : ERR_OK;
}

static enum err put_handed_back(const char *text, struct buf *out, struct fault *why)
{
    buf_int(out, HANDED_BACK_MIN);
    if (strcmp(text, "1") != 0)
        return fault_set(why, ERR_PARAM, "handed_back is '%.40s'; use 1, or leave it out", text);
    return ERR_OK;
}

static enum err put_time(const char *text, struct buf *out, struct fault *why)
{
    int64_t wall = wall_parse(text);

    buf_printf(out, "%lld", (long long)wall);
    return wall < 0 ? fault_set(why, ERR_PARAM, "'%.60s' is not a time; write " WALL_WANTED, text) : ERR_OK;
}

static const struct {
    const char *name;
    enum err (*put)(const char *value, struct buf *out, struct fault *why);
} conditions[] = {
    {"state", put_state},       {"kind", put_kind},
    {"group", put_group},       {"label", put_text},
    {"sender", put_text},       {"code", put_code},
    {"error", put_text},        {"since", put_time},
    {"before", put_time},       {"job", put_job},
    {"cause", put_text},        {"raised", put_raised},
    {"similar", put_text},      {"handed_back", put_handed_back},
    {"pool", put_pool},         {"short_id", put_short_id},
    {"replaced", put_replaced},
};

/* The name of a condition in find.lua. */
static const char *stored_name(const char *name) { return strcmp(name, "replaced") ? name : "replaced-by"; }

/* Adds the implicit condition for a key that sees only its own jobs. */
static enum err put_own_sender(struct request *r, struct buf *out, bool is_first, struct fault *why)
{
    const char *only = access_sole_sender(request_caller(r)), *given = request_query(r, "sender");

    if (!only || (given && !strcmp(given, only)))
        return ERR_OK;
    if (given && *given)
        return fault_set(why, ERR_NOT_ALLOWED, "this key sees only the jobs of '%.60s'", only);
    buf_text(out, is_first ? "{\"sender\":" : ",\"sender\":");
    buf_json(out, only);
    return ERR_OK;
}

enum err filter_read(struct request *r, bool may_be_empty, struct buf *out, int *count, struct fault *why)
{
    size_t   start = out->len;
    enum err e = ERR_OK;

    *count = 0;
    for (size_t i = 0; i < sizeof conditions / sizeof *conditions && !e; i++) {
        const char *value = request_query(r, conditions[i].name);

        if (!value || (!*value && may_be_empty))
            continue;
        if (!*value)
            return fault_set(why, ERR_PARAM, "%s has no value", conditions[i].name);
        buf_printf(out, "%s\"%s\":", (*count)++ ? "," : "{", stored_name(conditions[i].name));
        e = conditions[i].put(value, out, why);
    }
    if (!e)
        e = put_own_sender(r, out, !*count, why);
    buf_printf(out, "%s}", out->len > start ? "" : "{");
    return e;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* environments.c - combines the operator's list of environments with what workers have reported about them. */
#include "api/blobs/environments.h"

#include <stdio.h>
#include <string.h>

#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "kinds/command/spec/language.h"
#include "kinds/command/spec/list.h"

static void put_reported(const struct store_reply *reply, const char *name, struct buf *out)
{
    for (size_t i = 0; i < reply->item_count; i++)
        if (strcmp(reply->items[i].id, name) == 0) {
            buf_append(out, reply->items[i].data, reply->items[i].len); /* a worker's JSON object */
            return;
        }
    buf_text(out, "{}");
}

static bool is_allowed(const struct request *r, const struct command *c)
{
    const char           *key = request_caller(r)->name;
    const struct command *chosen;
    struct fault          why;

    return key && !environment_choose(request_gateway(r)->limits.environments, c->name, key, &chosen, &why);
}

static void put_environment(const struct request *r, const struct command *c, const struct store_reply *reply,
                            struct buf *out)
{
    char platform[128];

    snprintf(platform, sizeof platform, "%s" PLATFORM_SUFFIX, c->name);
    buf_text(out, "{\"name\":");
    buf_json(out, c->name);
    buf_text(out, ",\"interpreter\":");
    buf_json(out, c->argv[0]);
    buf_text(out, ",\"versions\":");
    put_reported(reply, c->name, out);
    buf_text(out, ",\"platform\":");
    put_reported(reply, platform, out);
    buf_printf(out, ",\"allowed\":%s", is_allowed(r, c) ? "true" : "false");
    buf_printf(out, ",\"network\":%s}", c->has_network ? "true" : "false");
}

static bool may_build(const struct request *r)
{
    const struct command *builder = commands_builder(request_gateway(r)->limits.environments);
    const char           *key = request_caller(r)->name;

    return builder && key && command_is_for_key(builder, key);
}

static void put_package_limits(const struct request *r, struct buf *out)
{
    const struct package_limits *limits = &request_gateway(r)->limits.packages;

    buf_printf(out, "{\"size_max\":%llu,\"unpacked_max\":%llu,\"files_max\":%llu,\"has_builder\":%s}",
               (unsigned long long)limits->size_max, (unsigned long long)limits->unpacked_max,
               (unsigned long long)limits->files_max, may_build(r) ? "true" : "false");
}

static void on_versions(void *ctx, const struct store_reply *reply)
{
    struct request        *r = ctx;
    const struct commands *list = request_gateway(r)->limits.environments;
    const struct command  *c;
    struct buf             body = {0};

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    buf_text(&body, "{\"environments\":[");
    for (size_t at = 0; list && (c = commands_next(list, &at));) {
        buf_text(&body, at > 1 ? ",\n" : "");
        put_environment(r, c, reply, &body);
    }
    buf_text(&body, "],\"packages\":");
    put_package_limits(r, &body);
    buf_printf(&body, ",\"program_max\":%lld,\"data_max\":%lld}\n", (long long)request_gateway(r)->settings.program_max,
               (long long)request_gateway(r)->settings.upload_max);
    request_answer(r, 200, "application/json", &body);
}

static void environments_end(struct request *r)
{
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else
        store_environments(store_held(request_gateway(r)->store), NULL, 0, on_versions, r);
}

const struct handler environments_handler = {NULL, NULL, environments_end, NULL};

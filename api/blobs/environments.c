/* SPDX-License-Identifier: Apache-2.0 */
/* environments.c - combines the operator's list of environments with what workers have reported about them. */
#include "api/blobs/environments.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/caller.h"
#include "api/auth/program_auth.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/queue/placement.h"
#include "api/reply/errors.h"
#include "common/job/in_place.h"
#include "common/str.h"
#include "kinds/command/spec/list.h"
#include "kinds/command/spec/variables.h"

struct question {
    struct request *request;
    char            pool[POOL_BYTES]; /* "": default */
};

/* Returns the store's JSON under the environment's name and this suffix, or the fallback; owned. */
static json_t *reported(const struct store_reply *reply, const char *name, const char *suffix, const char *fallback)
{
    json_t *found = NULL;

    for (const struct store_item *item = reply->items; !found && item < reply->items + reply->item_count; item++)
        if (starts_with(item->id, name) && strcmp(item->id + strlen(name), suffix) == 0)
            found = json_loadb(item->data, item->len, JSON_DECODE_ANY, NULL);
    return found ? found : json_loads(fallback, JSON_DECODE_ANY, NULL);
}

static bool is_allowed(const struct request *r, const struct command *c)
{
    const char *key = request_caller(r)->name;

    return key && command_is_for(c, program_auth_user(request_gateway(r), key));
}

static void put_entry(const json_t *entry, struct buf *out)
{
    char *text = json_dumps(entry, JSON_COMPACT);

    buf_printf(out, "%s%s", out->data[out->len - 1] == '[' ? "" : ",\n", text);
    free(text);
}

/* Any job could find this out. The values of variables stay out, because they may be secret. */
static void add_view_of_jobs(const struct command *c, json_t *entry)
{
    json_t *folders = json_array(), *variables = json_array();
    char   *path = variables_search_path(c);

    for (char *const *folder = c->folders; folder && *folder; folder++)
        json_array_append_new(folders, json_string(*folder));
    for (char *const *folder = c->writable; folder && *folder; folder++)
        json_array_append_new(folders, json_string(*folder));
    for (char *const *pair = c->environment; pair && *pair; pair++)
        json_array_append_new(variables, json_stringn(*pair, strcspn(*pair, "=")));
    json_object_set_new(entry, "folders", folders);
    json_object_set_new(entry, "variables", variables);
    json_object_set_new(entry, "path", json_string(path));
    free(path);
}

static void put_environment(const struct request *r, const struct command *c, const struct store_reply *reply,
                            struct buf *out)
{
    json_t *variants = reported(reply, c->name, "/variants", "[]");
    json_t *entry =
        json_pack("{s:s, s:s, s:o, s:o, s:o, s:o, s:b, s:b}", "name", c->name, "interpreter", c->argv[0], "versions",
                  reported(reply, c->name, "", "{}"), "platform", reported(reply, c->name, "/platform", "{}"),
                  "variants", variants, "settling", reported(reply, c->name, "/settling", "false"), "allowed",
                  is_allowed(r, c), "network", c->has_network);

    if (is_allowed(r, c))
        add_view_of_jobs(c, entry);
    put_entry(entry, out);
    json_decref(entry);
}

static bool may_build(const struct request *r)
{
    const struct command *builder = commands_builder(request_gateway(r)->limits.environments);

    return builder && is_allowed(r, builder);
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
    struct question        q = *(struct question *)ctx;
    struct request        *r = q.request;
    const struct commands *list = request_gateway(r)->limits.environments;
    const struct command  *c;
    struct buf             body = {0};

    free(ctx);
    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    buf_text(&body, "{\"environments\":[");
    for (size_t at = 0; list && (c = commands_next(list, &at));)
        put_environment(r, c, reply, &body);
    buf_text(&body, "],\"packages\":");
    put_package_limits(r, &body);
    for (size_t i = 0; i < reply->item_count; i++)
        if (!strcmp(reply->items[i].id, IN_PLACE_ENVIRONMENT))
            buf_text(&body, ",\"in_place\":true");
    if (request_gateway(r)->pools.count)
        buf_printf(&body, ",\"pool\":\"%s\"", *q.pool ? q.pool : POOL_DEFAULT);
    buf_printf(&body, ",\"program_max\":%lld,\"data_max\":%lld}\n", (long long)request_gateway(r)->settings.program_max,
               (long long)request_gateway(r)->settings.upload_max);
    request_answer(r, 200, "application/json", &body);
}

/* Finds the pool for a job of the caller with the query's options. Without options, a key whose pools are all gone
 * gets the default pool. */
static enum err choose_pool(struct request *r, char pool[POOL_BYTES], struct fault *why)
{
    static const enum job_option options[] = {JOB_OPTION_pool, JOB_OPTION_cores, JOB_OPTION_memory};
    struct msg                  *m = msg_new();
    bool                         has_options = false;
    enum err                     e = ERR_OK;

    snprintf(m->kind, sizeof m->kind, POOL_KIND);
    if (request_caller(r)->name)
        m->options[JOB_OPTION_sender] = xstrdup(request_caller(r)->name);
    for (size_t i = 0; i < sizeof options / sizeof *options && !e; i++) {
        const char *value = request_query(r, job_options[options[i]].name);

        if (!value)
            continue;
        has_options = true;
        m->options[options[i]] = xstrdup(value);
        e = job_option_read(options[i], &m->options[options[i]], why);
    }
    if (!e)
        e = placement_check(request_gateway(r), m, why);
    memcpy(pool, m->pool, POOL_BYTES);
    msg_free(m);
    return has_options ? e : ERR_OK;
}

static void environments_end(struct request *r)
{
    struct question *q = xcalloc(1, sizeof *q);
    struct fault     why;

    q->request = r;
    if (query_only(r, &why) || choose_pool(r, q->pool, &why)) {
        free(q);
        request_fail_why(r, &why);
        return;
    }
    store_environments(store_held(request_gateway(r)->store), q->pool, on_versions, q);
}

const struct handler environments_handler = {NULL, NULL, environments_end, NULL};

/* SPDX-License-Identifier: Apache-2.0 */
/* replace.c - the store creates the new jobs without a submit, so the checks of a submit are made here.
 *
 *   read the query -> find each archive -> pin the objects -> ask for the workers' capacity -> done
 *
 * The jobs are not known here. A check that depends on a job's kind, environment or pool is made for each of those, and
 * the store looks up its verdict: true, or the reason for a refusal. */
#include "api/jobs/replace.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/caller.h"
#include "api/auth/program_auth.h"
#include "api/blobs/programs.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/objects/lookup.h"
#include "api/queue/capacity.h"
#include "api/queue/lane_router.h"
#include "api/queue/placement.h"
#include "common/job/blobname.h"
#include "common/job/in_place.h"
#include "common/member.h"
#include "kinds/command/spec/data.h"
#include "kinds/command/spec/sent.h"

#define ID_DIGITS 64

struct replacement {
    struct request *request;
    struct gateway *gw;
    const char     *sender;
    replace_fn     *done;
    json_t         *change;
    struct args     args;     /* the new parameters, as those of a run */
    struct msg     *msg;      /* the new options, and the sender */
    json_t         *archives; /* those yet to be found: {"what":the parameter,"id":..} */
    struct lookup  *lookup;   /* of the objects among the data */
};

/* ---- reading the query ---- */

/* Returns the change's member of this name, after creating it if need be. Borrowed. */
static json_t *member(struct replacement *p, const char *name, json_t *(*create)(void))
{
    if (!json_object_get(p->change, name))
        json_object_set_new(p->change, name, create());
    return json_object_get(p->change, name);
}

/* *blob is owned. */
static enum err add_archive(struct replacement *p, const char *what, const char *id, json_t **blob, struct fault *why)
{
    char name[BLOB_NAME_BYTES];

    if (strlen(id) != ID_DIGITS || id[strspn(id, "0123456789abcdef")])
        return fault_set(why, ERR_NO_BLOB, "the fleet has no %s %.64s; an id has 64 hex digits", what, id);
    blob_name_digest(name, id);
    json_array_append_new(p->archives, json_pack("{s:s, s:s}", "what", what, "id", id));
    *blob = json_string(name);
    return ERR_OK;
}

static enum err read_archive(void *ctx, const char *name, const char *id, struct fault *why)
{
    struct replacement *p = ctx;
    json_t             *blob = NULL;

    if (add_archive(p, name, id, &blob, why))
        return why->err;
    json_object_set_new(p->change, name, json_string(id));
    json_object_set_new(p->change, strcmp(name, "program") ? "packages_blob" : "blob", blob);
    return args_set(&run_spec, &p->args, name, id, why);
}

static enum err read_data(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct replacement   *p = ctx;
    struct input_objects *objects = &p->lookup->inputs;
    json_t               *list = member(p, name, json_array), *blob = NULL;
    struct data_source    item;

    if (json_array_size(list) == INPUT_OBJECTS_MAX)
        return fault_set(why, ERR_PARAM, "data may be given %d times at most", INPUT_OBJECTS_MAX);
    if (args_set(&run_spec, &p->args, name, value, why) || data_parse(value, &item, why) ||
        (!item.address && add_archive(p, name, value, &blob, why)))
        return why->err;
    if (item.address)
        snprintf(objects->addresses[objects->count++], OBJECT_ADDRESS_BYTES, "%s", item.address);
    json_array_append_new(list, json_pack("{s:s, s:o*, s:s*}", "value", value, "blob", blob, "object", item.address));
    return ERR_OK;
}

static enum err add_variable(void *ctx, const char *name, const char *pair, struct fault *why)
{
    struct replacement *p = ctx;

    json_array_append_new(member(p, name, json_array), json_string(pair));
    return args_set(&run_spec, &p->args, name, pair, why);
}

static enum err read_variables(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct replacement *p = ctx;

    return strcmp(value, "-") ? add_variable(p, name, value, why)
                              : request_each_variable(p->request, add_variable, p, why);
}

static enum err read_number(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct replacement *p = ctx;
    long long           number, most_s = p->gw->settings.timeout_max_s;

    if (args_set(&run_spec, &p->args, name, value, why))
        return why->err;
    number = args_common(&run_spec, &p->args, name);
    if (!strcmp(name, "timeout") && number > most_s)
        return fault_set(why, ERR_PARAM, "timeout is %lld seconds; at most %lld are allowed", number, most_s);
    json_object_set_new(member(p, "numbers", json_object), name, json_sprintf("%lld", number));
    return ERR_OK;
}

static enum err read_option(void *ctx, const char *name, const char *value, struct fault *why)
{
    struct replacement *p = ctx;
    enum job_option     option = job_option_find(name);

    p->msg->options[option] = xstrdup(value);
    if (job_option_read(option, &p->msg->options[option], why))
        return why->err;
    json_object_set_new(member(p, "options", json_object), name, json_string(p->msg->options[option]));
    return ERR_OK;
}

/* Without its prefix, the name is a condition of the filter. */
static enum err read_pool(void *ctx, const char *name, const char *value, struct fault *why)
{
    return read_option(ctx, name + strlen("job."), value, why);
}

static const struct row {
    const char     *name;
    query_param_fn *read;
    bool            is_code; /* it changes what runs, so the key must be one that may send programs */
} rows[] = {
    {"program", read_archive, true},
    {"packages", read_archive, true},
    {"data", read_data, true},
    {"set", read_variables, true},
    {"timeout", read_number, false},
    {"attempts", read_number, false},
    {"memory", read_option, false},
    {"cores", read_option, false},
    {"memory_max", read_option, false},
    {"job.pool", read_pool, false},
    {0},
};

static enum err read_param(void *ctx, const char *name, const char *value, struct fault *why)
{
    const struct replacement *p = ctx;
    const char               *key;

    for (const struct row *row = rows; row->name; row++)
        if (!strcmp(row->name, name))
            return row->is_code && program_auth_check(p->request, &key, why) ? why->err
                                                                             : row->read(ctx, name, value, why);
    return ERR_OK; /* a condition of the filter */
}

/* ---- verdicts ---- */

/* An environment that the sender may not use gets no verdict. Fails if all the others refuse the change. */
static enum err judge_environments(struct replacement *p, struct fault *why)
{
    const struct commands *all = p->gw->limits.environments;
    const struct command  *each;
    json_t                *verdicts = member(p, "environments", json_object);
    bool                   is_possible = false;
    const char            *key;

    if (program_auth_check(p->request, &key, why))
        return ERR_OK;
    for (size_t at = 0; (each = commands_next(all, &at));)
        if (command_is_for(each, program_auth_user(p->gw, key))) {
            enum err e = sent_check_environment(&p->args, each, why);

            json_object_set_new(verdicts, each->name, e ? json_string(why->detail) : json_true());
            is_possible |= !e;
        }
    return is_possible || !json_object_size(verdicts) ? ERR_OK : why->err;
}

static json_t *judge_in_place(const struct replacement *p)
{
    for (const struct row *row = rows; row->name; row++)
        if (row->is_code && request_query(p->request, row->name))
            return json_string("jobs in place read their files as they are now, and keep their variables; retry them "
                               "without files, packages and variables, or start them anew");
    return json_true();
}

/* Checks the new options as a submit would. pool: the one that the job names, or "". */
static json_t *judge_options(const struct replacement *p, int kind, const char *pool)
{
    struct msg  *m = msg_dup(p->msg);
    struct fault why;
    bool         is_refused;

    snprintf(m->kind, sizeof m->kind, "%s", kinds[kind]->name);
    if (*pool && !m->options[JOB_OPTION_pool])
        m->options[JOB_OPTION_pool] = xstrdup(pool);
    is_refused = placement_check(p->gw, m, &why) || capacity_check(p->gw->capacity, kind, m, &why);
    msg_free(m);
    return is_refused ? json_string(why.detail) : json_true();
}

/* A job keeps some of its options, so the store also gets the sizes of the pools that pass. */
static void judge_pools(struct replacement *p)
{
    const struct pools *pools = &p->gw->pools;
    json_t             *verdicts = member(p, "pools", json_object), *sizes = member(p, "sizes", json_object);

    json_object_set_new(verdicts, "", judge_options(p, KIND_ID_run, ""));
    if (!pools->count)
        json_object_set_new(verdicts, POOL_DEFAULT, judge_options(p, KIND_ID_run, POOL_DEFAULT));
    for (const struct pool *pool = pools->each; pool < pools->each + pools->count; pool++) {
        json_t *verdict = judge_options(p, KIND_ID_run, pool->name);

        if (pool->slots && json_is_true(verdict))
            json_object_set_new(sizes, pool->name,
                                json_pack("{s:I, s:I}", "cores", (json_int_t)pool->slots, "memory",
                                          (json_int_t)pool->slots * pool->slot_bytes));
        json_object_set_new(verdicts, pool->name, verdict);
    }
}

static json_t *judge_kind(const struct replacement *p, int kind)
{
    if (!json_object_get(p->change, "options") || kind == KIND_ID_run) /* that has a verdict for each pool */
        return json_true();
    if (!kinds[kind]->runs_programs && !p->msg->options[JOB_OPTION_pool])
        return json_sprintf("memory and cores are for jobs that run a program, not for the kind %s", kinds[kind]->name);
    return judge_options(p, kind, "");
}

/* ---- the steps, the last one first ---- */

/* why: NULL on success. */
static void end(struct replacement *p, const struct fault *why)
{
    p->gw->submits--;
    if (why)
        request_fail_why(p->request, why);
    else
        p->done(p->request, p->change);
    json_decref(p->change);
    json_decref(p->archives);
    lookup_free(p->lookup);
    msg_free(p->msg);
    free(p);
}

static void on_capacity(void *ctx)
{
    struct replacement *p = ctx;

    for (int kind = 0; kind < KIND_COUNT; kind++)
        json_object_set_new(member(p, "kinds", json_object), kinds[kind]->name, judge_kind(p, kind));
    judge_pools(p);
    json_object_set_new(member(p, "environments", json_object), IN_PLACE_ENVIRONMENT, judge_in_place(p));
    end(p, NULL);
}

static void put_version(json_t *item, const struct object_version *version)
{
    json_t *doc = object_version_to_json(version, json_object());
    char   *text = json_dumps(doc, JSON_COMPACT);

    json_object_set_new(item, "version", json_string(text));
    free(text);
    json_decref(doc);
}

static void on_pinned(void *ctx, enum err e, const struct fault *why)
{
    struct replacement *p = ctx;
    const json_t       *data = json_object_get(p->change, "data");

    if (e) {
        end(p, why);
        return;
    }
    for (size_t i = 0, count = 0; i < json_array_size(data); i++)
        if (*text_of(json_array_get(data, i), "object"))
            put_version(json_array_get(data, i), &p->lookup->inputs.versions[count++]);
    capacity_ask(p->gw->capacity, on_capacity, p);
}

static void find_next(struct replacement *p);

static void on_archive(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct replacement *p = ctx;
    const json_t       *archive = json_array_get(p->archives, 0);
    const char         *what = text_of(archive, "what");
    struct fault        missing;

    (void)info;
    if (e == ERR_NO_BLOB && strcmp(what, "program") != 0) {
        fault_set(&missing, e, "the fleet has no %s %s; PUT /%s sends it", what, text_of(archive, "id"), what);
        end(p, &missing);
    } else if (e) {
        end(p, why);
    } else {
        json_array_remove(p->archives, 0);
        find_next(p);
    }
}

static void find_next(struct replacement *p)
{
    struct fault why;

    if (json_array_size(p->archives))
        program_find(p->request, text_of(json_array_get(p->archives, 0), "id"), false, on_archive, p);
    else if (!p->lookup->inputs.count)
        on_pinned(p, ERR_OK, NULL);
    else if (lookup_locate(p->gw, p->sender, p->lookup, &why))
        end(p, &why);
    else
        lookup_start(p->lookup, on_pinned, p);
}

bool replace_is_asked(const struct request *r)
{
    const struct row *row = rows;

    while (row->name && !request_query(r, row->name))
        row++;
    return row->name != NULL;
}

void replace_prepare(struct request *r, replace_fn *done)
{
    const struct caller *caller = request_caller(r);
    struct replacement  *p = xcalloc(1, sizeof *p);
    struct fault         why;

    p->request = r;
    p->gw = request_gateway(r);
    p->done = done;
    p->msg = msg_new();
    memcpy(p->msg->kind, POOL_KIND, sizeof POOL_KIND);
    p->sender = p->msg->options[JOB_OPTION_sender] = xstrdup(caller->name ? caller->name : "");
    p->change = json_pack("{s:s, s:b, s:b}", "owner", p->sender, "has_quota",
                          caller->quota.waiting || caller->quota.bytes, "has_state", request_query(r, "state") != NULL);
    p->archives = json_array();
    p->lookup = xcalloc(1, sizeof *p->lookup);
    args_init(&p->args);
    p->gw->submits++;
    if (request_each_query(r, read_param, p, &why) || lane_router_check(p->gw->lane_router, p->msg, &why) ||
        (p->msg->options[JOB_OPTION_pool] && placement_check(p->gw, p->msg, &why)) ||
        data_parse_all(&p->args, &(struct data_sources){0}, &why) || judge_environments(p, &why))
        end(p, &why);
    else
        find_next(p);
}

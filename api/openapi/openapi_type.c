/* SPDX-License-Identifier: Apache-2.0 */
/* openapi_type.c - translates the types and schemas of common/schema.h into JSON Schema. */
#include <ctype.h>
#include <stdio.h>
#include <string.h>

#include "api/gateway.h"
#include "api/openapi/openapi.h"
#include "api/reply/group_json.h"

static const struct {
    const char *name, *schema;
} basics[] = {
    {"any", "{}"},
    {"text", "{\"type\":\"string\"}"},
    {"id", "{\"type\":\"string\",\"format\":\"uuid\"}"},
    {"time", "{\"type\":\"string\",\"format\":\"date-time\"}"},
    {"integer", "{\"type\":\"integer\"}"},
    {"number", "{\"type\":\"number\"}"},
    {"flag", "{\"type\":\"boolean\"}"},
    {"file", "{\"type\":\"string\",\"format\":\"binary\"}"},
    /* only for parameters */
    {"count", "{\"type\":\"integer\",\"minimum\":1}"},
    {"seconds", "{\"type\":\"number\",\"minimum\":0}"},
    {"range", "{\"type\":\"string\",\"pattern\":\"^[0-9]+:[0-9]+$\"}"},
    {"window", "{\"type\":\"string\",\"pattern\":\"^[0-9]*:[0-9]*$\"}"},
    {"sha256", "{\"type\":\"string\",\"pattern\":\"^[0-9a-fA-F]{64}$\"}"},
};

json_t *openapi_ref(const char *part, const char *name)
{
    return json_pack("{s:s+++}", "$ref", "#/components/", part, "/", name);
}

static json_t *read_type(const char **at);

static json_t *read_name(const char **at)
{
    size_t len = strcspn(*at, "[{?|)");
    char   name[32];

    snprintf(name, sizeof name, "%.*s", (int)len, *at);
    *at += len;
    if (isupper((unsigned char)*name))
        return openapi_ref("schemas", name);
    for (size_t i = 0; i < sizeof basics / sizeof *basics; i++)
        if (!strcmp(basics[i].name, name))
            return json_loads(basics[i].schema, 0, NULL);
    return json_null(); /* an unknown type: test_openapi.py fails */
}

static json_t *read_inner(const char **at)
{
    json_t *type;

    if (**at != '(')
        return read_name(at);
    ++*at;
    type = read_type(at);
    ++*at;
    return type;
}

static json_t *read_with_suffixes(const char **at)
{
    json_t *type = read_inner(at);

    for (;; ++*at) {
        if (**at == '[')
            type = json_pack("{s:s, s:o}", "type", "array", "items", type);
        else if (**at == '{')
            type = json_pack("{s:s, s:o}", "type", "object", "additionalProperties", type);
        else if (**at == '?')
            type = json_pack("{s:[o, {s:s}]}", "anyOf", type, "type", "null");
        else
            return type;
        *at += **at != '?'; /* the closing bracket */
    }
}

static json_t *read_type(const char **at)
{
    json_t *first = read_with_suffixes(at), *all;

    if (**at != '|')
        return first;
    all = json_pack("[o]", first);
    while (**at == '|') {
        ++*at;
        json_array_append_new(all, read_with_suffixes(at));
    }
    return json_pack("{s:o}", "anyOf", all);
}

json_t *openapi_type(const char *type) { return read_type(&type); }

static json_t *describe_schema(const struct schema *schema)
{
    json_t *properties = json_object(), *required = json_array();

    for (const struct schema_field *f = schema->fields; f->name; f++) {
        size_t  len = strcspn(f->name, "?");
        json_t *type = openapi_type(f->type), *name = json_stringn(f->name, len);

        if (*f->help)
            json_object_set_new(type, "description", json_string(f->help));
        json_object_set_new(properties, json_string_value(name), type);
        if (!f->name[len])
            json_array_append(required, name);
        json_decref(name);
    }
    return json_pack("{s:s, s:s, s:o, s:o}", "description", schema->help, "type", "object", "properties", properties,
                     "required", required);
}

static void add_schemas(json_t *all, const struct schema *schemas)
{
    for (; schemas && schemas->name; schemas++)
        json_object_set_new(all, schemas->name, describe_schema(schemas));
}

/* keyword: "enum", or "examples" if a later version may add names. names: taken. */
static void add_list(json_t *all, const char *name, const char *help, const char *keyword, json_t *names)
{
    json_object_set_new(all, name, json_pack("{s:s, s:s, s:o}", "description", help, "type", "string", keyword, names));
}

static void add_names(json_t *all)
{
    json_t *states = json_array(), *groups = json_array(), *kind_names = json_array(), *codes = json_array();

    for (int s = JOB_PENDING; s < JOB_STATE_COUNT; s++)
        json_array_append_new(states, json_string(job_state_name((enum job_state)s)));
    for (int s = GROUP_OPEN; s <= GROUP_ENDED; s++)
        json_array_append_new(groups, json_string(group_state_name(&(struct store_group){.state = s})));
    for (int i = 0; i < KIND_COUNT; i++)
        json_array_append_new(kind_names, json_string(kinds[i]->name));
    for (int e = ERR_OK + 1; e < ERR_COUNT; e++)
        json_array_append_new(codes, json_string(err_code((enum err)e)));
    add_list(all, "State", "The state of a job.", "enum", states);
    add_list(all, "GroupState", "The state of a group.", "enum", groups);
    add_list(all, "Kind", "The type of a job. A later version may add kinds.", "examples", kind_names);
    add_list(all, "ErrorCode", "What went wrong. Handle an unknown code by its HTTP status.", "examples", codes);
}

json_t *openapi_schemas(void)
{
    json_t *all = json_object();

    add_names(all);
    add_schemas(all, gateway_schemas);
    for (int i = 0; i < KIND_COUNT; i++) {
        for (const struct intake *in = kinds[i]->intakes; in->begin; in++)
            add_schemas(all, in->schemas);
        for (const struct rendering *out = kinds[i]->renderings; out->content_type; out++)
            add_schemas(all, out->schemas);
        if (kinds[i]->picture)
            add_schemas(all, kinds[i]->picture->schemas);
    }
    return all;
}

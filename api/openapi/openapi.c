/* SPDX-License-Identifier: Apache-2.0 */
/* openapi.c - builds the OpenAPI 3.1 document from the tables of routes, kinds, options and errors. */
#include "api/openapi/openapi.h"

#include <ctype.h>
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/submit/submit.h"
#include "common/str.h"

#define PATH_BYTES 64
#define BYTES "application/octet-stream"

/* One operation of the document. A submitting route has one for each kind. */
struct call {
    const struct route     *route;
    const struct kind_spec *kind; /* NULL unless the route submits a job */
};

/* ---- parameters ------------------------------------------------------------------ */

static json_t *new_parameter(const char *place, const char *name, const char *help, bool is_required, json_t *schema)
{
    return json_pack("{s:s, s:s, s:s, s:b, s:o}", "in", place, "name", name, "description", help, "required",
                     is_required, "schema", schema);
}

static void add_call_params(json_t *all, const char *place, const struct call_param *p)
{
    for (; p && p->name; p++) {
        json_t *schema = openapi_type(p->type);

        if (p->most && !strcmp(p->type, "integer")) {
            json_object_set_new(schema, "minimum", json_integer(p->least));
            json_object_set_new(schema, "maximum", json_integer(p->most));
            if (p->fallback >= p->least)
                json_object_set_new(schema, "default", json_integer(p->fallback));
        } else if (p->most && !strcmp(p->type, "text")) {
            json_object_set_new(schema, "maxLength", json_integer(p->most));
        }
        json_array_append_new(all, new_parameter(place, p->name, p->help, p->is_required, schema));
    }
}

static json_t *number_of(const struct param *p, double value)
{
    return p->type == PARAM_INT ? json_integer((json_int_t)value) : json_real(value);
}

static json_t *describe_text(json_int_t least, json_int_t most)
{
    return json_pack("{s:s, s:I, s:I}", "type", "string", "minLength", least, "maxLength", most);
}

static json_t *describe_param(const struct param *p)
{
    json_t *schema;

    if (p->type == PARAM_LIST)
        return json_pack("{s:s, s:{s:s, s:I}}", "type", "array", "items", "type", "string", "maxLength",
                         (json_int_t)p->max);
    if (p->type == PARAM_REST)
        return json_pack("{s:s, s:{s:s, s:I}}", "type", "object", "additionalProperties", "type", "string", "maxLength",
                         (json_int_t)p->max);
    if (p->type == PARAM_TEXT)
        return describe_text((json_int_t)p->min, (json_int_t)p->max);
    schema = json_pack("{s:s, s:o, s:o}", "type", p->type == PARAM_INT ? "integer" : "number", "minimum",
                       number_of(p, p->min), "maximum", number_of(p, p->max));
    if (!isnan(p->fallback))
        json_object_set_new(schema, "default", number_of(p, p->fallback));
    return schema;
}

/* If the kind reads a document, that may hold the required parameters. A route that accepts only documents does not
 * list them. */
static void add_kind_params(json_t *all, const struct call *call)
{
    bool                has_document = call->kind->intakes->schemas;
    const struct param *p;

    for (int i = 0; (p = kind_param(call->kind, i)); i++) {
        const char *unit = p->type == PARAM_TEXT ? "" : p->unit; /* that of a text is only for its length */
        char        help[160];

        if (p->is_required && has_document && call->route->media)
            continue;
        snprintf(help, sizeof help, "%c%s%s%s.%s", toupper((unsigned char)*p->help), p->help + 1, *unit ? ", in " : "",
                 unit, p->is_required && has_document ? " Only with a body of raw numbers." : "");
        json_array_append_new(
            all, new_parameter("query", p->name, help, p->is_required && !has_document, describe_param(p)));
        if (!strcmp(p->name, "blob")) /* api/submit/result_files.c */
            json_array_append_new(all, new_parameter("query", "result",
                                                     "JOB/FILE: a completed job's result as another input file.", false,
                                                     describe_param(p)));
    }
}

static json_t *describe_words(const char *words)
{
    json_t *all = json_array();

    for (size_t len; *words; words += len + (words[len] == '|')) {
        len = strcspn(words, "|");
        json_array_append_new(all, json_stringn(words, len));
    }
    return json_pack("{s:s, s:o}", "type", "string", "enum", all);
}

static json_t *describe_option(const struct job_option_row *row)
{
    if (row->words)
        return describe_words(row->words);
    if (row->is_time)
        return openapi_type("time");
    if (row->is_number)
        return json_pack("{s:s, s:I, s:I}", "type", "integer", "minimum", (json_int_t)row->least, "maximum",
                         (json_int_t)row->most);
    return describe_text(row->least, row->most);
}

/* Adds the options of all jobs, and the resource options if the kind runs programs. */
static void add_options(json_t *all, const struct kind_spec *kind)
{
    for (int i = 0; i < JOB_OPTION_COUNT; i++) {
        const struct job_option_row *row = &job_options[i];

        if (!row->is_internal && (!row->is_need || kind->runs_programs) &&
            (i != JOB_OPTION_process || kind->check_process) && (i != JOB_OPTION_abi || kind == &run_spec))
            json_array_append_new(all, new_parameter("query", row->name, row->help, false, describe_option(row)));
    }
}

static json_t *describe_params(const struct call *call)
{
    json_t *all = json_array();

    if (call->route->segment)
        json_array_append_new(all, new_parameter("path", "id", call->route->segment, true, openapi_type("text")));
    if (call->kind) {
        add_kind_params(all, call);
        add_options(all, call->kind);
    }
    add_call_params(all, "query", call->route->params);
    add_call_params(all, "header", call->route->headers);
    return all;
}

/* ---- bodies ------------------------------------------------------------------------ */

/* Adds a media type to content; schema is taken. A second schema of the same media type becomes an alternative. */
static void add_content(json_t *content, const char *media, json_t *schema)
{
    json_t *form = json_object_get(content, media), *first = json_object_get(form, "schema");

    if (!form)
        json_object_set_new(content, media, json_pack("{s:o}", "schema", schema));
    else if (json_object_get(first, "anyOf"))
        json_array_append_new(json_object_get(first, "anyOf"), schema);
    else
        json_object_set_new(form, "schema", json_pack("{s:[O, o]}", "anyOf", first, schema));
}

/* The schema of a body that has no table of fields. Generated clients encode a file as JSON unless it is `binary`. */
static json_t *describe_media(const char *media)
{
    if (!strcmp(media, "application/json"))
        return openapi_type("any");
    if (!strcmp(media, "multipart/form-data"))
        return openapi_type("file{}");
    return openapi_type(starts_with(media, "text/") ? "text" : "file");
}

static void add_typed(json_t *content, const char *media, const struct schema *schemas)
{
    add_content(content, media, schemas ? openapi_ref("schemas", schemas->name) : describe_media(media));
}

static json_t *describe_results(void)
{
    json_t *content = json_object();

    for (int i = 0; i < KIND_COUNT; i++) {
        for (const struct rendering *f = kinds[i]->renderings; f->content_type; f++) {
            const char *media = *f->content_type ? f->content_type : "*/*";

            if (f->schemas || !json_object_get(content, media))
                add_typed(content, media, f->schemas);
        }
        if (kinds[i]->picture)
            add_typed(content, kinds[i]->picture->content_type, kinds[i]->picture->schemas);
    }
    add_typed(content, "application/json", NULL); /* a program's result can be any JSON */
    return content;
}

/* OpenAPI 3.1 has no notation for a sequence of documents; by convention the schema is that of one line. */
static json_t *describe_line(const char *type)
{
    json_t *schema = openapi_type(type);

    json_object_set_new(schema, "description", json_string("Each line is one such JSON object."));
    return schema;
}

/* type: as in struct call_answer. */
static json_t *describe_content(const char *type)
{
    json_t *content;

    if (!strcmp(type, CALL_RESULT))
        return describe_results();
    content = json_object();
    if (!strncmp(type, CALL_LINES, strlen(CALL_LINES)))
        add_content(content, "application/x-ndjson", describe_line(type + strlen(CALL_LINES)));
    else if (strchr(type, '/'))
        add_typed(content, type, NULL);
    else
        add_content(content, "application/json", openapi_type(type));
    return content;
}

/* Many generators use only the first media type, so the order is: the kind's documents, raw bytes unless the route has
 * a default type, and a form of any files. For a wildcard in place of BYTES, they would send JSON. */
static json_t *describe_input(const struct call *call)
{
    json_t              *content = json_object();
    const struct intake *in = call->kind->intakes;

    for (; in->begin && in->schemas; in++)
        add_typed(content, in->content_type, in->schemas);
    if (!call->route->media)
        add_typed(content, BYTES, NULL);
    for (; in->begin; in++)
        add_typed(content, in->content_type, in->schemas);
    return json_pack("{s:b, s:o}", "required", !call->kind->takes_empty && !call->kind->runs_programs, "content",
                     content);
}

static bool has_param(const struct route *route, const char *name)
{
    for (const struct call_param *p = route->params; p && p->name; p++)
        if (strcmp(p->name, name) == 0)
            return true;
    return false;
}

/* A body of a media type is required, unless the parameter `result` can take its place. */
static bool is_body_required(const struct route *route)
{
    return strchr(route->body, '/') && !has_param(route, "result");
}

static json_t *describe_body(const struct call *call)
{
    if (call->kind)
        return call->kind->takes_body ? describe_input(call) : NULL;
    if (!call->route->body)
        return NULL;
    return json_pack("{s:b, s:o}", "required", is_body_required(call->route), "content",
                     describe_content(call->route->body));
}

/* ---- responses ----------------------------------------------------------------------- */

static const char *status_text(const struct route *route, int status)
{
    static const struct {
        int         status;
        const char *meaning;
    } all[] = {{200, "Done."},
               {201, "Created. `Location` has its path."},
               {202, "Accepted."},
               {204, "Done."},
               {206, "The requested `Range`."},
               {304, "Not modified."}};

    if (route->kind && status == 200)
        return "Accepted, by a gateway with `MILLRACE_ACCEPTED_STATUS=200`.";
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        if (all[i].status == status)
            return all[i].meaning;
    return "";
}

static json_t *new_problem(void)
{
    return json_pack("{s:s, s:{s:{s:o, s:{}}}}", "description", "", "content", "application/problem+json", "schema",
                     openapi_ref("schemas", "Problem"), "examples");
}

/* Adds each error to the response of its status, with its sentence and an example. */
static void add_errors(json_t *answers, const enum err *errors)
{
    for (; errors && *errors; errors++) {
        char        status[8];
        json_t     *answer, *examples;
        const char *before;

        snprintf(status, sizeof status, "%d", err_http(*errors));
        if (!json_object_get(answers, status))
            json_object_set_new(answers, status, new_problem());
        answer = json_object_get(answers, status);
        before = json_string_value(json_object_get(answer, "description"));
        json_object_set_new(
            answer, "description",
            json_sprintf("%s%s`%s`: %s.", before, *before ? " " : "", err_code(*errors), err_sentence(*errors)));
        examples = json_object_get(json_object_get(json_object_get(answer, "content"), "application/problem+json"),
                                   "examples");
        json_object_set_new(examples, err_code(*errors), openapi_ref("examples", err_code(*errors)));
    }
}

static json_t *describe_responses(const struct call *call)
{
    static const enum err any_call[] = {ERR_FOREIGN_ORIGIN, ERR_OK},
                          with_key[] = {ERR_KEY, ERR_NOT_ALLOWED, ERR_LIMIT, ERR_FOREIGN_HOST, ERR_OK};
    json_t *answers = json_object(), *other = new_problem();

    for (const struct call_answer *a = call->route->answers; a && a->status; a++) {
        json_t *answer = json_pack("{s:s}", "description", status_text(call->route, a->status));
        char    status[8];

        snprintf(status, sizeof status, "%d", a->status);
        if (a->type)
            json_object_set_new(answer, "content", describe_content(a->type));
        if (json_object_get(answers, status)) /* another media type */
            json_object_update(json_object_get(json_object_get(answers, status), "content"),
                               json_object_get(answer, "content"));
        else
            json_object_set(answers, status, answer);
        json_decref(answer);
    }
    add_errors(answers, call->route->errors);
    add_errors(answers, any_call);
    if (call->route->access != ACCESS_OPEN)
        add_errors(answers, with_key);
    json_object_set_new(other, "description", json_string("Any other error, such as 503 while the gateway stops."));
    json_object_set_new(answers, "default", other);
    return answers;
}

/* ---- operations ------------------------------------------------------------------------- */

/* Returns the name that generated clients use, such as get_jobs_id_result. */
static json_t *operation_id(const char *method, const char *path)
{
    char   name[PATH_BYTES + 8];
    size_t len = (size_t)snprintf(name, sizeof name, "%s%s", method, path), kept = 0;

    for (size_t i = 0; i < len; i++)
        if (isalnum((unsigned char)name[i]))
            name[kept++] = (char)tolower((unsigned char)name[i]);
        else if (name[i] != '{' && name[i] != '}')
            name[kept++] = '_';
    return json_stringn(name, kept);
}

/* The request of api/callbacks/callbacks.c. record: the schema of its body. */
static json_t *describe_callback(const char *record)
{
    static const struct call_param headers[] = {
        {"Millrace-Delivery", "text", .help = "Identifies the callback across retries.", .is_required = true},
        {"Millrace-Signature", "text",
         .help = "`t=SECONDS,v1=HEX`, if the gateway has keys: the HMAC-SHA256 of SECONDS, a full stop and the body."},
        {0}};
    json_t *params = json_array();
    json_t *body = json_pack("{s:b, s:o}", "required", true, "content", describe_content(record));
    json_t *answers = json_pack("{s:{s:s}, s:{s:s}}", "2XX", "description", "Received.", "default", "description",
                                "The gateway retries later, and honours `Retry-After`.");

    add_call_params(params, "header", headers);
    return json_pack("{s:{s:{s:s, s:[], s:o, s:o, s:o}}}", "{$request.query.callback}", "post", "summary",
                     "Reports the end, at least once.", "security", "parameters", params, "requestBody", body,
                     "responses", answers);
}

static void add_callback(json_t *operation, const struct call *call)
{
    if (call->kind || has_param(call->route, "callback"))
        json_object_set_new(operation, "callbacks",
                            json_pack("{s:o}", "ended", describe_callback(call->kind ? "Job" : "Group")));
}

/* These need a key even from the owner. */
static bool is_for_programs(const struct call *call)
{
    static const char *const paths[] = {"/programs", "/packages", "/data"};

    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        if (starts_with(call->route->path, paths[i]))
            return true;
    return call->kind && !strcmp(call->kind->name, "run");
}

static void add_call(json_t *paths, const struct call *call, const char *path)
{
    json_t *operation = json_pack("{s:o, s:s, s:o, s:o}", "operationId", operation_id(call->route->method, path),
                                  "summary", call->route->help ? call->route->help : "", "parameters",
                                  describe_params(call), "responses", describe_responses(call));
    json_t *body = describe_body(call);
    char    method[8] = "";

    for (size_t i = 0; i < sizeof method - 1 && call->route->method[i]; i++)
        method[i] = (char)tolower((unsigned char)call->route->method[i]);
    if (call->kind)
        json_object_set_new(operation, "description",
                            json_sprintf("Kind `%s`: %s.", call->kind->name, call->kind->help));
    if (body)
        json_object_set_new(operation, "requestBody", body);
    add_callback(operation, call);
    if (call->route->access == ACCESS_OPEN)
        json_object_set_new(operation, "security", json_array());
    else if (is_for_programs(call))
        json_object_set_new(operation, "security", json_pack("[{s:[]}]", "key"));
    if (!json_object_get(paths, path))
        json_object_set_new(paths, path, json_object());
    json_object_set_new(json_object_get(paths, path), method, operation);
}

/* The star of a submitting route becomes the name of each kind; any other star becomes {id}. */
static void add_route(json_t *paths, const struct route *route)
{
    const char *star = strchr(route->path, '*');
    bool        submits = route->handler == &submit_handler;
    char        path[PATH_BYTES];

    for (int i = 0; i < (submits ? KIND_COUNT : 1); i++) {
        const char *segment = submits ? kinds[i]->name : "{id}";

        if (submits && route->kind && strcmp(route->kind, segment) != 0)
            continue;
        snprintf(path, sizeof path, "%.*s%s%s", (int)strcspn(route->path, "*"), route->path, star ? segment : "",
                 star ? star + 1 : "");
        add_call(paths, &(struct call){route, submits ? kinds[i] : NULL}, path);
    }
}

/* ---- the document ------------------------------------------------------------------------- */

/* An example response for each error code. */
static json_t *describe_errors(void)
{
    json_t *all = json_object();

    for (int e = ERR_OK + 1; e < ERR_COUNT; e++) {
        const char *code = err_code((enum err)e), *sentence = err_sentence((enum err)e);

        json_object_set_new(all, code,
                            json_pack("{s:s, s:{s:s+, s:s, s:i, s:s, s:s}}", "summary", sentence, "value", "type",
                                      "urn:millrace:error:", code, "title", sentence, "status", err_http((enum err)e),
                                      "code", code, "detail", "what is wrong, and where"));
    }
    return all;
}

static json_t *describe_gateway(const struct route *routes, bool has_keys)
{
    json_t *paths = json_object();

    for (const struct route *route = routes; route->method; route++)
        add_route(paths, route);
    return json_pack(
        "{s:s, s:{s:s, s:s, s:s, s:{s:s, s:s}}, s:o, s:o, s:{s:o, s:o, s:{s:{s:s, s:s}}}}", "openapi", "3.1.0", "info",
        "title", "Millrace", "version", MILLRACE_VERSION, "description",
        "A fleet for CPU-bound jobs. A later version may add fields, parameters and codes, and removes "
        "none. HEAD works where GET does. A file that is described as " BYTES " may be sent with its own media type.",
        "license", "name", "Apache License 2.0", "identifier", "Apache-2.0", "security",
        json_pack(has_keys ? "[{s:[]}]" : "[{s:[]}, {}]", "key"), "paths", paths, "components", "schemas",
        openapi_schemas(), "examples", describe_errors(), "securitySchemes", "key", "type", "http", "scheme", "bearer");
}

void openapi_print(const struct route *routes)
{
    json_t *document = describe_gateway(routes, true);

    json_object_set_new(document, "servers", json_pack("[{s:s}]", "url", "/"));
    json_dumpf(document, stdout, JSON_COMPACT | JSON_PRESERVE_ORDER);
    putchar('\n');
    json_decref(document);
}

/* Building the document takes milliseconds, so it is cached. Only `servers` depends on the request. */
static void openapi_end(struct request *r)
{
    struct gateway *gw = request_gateway(r);
    struct buf      body = {0};
    struct fault    why;

    if (query_only(r, &why)) {
        request_fail_why(r, &why);
        return;
    }
    if (!gw->description) {
        json_t *document = describe_gateway(gw->routes, gw->auth);

        gw->description = json_dumps(document, JSON_COMPACT | JSON_PRESERVE_ORDER);
        json_decref(document);
    }
    buf_append(&body, gw->description, strlen(gw->description) - 1); /* without its closing brace */
    buf_printf(&body, ",\"servers\":[{\"url\":\"%s\"}]}\n", *request_prefix(r) ? request_prefix(r) : "/");
    request_answer(r, 200, "application/json", &body);
}

const struct handler openapi_handler = {NULL, NULL, openapi_end, NULL};

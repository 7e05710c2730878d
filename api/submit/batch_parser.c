/* SPDX-License-Identifier: Apache-2.0 */
/* batch_parser.c - see the header. */
#include "api/submit/batch_parser.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/amount.h"
#include "common/base64.h"
#include "common/encoding.h"
#include "common/textfile.h"
#include "common/verbatim.h"

#define INDEX "{index}" /* stands for the number in texts */

struct orders {
    size_t     line_max;
    struct buf text;        /* what came */
    size_t     at;          /* where its first line begins that was not read */
    size_t     line_len;    /* of that line; where there is no whole one: what was searched for its end */
    bool       is_whole;    /* that line is */
    bool       is_last;     /* no more comes */
    bool       is_dropping; /* what comes up to the next line end */
    json_t    *line;        /* owned: the one that the last job was made of; NULL */
    int64_t    index, last; /* of its range: of that job, and of the last one to come; without a range both 0 */
    bool       is_array;
    struct buf input, value; /* of the present job */
    struct buf printed;      /* a number or an object of it */

    struct encoding encoding;
};

struct orders *orders_new(size_t line_max)
{
    struct orders *o = xcalloc(1, sizeof *o);

    o->line_max = line_max;
    return o;
}

void orders_free(struct orders *o)
{
    if (!o)
        return;
    json_decref(o->line);
    buf_free(&o->text);
    buf_free(&o->input);
    buf_free(&o->value);
    buf_free(&o->printed);
    free(o);
}

/* ---- lines ------------------------------------------------------------------------- */

static bool is_blank(const char *text, size_t len)
{
    for (size_t i = encoding_mark_len(text, len); i < len; i++)
        if (!strchr(" \t\r", text[i]) || !text[i])
            return false;
    return true;
}

/* The line that was found is done with. Of one that is too long the rest may still come. */
static void drop_line(struct orders *o)
{
    const char *behind = o->text.data + o->at + o->line_len;
    const char *end = memchr(behind, '\n', o->text.len - o->at - o->line_len);

    o->at = end ? (size_t)(end + 1 - o->text.data) : o->text.len;
    o->is_dropping = !end && !o->is_last;
    o->line_len = 0;
    o->is_whole = false;
}

/* Looks for the next line that is not empty. One that is longer than any may be is found without its end. */
static void find_line(struct orders *o)
{
    while (!o->is_whole && o->at < o->text.len) {
        const char *line = o->text.data + o->at;
        size_t      left = o->text.len - o->at;
        const char *end = memchr(line + o->line_len, '\n', left - o->line_len);

        o->line_len = end ? (size_t)(end - line) : left;
        if (!end && !o->is_last && left <= o->line_max)
            return;
        o->is_whole = true;
        if (is_blank(line, o->line_len))
            drop_line(o);
    }
}

static enum err take_text(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct orders *o = ctx;
    const char    *end = o->is_dropping ? memchr(bytes, '\n', len) : NULL;

    (void)why;
    if (o->is_dropping && !end)
        return ERR_OK;
    if (end) {
        len -= (size_t)(end + 1 - bytes);
        bytes = end + 1;
        o->is_dropping = false;
    }
    if (o->at)
        memmove(o->text.data, o->text.data + o->at, o->text.len - o->at);
    o->text.len -= o->at;
    o->at = 0;
    buf_append(&o->text, bytes, len);
    textfile_split_objects(&o->text, o->text.len - len);
    if (!o->is_whole && o->line_len)
        o->line_len--; /* the last byte that was searched may be a line end now */
    find_line(o);
    return ERR_OK;
}

void orders_feed(struct orders *o, const char *bytes, size_t len)
{
    if (encoding_feed(&o->encoding, bytes, len, take_text, o, NULL))
        abort(); /* take_text does not fail */
}

void orders_end(struct orders *o)
{
    if (encoding_end(&o->encoding, take_text, o, NULL))
        abort();
    o->is_last = true;
    find_line(o);
}

bool orders_are_waiting(const struct orders *o) { return o->index < o->last || o->is_whole; }

/* ---- what a line says ---------------------------------------------------------------- */

/* "A-B" */
static enum err read_range(struct orders *o, const char *text, struct fault *why)
{
    if (!amount_read_range(text, &o->index, &o->last))
        return fault_set(why, ERR_PARAM, "array is '%.60s'; it is a range such as 1-1000, up to %d", text, ARRAY_MAX);
    return ERR_OK;
}

static enum err check_members(const json_t *line, struct fault *why)
{
    static const struct {
        const char *name, *what;
        json_type   types[2];
    } members[] = {{"kind", "a text", {JSON_STRING, JSON_STRING}},
                   {"params", "an object", {JSON_OBJECT, JSON_OBJECT}},
                   {"input", "a text or an object", {JSON_STRING, JSON_OBJECT}},
                   {"base64", "a text", {JSON_STRING, JSON_STRING}},
                   {"blob", "a text", {JSON_STRING, JSON_STRING}},
                   {"array", "a text", {JSON_STRING, JSON_STRING}}};
    const size_t count = sizeof members / sizeof *members;
    const char  *name;
    json_t      *value;

    json_object_foreach((json_t *)line, name, value)
    {
        size_t i = 0;

        while (i < count && strcmp(name, members[i].name) != 0)
            i++;
        if (i == count)
            return fault_set(why, ERR_PARAM,
                             "a line has no member '%.60s', but kind, params, array, and one of input, base64 and blob",
                             name);
        if (verbatim_typeof(value) != members[i].types[0] && verbatim_typeof(value) != members[i].types[1])
            return fault_set(why, ERR_JSON, "%s is to be %s", name, members[i].what);
    }
    if (!json_object_get(line, "kind"))
        return fault_set(why, ERR_PARAM, "the line names no kind");
    if (!!json_object_get(line, "input") + !!json_object_get(line, "base64") + !!json_object_get(line, "blob") > 1)
        return fault_set(why, ERR_PARAM, "a job has one of input, base64 and blob");
    return ERR_OK;
}

static enum err read_line(struct orders *o, struct fault *why)
{
    const char  *text = o->text.data + o->at, *range;
    size_t       mark = encoding_mark_len(text, o->line_len);
    json_error_t error;
    enum err     e;

    if (o->line_len > o->line_max)
        return fault_set(why, ERR_TOO_LARGE,
                         "the line has more than %zu bytes; upload a large input with PUT /blobs, and name it as blob",
                         o->line_max);
    o->line = verbatim_load(text + mark, o->line_len - mark, &error);
    if (!o->line && json_error_code(&error) == json_error_invalid_utf8)
        return fault_set(why, ERR_JSON, "the line is not UTF-8 (%.120s); save the file as UTF-8", error.text);
    if (!json_is_object(o->line))
        return fault_set(why, ERR_JSON, "the line is no JSON object: %.120s",
                         o->line ? "it begins with another value" : error.text);
    e = check_members(o->line, why);
    range = json_string_value(json_object_get(o->line, "array"));
    o->is_array = range;
    if (!e && range)
        e = read_range(o, range, why);
    if (e)
        o->index = o->last = 0;
    return e;
}

/* ---- the job of a number ----------------------------------------------------------------- */

/* The text with the number in place of INDEX. */
static const char *fill_in(struct orders *o, const char *text, struct buf *out)
{
    const char *at = o->is_array ? strstr(text, INDEX) : NULL;

    if (!at)
        return text;
    out->len = 0;
    for (; at; text = at + strlen(INDEX), at = strstr(text, INDEX)) {
        buf_append(out, text, (size_t)(at - text));
        buf_printf(out, "%" PRId64, o->index);
    }
    buf_append(out, text, strlen(text) + 1);
    return out->data;
}

static const char *print(struct orders *o, const json_t *value)
{
    o->printed.len = 0;
    verbatim_put(value, &o->printed);
    return o->printed.data;
}

/* As it was written. JSON has one type for all numbers, so a parameter that takes only digits gets 1e3 as 1000. */
static enum err set_real(set_param_fn *set, void *job, const char *name, const char *text, struct fault *why)
{
    enum err e = set(job, name, text, why);
    int64_t  whole;

    if (e == ERR_PARAM && amount_read(text, UNIT_COUNT, &whole)) {
        const struct amount_text digits = amount_format(whole, UNIT_COUNT);

        e = set(job, name, digits.text, why);
    }
    return e;
}

static enum err set_param(struct orders *o, set_param_fn *set, void *job, const char *name, const json_t *value,
                          struct fault *why)
{
    char number[32];

    switch (verbatim_typeof(value)) {
    case JSON_STRING:
        return set(job, name, fill_in(o, json_string_value(value), &o->value), why);
    case JSON_INTEGER:
        snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        return set(job, name, number, why);
    case JSON_REAL:
        return set_real(set, job, name, print(o, value), why);
    case JSON_TRUE:
    case JSON_FALSE:
        return set(job, name, json_is_true(value) ? "1" : "0", why);
    default:
        return fault_set(why, ERR_JSON, "the parameter %.60s is to be a text, a number or a list of them", name);
    }
}

/* A list stands for several of a name. */
static enum err each_param(const struct job_spec *order, set_param_fn *set, void *job, struct fault *why)
{
    struct orders *o = order->ctx;
    json_t        *params = json_object_get(o->line, "params");
    enum err       e = ERR_OK;

    for (void *at = json_object_iter(params); at && !e; at = json_object_iter_next(params, at)) {
        const char   *name = json_object_iter_key(at);
        const json_t *value = json_object_iter_value(at);

        if (json_typeof(value) != JSON_ARRAY)
            e = set_param(o, set, job, name, value, why);
        for (size_t i = 0; i < json_array_size(value) && !e; i++)
            e = set_param(o, set, job, name, json_array_get(value, i), why);
    }
    return e;
}

static enum err take_input(struct orders *o, struct job_spec *out, struct fault *why)
{
    const json_t *input = json_object_get(o->line, "input"), *blob = json_object_get(o->line, "blob");
    const char   *base64 = json_string_value(json_object_get(o->line, "base64"));

    o->input.len = 0;
    if (input) {
        out->type = json_is_object(input) ? "application/json" : NULL;
        out->input = fill_in(o, out->type ? print(o, input) : json_string_value(input), &o->input);
        out->len = strlen(out->input);
        return ERR_OK;
    }
    out->blob = blob ? fill_in(o, json_string_value(blob), &o->input) : NULL;
    if (base64 && !base64_read(base64, &o->input))
        return fault_set(why, ERR_BODY, "base64 is no such text (RFC 4648, section 4)");
    if (!blob) {
        out->input = o->input.data;
        out->len = o->input.len;
    }
    return ERR_OK;
}

enum err orders_next(struct orders *o, struct job_spec *out, struct fault *why)
{
    enum err e = ERR_OK;

    if (o->index < o->last) {
        o->index++;
    } else {
        json_decref(o->line);
        o->line = NULL;
        o->index = o->last = 0;
        e = read_line(o, why);
        drop_line(o);
        find_line(o);
    }
    *out = (struct job_spec){.each = each_param, .ctx = o};
    if (!e) {
        out->kind = json_string_value(json_object_get(o->line, "kind"));
        e = take_input(o, out, why);
    }
    return e;
}

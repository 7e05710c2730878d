/* SPDX-License-Identifier: Apache-2.0 */
/* batch_parser.c - splits a body into lines, and expands each line into job specs. */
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

#define INDEX "{index}"
#define KEPT_BYTES 4096          /* a buffer up to this size is kept for the next line */
#define PARSED_SLACK (64u << 10) /* a line that grows by more is parsed again after each wait */
#define VALUE_BYTES 128          /* that Jansson needs for a value and its place, roughly */
#define OBJECT_BYTES 256         /* likewise */

struct batch_parser {
    size_t     line_max;
    struct buf text;
    size_t     at;       /* offset of the first unread line */
    size_t     line_len; /* of that line, or the bytes searched so far for its end */
    bool       has_line; /* that line is complete, or too long */
    bool       is_cut;   /* that line is too long, and its start has been discarded */
    bool       is_read;  /* that line has had its answer, so its rest is skipped */
    bool       has_ended;
    json_t    *line;        /* owned: the current job's line, or NULL */
    int64_t    index, last; /* current and last number of its range; both 0 without one */
    bool       is_array;
    size_t     line_memory; /* bytes of an array's line, parsed */
    struct buf source;      /* the text of that line, if it is much smaller; then line may be NULL between two jobs */
    struct buf input, value, printed; /* scratch space for the current job */

    struct encoding encoding;
};

struct batch_parser *batch_parser_new(size_t line_max)
{
    struct batch_parser *p = xcalloc(1, sizeof *p);

    p->line_max = line_max;
    return p;
}

void batch_parser_free(struct batch_parser *p)
{
    if (!p)
        return;
    json_decref(p->line);
    buf_free(&p->text);
    buf_free(&p->source);
    buf_free(&p->input);
    buf_free(&p->value);
    buf_free(&p->printed);
    free(p);
}

static bool is_blank(const char *text, size_t len)
{
    for (size_t i = encoding_mark_len(text, len); i < len; i++)
        if (!strchr(" \t\r", text[i]) || !text[i])
            return false;
    return true;
}

/* The search includes the last byte searched before, which may have become a newline (textfile_split_objects). */
static const char *find_newline(const struct batch_parser *p)
{
    size_t from = p->at + (p->line_len ? p->line_len - 1 : 0);

    return memchr(p->text.data + from, '\n', p->text.len - from);
}

/* Of an overlong line whose end is still to come, keeps only what decides whether a '{' begins the next line. */
static void cut_line(struct batch_parser *p)
{
    const char *last = p->text.data + p->text.len - 1, *kept = " ";
    bool        has_cr = false;

    for (; last > p->text.data + p->at && is_blank(last, 1); last--)
        has_cr |= *last == '\r';
    if (*last == '}')
        kept = has_cr ? "}\r" : "}";
    p->text.len = p->at;
    buf_text(&p->text, kept);
}

static void drop_line(struct batch_parser *p)
{
    const char *end = find_newline(p);

    p->is_cut = !end && !p->has_ended;
    if (p->is_cut) {
        cut_line(p);
    } else {
        p->at = end ? (size_t)(end + 1 - p->text.data) : p->text.len;
        p->is_read = false;
    }
    p->line_len = 0;
    p->has_line = false;
}

/* Finds the next line that is not blank. An overlong line is found before its end arrives. */
static void find_line(struct batch_parser *p)
{
    while (!p->has_line && p->at < p->text.len) {
        const char *line = p->text.data + p->at, *end = find_newline(p);

        p->line_len = end ? (size_t)(end - line) : p->text.len - p->at;
        if (!end && !p->has_ended && p->line_len - 1 <= p->line_max)
            return; /* it still fits if its last byte becomes a newline */
        p->has_line = true;
        if (p->is_read || is_blank(line, p->line_len))
            drop_line(p);
    }
}

static enum err append(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct batch_parser *p = ctx;

    (void)why;
    if (p->at)
        memmove(p->text.data, p->text.data + p->at, p->text.len - p->at);
    p->text.len -= p->at;
    p->at = 0;
    buf_append(&p->text, bytes, len);
    textfile_split_objects(&p->text, p->text.len - len);
    find_line(p);
    return ERR_OK;
}

void batch_parser_feed(struct batch_parser *p, const char *bytes, size_t len)
{
    if (encoding_feed(&p->encoding, bytes, len, append, p, NULL))
        abort(); /* append does not fail */
}

void batch_parser_end(struct batch_parser *p)
{
    if (encoding_end(&p->encoding, append, p, NULL))
        abort();
    p->has_ended = true;
    find_line(p);
}

bool batch_parser_has_next(const struct batch_parser *p) { return p->index < p->last || p->has_line; }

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
                             "unknown member '%.60s'; use kind, params, array, and one of input, base64 and blob",
                             name);
        if (verbatim_typeof(value) != members[i].types[0] && verbatim_typeof(value) != members[i].types[1])
            return fault_set(why, ERR_JSON, "%s must be %s", name, members[i].what);
    }
    if (!json_object_get(line, "kind"))
        return fault_set(why, ERR_PARAM, "the line names no kind");
    if (!!json_object_get(line, "input") + !!json_object_get(line, "base64") + !!json_object_get(line, "blob") > 1)
        return fault_set(why, ERR_PARAM, "give only one of input, base64 and blob");
    return ERR_OK;
}

/* A parsed line can take eighty times the memory of its text. */
static size_t memory_of(json_t *value) /* NOLINT(misc-no-recursion): Jansson limits the depth */
{
    size_t bytes = (json_is_object(value) ? OBJECT_BYTES : VALUE_BYTES) + json_string_length(value);

    for (size_t i = 0; i < json_array_size(value); i++)
        bytes += memory_of(json_array_get(value, i));
    for (void *at = json_object_iter(value); at; at = json_object_iter_next(value, at))
        bytes += strlen(json_object_iter_key(at)) + memory_of(json_object_iter_value(at));
    return bytes;
}

static enum err read_line(struct batch_parser *p, struct fault *why)
{
    const char  *text = p->text.data + p->at, *range;
    size_t       mark = encoding_mark_len(text, p->line_len);
    json_error_t error;
    enum err     e;

    if (p->is_cut || p->line_len > p->line_max)
        return fault_set(why, ERR_TOO_LARGE,
                         "the line has more than %zu bytes; upload a large input with PUT /blobs, and name it as blob",
                         p->line_max);
    p->line = verbatim_load(text + mark, p->line_len - mark, &error);
    if (!p->line && json_error_code(&error) == json_error_invalid_utf8)
        return fault_set(why, ERR_JSON, "the line is not UTF-8 (%.120s); save the file as UTF-8", error.text);
    if (!json_is_object(p->line))
        return fault_set(why, ERR_JSON, "the line is not a JSON object: %.120s; write one object per line",
                         p->line ? "it begins with another value" : error.text);
    e = check_members(p->line, why);
    range = json_string_value(json_object_get(p->line, "array"));
    p->is_array = range;
    p->line_memory = range ? memory_of(p->line) : 0;
    if (p->line_memory > p->line_len + PARSED_SLACK)
        buf_append(&p->source, text + mark, p->line_len - mark);
    if (!e && range && !amount_read_range(range, &p->index, &p->last))
        e = fault_set(why, ERR_PARAM, "array is '%.60s'; use a range such as 1-1000, up to %d, without leading zeros",
                      range, ARRAY_MAX);
    if (e)
        p->index = p->last = 0;
    return e;
}

/* Returns text with each INDEX replaced by the job's number. */
static const char *fill_in(struct batch_parser *p, const char *text, struct buf *out)
{
    const char *at = p->is_array ? strstr(text, INDEX) : NULL;

    if (!at)
        return text;
    out->len = 0;
    for (; at; text = at + strlen(INDEX), at = strstr(text, INDEX)) {
        buf_append(out, text, (size_t)(at - text));
        buf_printf(out, "%" PRId64, p->index);
    }
    buf_append(out, text, strlen(text) + 1);
    return out->data;
}

static const char *print(struct batch_parser *p, const json_t *value)
{
    p->printed.len = 0;
    verbatim_put(value, &p->printed);
    return p->printed.data;
}

/* Passes the number as written. JSON has one number type, so an integer parameter gets 1e3 as 1000. */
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

static enum err set_param(struct batch_parser *p, set_param_fn *set, void *job, const char *name, const json_t *value,
                          struct fault *why)
{
    char number[32];

    switch (verbatim_typeof(value)) {
    case JSON_STRING:
        return set(job, name, fill_in(p, json_string_value(value), &p->value), why);
    case JSON_INTEGER:
        snprintf(number, sizeof number, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
        return set(job, name, number, why);
    case JSON_REAL:
        return set_real(set, job, name, print(p, value), why);
    case JSON_TRUE:
    case JSON_FALSE:
        return set(job, name, json_is_true(value) ? "1" : "0", why);
    default:
        return fault_set(why, ERR_JSON, "the parameter %.60s must be a text, a number or a list of them", name);
    }
}

/* A list repeats the parameter. */
static enum err each_param(const struct job_spec *spec, set_param_fn *set, void *job, struct fault *why)
{
    struct batch_parser *p = spec->ctx;
    json_t              *params = json_object_get(p->line, "params");
    enum err             e = ERR_OK;

    for (void *at = json_object_iter(params); at && !e; at = json_object_iter_next(params, at)) {
        const char   *name = json_object_iter_key(at);
        const json_t *value = json_object_iter_value(at);

        if (json_typeof(value) != JSON_ARRAY)
            e = set_param(p, set, job, name, value, why);
        for (size_t i = 0; i < json_array_size(value) && !e; i++)
            e = set_param(p, set, job, name, json_array_get(value, i), why);
    }
    return e;
}

static enum err read_input(struct batch_parser *p, struct job_spec *out, struct fault *why)
{
    const json_t *input = json_object_get(p->line, "input"), *blob = json_object_get(p->line, "blob");
    const char   *base64 = json_string_value(json_object_get(p->line, "base64"));

    p->input.len = 0;
    if (input) {
        out->type = json_is_object(input) ? "application/json" : NULL;
        out->input = fill_in(p, out->type ? print(p, input) : json_string_value(input), &p->input);
        out->len = strlen(out->input);
        return ERR_OK;
    }
    out->blob = blob ? fill_in(p, json_string_value(blob), &p->input) : NULL;
    if (base64 && !base64_read(base64, &p->input))
        return fault_set(why, ERR_BODY, "base64 is malformed (RFC 4648, section 4)");
    if (!blob) {
        out->input = p->input.data;
        out->len = p->input.len;
    }
    return ERR_OK;
}

enum err batch_parser_next(struct batch_parser *p, struct job_spec *out, struct fault *why)
{
    enum err e = ERR_OK;

    if (p->index < p->last) {
        p->index++;
        p->line = p->line ? p->line : verbatim_load(p->source.data, p->source.len, NULL);
    } else {
        json_decref(p->line);
        p->line = NULL;
        buf_free(&p->source);
        p->index = p->last = 0;
        e = read_line(p, why);
        p->is_read = true;
        drop_line(p);
        find_line(p);
    }
    *out = (struct job_spec){.each = each_param, .ctx = p};
    if (!e) {
        out->kind = json_string_value(json_object_get(p->line, "kind"));
        e = read_input(p, out, why);
    }
    return e;
}

static size_t trim_buffer(struct buf *b)
{
    if (b->cap > KEPT_BYTES)
        buf_free(b);
    return b->cap;
}

size_t batch_parser_trim(struct batch_parser *p)
{
    size_t bytes = trim_buffer(&p->input) + trim_buffer(&p->value) + trim_buffer(&p->printed);

    if (p->index >= p->last || p->source.len) {
        json_decref(p->line);
        p->line = NULL;
        p->line_memory = 0;
    }
    if (p->index >= p->last)
        buf_free(&p->source);
    if (p->at == p->text.len) {
        p->at = p->text.len = 0;
        (void)trim_buffer(&p->text);
    }
    return bytes + p->line_memory + p->source.len + p->text.cap;
}

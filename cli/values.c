/* SPDX-License-Identifier: Apache-2.0 */
/* values.c - finds the stored value that a placeholder stands for, and takes a part of it. */
#include "cli/values.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/str.h"

#define DIGITS "0123456789"

static const char *const suffixes[] = {
    [PART_STEM] = "/.", [PART_FOLDER] = "//", [PART_BASE] = "/", [PART_NO_EXTENSION] = "."};

/* ---- parts of a path ---- */

enum value_part values_cut_suffix(const char *name, size_t *len)
{
    for (enum value_part part = PART_STEM; part <= PART_NO_EXTENSION; part++) {
        size_t suffix_len = strlen(suffixes[part]);

        if (*len >= suffix_len && starts_with(name + *len - suffix_len, suffixes[part])) {
            *len -= suffix_len;
            return part;
        }
    }
    return PART_WHOLE;
}

static size_t trim_slashes(const char *path, size_t len)
{
    while (len > 1 && path[len - 1] == '/')
        len--;
    return len;
}

/* As dirname(1). */
static char *folder_of(const char *path)
{
    const char *slash = memrchr(path, '/', trim_slashes(path, strlen(path)));

    return slash ? xmemdup(path, trim_slashes(path, (size_t)(slash - path) + 1)) : xstrdup(".");
}

char *values_part(const char *value, enum value_part part)
{
    const char *slash = strrchr(value, '/'), *base = slash ? slash + 1 : value;
    const char *start = part == PART_BASE || part == PART_STEM ? base : value;
    const char *dot = part == PART_NO_EXTENSION || part == PART_STEM ? strrchr(base, '.') : NULL;

    if (part == PART_FOLDER)
        return folder_of(value);
    return dot ? xmemdup(start, (size_t)(dot - start)) : xstrdup(start);
}

/* ---- finding a value ---- */

/* True if the quoted command has `--OPTION {number` or `OPTION={number`. */
static bool gives_list_to(const char *command, const char *option, long number)
{
    for (const char *at = command; *option && (at = strstr(at, option)); at++) {
        const char *start = at, *after = at + strlen(option);

        while (start > command && start[-1] == '-')
            start--;
        if (start > command && strchr(" '", start[-1]) &&
            (starts_with(after, "={") || (start < at && (starts_with(after, " {") || starts_with(after, " '{")))) &&
            strtol(strchr(after, '{') + 1, NULL, 10) == number)
            return true;
    }
    return false;
}

/* A sweep stores a list under the name of its option, or else as argN. It adds _ to a name that is taken, and then
 * the option no longer tells which value is meant. */
static const json_t *find_list(const struct job_values *job, long number)
{
    char          name[256];
    const char   *option;
    const json_t *value;

    snprintf(name, sizeof name, "arg%ld", number);
    if ((value = json_object_get(job->values, name)))
        return value;
    json_object_foreach((json_t *)job->values, option, value)
    {
        snprintf(name, sizeof name, "%s_", option);
        if ((number == 1 && json_object_size(job->values) == 1) ||
            (gives_list_to(job->command, option, number) && !json_object_get(job->values, name)))
            return value;
    }
    return NULL;
}

/* Returns NULL unless exactly one value has the name in some case. */
static const json_t *find_in_any_case(const json_t *values, const char *name)
{
    const char   *key;
    const json_t *value, *found = NULL;
    int           count = 0;

    json_object_foreach((json_t *)values, key, value)
    {
        if (!strcasecmp(key, name)) {
            found = value;
            count++;
        }
    }
    return count == 1 ? found : NULL;
}

/* The result is owned, or NULL. */
static char *find_value(const struct job_values *job, const char *name, size_t len)
{
    char         *key = xmemdup(name, len);
    const json_t *value = json_object_get(job->values, key);

    if (!value && strcmp(key, "index") != 0)
        value = find_in_any_case(job->values, key);
    free(key);
    if (!value && strspn(name, DIGITS) == len && (len || json_object_size(job->values) == 1))
        value = find_list(job, len ? strtol(name, NULL, 10) : 1);
    if (value)
        return json_is_string(value) ? xstrdup(json_string_value(value)) : json_dumps(value, JSON_ENCODE_ANY);
    return job->index && span_is(name, len, "index") ? xprintf("%lld", (long long)job->index) : NULL;
}

/* A value that is called "a." wins over a part of "a". The result is owned, or NULL. */
static char *find_part(const struct job_values *job, const char *name, size_t len)
{
    char           *whole = find_value(job, name, len), *text;
    enum value_part part = values_cut_suffix(name, &len);

    if (whole)
        return whole;
    whole = find_value(job, name, len);
    text = whole ? values_part(whole, part) : NULL;
    free(whole);
    return text;
}

/* ---- filling ---- */

/* *len includes the braces. */
static const char *find_placeholder(const char *text, size_t *len)
{
    for (const char *at = text; (at = strchr(at, '{')); at++) {
        *len = 2 + strcspn(at + 1, "{}\"");
        if (at[*len - 1] == '}' && (at == text || at[-1] != '$'))
            return at;
    }
    return NULL;
}

static enum err refuse(const struct job_values *job, const char *braces, size_t len, struct fault *why)
{
    json_t    *values = (json_t *)job->values;
    struct buf known = {0};

    for (void *member = json_object_iter(values); member; member = json_object_iter_next(values, member))
        buf_printf(&known, "%s{%.60s}", known.len ? ", " : "", json_object_iter_key(member));
    if (job->index && !json_object_get(values, "index"))
        buf_printf(&known, "%s{index}", known.len ? ", " : "");
    fault_set(why, ERR_PARAM, "%.*s stands for nothing; %s%s", (int)len, braces,
              known.len ? "the placeholders are " : "only the jobs of a sweep have values",
              known.len ? known.data : "");
    buf_free(&known);
    return ERR_PARAM;
}

bool values_has_placeholder(const char *text) { return find_placeholder(text, &(size_t){0}); }

enum err values_fill(const char *text, const struct job_values *job, struct buf *out, struct fault *why)
{
    size_t len;

    for (const char *at; (at = find_placeholder(text, &len)); text = at + len) {
        char *value = find_part(job, at + 1, len - 2);

        if (!value)
            return refuse(job, at, len, why);
        buf_printf(out, "%.*s%s", (int)(at - text), text, value);
        free(value);
    }
    buf_printf(out, "%s", text);
    return ERR_OK;
}

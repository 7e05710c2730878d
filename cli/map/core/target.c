/* SPDX-License-Identifier: Apache-2.0 */
/* target.c - see the header. */
#include "cli/map/core/target.h"

#include <inttypes.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/map/core/names.h"
#include "cli/query.h"
#include "common/job/job_options.h"
#include "common/net/url.h"
#include "common/sys/quote.h"
#include "common/text.h"

#define VALUE_BYTES 1000 /* of a file's name in `values`; escaped, it still fits into a request line */

bool target_is_of_kind(const char *target, const char *kind)
{
    size_t len = strlen(kind);

    return !strncmp(target, kind, len) && (!target[len] || target[len] == '?');
}

/* Where the value of a parameter begins; NULL: the target has none of this name. */
static const char *find_param(const char *target, const char *name)
{
    size_t len = strlen(name);

    for (const char *at = strchr(target, '?'); at; at = strchr(at, '&'))
        if (!strncmp(++at, name, len) && at[len] == '=')
            return at + len + 1;
    return NULL;
}

static void put_limit(struct buf *out, const char *name, int64_t value)
{
    char text[24];

    snprintf(text, sizeof text, "%" PRId64, value);
    if (value)
        query_put(out, name, text);
}

void target_put(const char *target, const struct try_limits *limits, struct buf *out)
{
    buf_text(out, target);
    put_limit(out, "attempts", limits->attempts);
    put_limit(out, "timeout", limits->timeout_s);
}

void target_put_clean(const char *text, struct buf *out)
{
    while (*text) {
        size_t len = text_is_control(*text) ? 0 : text_character(text, TEXT_ENDED);

        buf_append(out, len ? text : "_", len ? len : 1);
        text += len ? len : 1;
    }
    buf_append(out, "", 1);
}

/* Shortens a text to `most` bytes in place. Its end stays, because that tells files apart. */
static const char *keep_end(char *text, size_t most)
{
    size_t len = strlen(text), from;

    if (len <= most)
        return text;
    for (from = len - most + 3; !text_character(text + from, TEXT_ENDED);)
        from++;
    return memset(text + from - 3, '.', 3);
}

/* The last part of a name, and "_" for what a terminal or an option parser would take amiss. That of a key may also be
 * too long for a file, "." or "..". */
char *target_input_name(const char *name)
{
    const char *slash = strrchr(name, '/');
    struct buf  fit = {0};
    char       *kept;

    target_put_clean(slash ? slash + 1 : name, &fit);
    if (*fit.data == '-' || !strcmp(fit.data, ".") || !strcmp(fit.data, ".."))
        *fit.data = '_';
    kept = xstrdup(keep_end(fit.data, NAME_MAX));
    buf_free(&fit);
    return kept;
}

void target_put_file(const char *request, const char *group, const char *name, struct buf *out)
{
    buf_text(out, request);
    query_put(out, "group", group);
    if ((target_is_of_kind(request, "command") || target_is_of_kind(request, "run")) && !find_param(request, "name")) {
        char *input = target_input_name(name);

        query_put(out, "name", input);
        free(input);
    }
}

/* option: "job.NAME". The prefix keeps it apart from a parameter that a listed command declares. */
static void put_option(const char *target, const char *option, const char *value, struct buf *out)
{
    if (!find_param(target, option) && !find_param(target, strchr(option, '.') + 1))
        query_put(out, option, value);
}

void target_put_identity(const char *target, const char *name, uint32_t place, struct buf *out)
{
    struct buf clean = {0}, values = {0};
    char       index[16];

    target_put_clean(name, &clean);
    buf_text(&values, "{\"file\":");
    buf_json(&values, keep_end(clean.data, VALUE_BYTES));
    buf_printf(&values, "}");
    put_option(target, "job.values", values.data, out);
    put_option(target, "job.label", keep_end(clean.data, (size_t)job_options[JOB_OPTION_label].most), out);
    snprintf(index, sizeof index, "%" PRIu32, place);
    if (place)
        put_option(target, "job.index", index, out);
    buf_free(&clean);
    buf_free(&values);
}

static bool is_named(const char *param, const char *name)
{
    return !strncmp(param, name, strlen(name)) && param[strlen(name)] == '=';
}

/* Appends the parameters that have another name. from: the '?' or '&' before the first, or NULL. */
static void put_others(const char *from, const char *name, struct buf *out)
{
    for (const char *at = from; at; at = strchr(at, '&'))
        if (!is_named(++at, name))
            buf_printf(out, "%c%.*s", memchr(out->data, '?', out->len) ? '&' : '?', (int)strcspn(at, "&"), at);
}

/* The data of --with precedes `program`, unlike data that the user gave as a parameter. Returns the '?' or '&' after it,
 * or NULL without parameters. */
static const char *skip_sent_data(const char *target)
{
    const char *start = strchr(target, '?'), *at = start;

    while (at && is_named(at + 1, "data"))
        at = strchr(at + 1, '&');
    return at && target_is_of_kind(target, "run") && is_named(at + 1, "program") ? at : start;
}

char *target_with_program(const char *target, const char *program, char *const *data)
{
    struct buf out = {0};

    buf_text(&out, "run");
    for (; data && *data; data++)
        query_put(&out, "data", *data);
    if (program)
        query_put(&out, "program", program);
    put_others(skip_sent_data(target), "program", &out);
    return buf_detach(&out);
}

bool target_has_data(const char *target) { return skip_sent_data(target) != strchr(target, '?'); }

bool target_has_program(const char *target)
{
    return target_is_of_kind(target, "run") && find_param(target, "program");
}

char *target_without(const char *target, const char *name)
{
    struct buf out = {0};

    buf_printf(&out, "%.*s", (int)strcspn(target, "?"), target);
    put_others(strchr(target, '?'), name, &out);
    return buf_detach(&out);
}

/* Reverses query_escape for len bytes. Owned. */
static char *unescape(const char *escaped, size_t len)
{
    char *word = xmalloc(len + 1);

    (void)url_unescape(escaped, escaped + len, word, len + 1);
    return word;
}

char *target_value(const char *target, const char *name, int index)
{
    for (const char *at = strchr(target, '?'); at; at = strchr(at, '&'))
        if (is_named(++at, name) && !index--)
            return unescape(at + strlen(name) + 1, strcspn(at, "&") - strlen(name) - 1);
    return NULL;
}

char **target_words(const char *target)
{
    char **words = NULL;

    for (int i = 0; !i || words[i - 1]; i++) {
        words = xrealloc(words, ((size_t)i + 1) * sizeof *words);
        words[i] = target_value(target, "arg", i);
    }
    return words;
}

char *target_split_variables(const char *request, char *const *variables, void (*each)(void *ctx, const char *pair),
                             void *ctx)
{
    struct buf all = {};
    char      *value, *unnamed, *rest;

    if (!target_is_of_kind(request, "run")) /* a listed command may have a parameter called variable */
        return xstrdup(request);
    rest = target_without(request, TARGET_INHERITED);
    buf_text(&all, rest);
    free(rest);
    for (int i = 0; (value = target_value(request, TARGET_INHERITED, i)); i++) {
        (void)!query_put_pair(&all, value);
        free(value);
    }
    request = query_text(&all);
    for (int i = 0; (value = target_value(request, "set", i)); i++) { /* also from --param set=NAME=VALUE */
        each(ctx, value);
        free(value);
    }
    for (int i = 0; (value = target_value(request, "variable", i)); i++) {
        for (char *const *pair = variables; *pair; pair++)
            if (is_named(*pair, value))
                each(ctx, *pair);
        free(value);
    }
    unnamed = target_without(request, "variable");
    rest = target_without(unnamed, "set");
    free(unnamed);
    buf_free(&all);
    return rest;
}

/* Appends a space and the word of len bytes, which query_escape has written. */
static void put_word(const char *escaped, size_t len, struct buf *out)
{
    char *word = unescape(escaped, len);

    buf_text(out, " ");
    quote_words(out, (const char *const[]){word}, 1);
    free(word);
}

void target_put_words(const char *target, struct buf *out)
{
    bool       is_run = target_is_of_kind(target, "run");
    struct buf command = {0};

    if (!is_run) {
        buf_text(out, " --kind");
        put_word(target, strcspn(target, "?"), out);
    }
    for (const char *at = skip_sent_data(target); at; at = strchr(at, '&')) {
        size_t len = strcspn(++at, "&");

        if (is_run && !strncmp(at, "arg=", 4)) {
            put_word(at + 4, len - 4, &command);
        } else if (is_run && is_named(at, "variable")) {
            buf_text(out, " --set");
            put_word(at + strlen("variable="), len - strlen("variable="), out);
        } else if (!is_run || !(is_named(at, "program") || is_named(at, TARGET_INHERITED))) {
            buf_text(out, " --param");
            put_word(at, len, out);
        }
    }
    if (command.len)
        buf_printf(out, " --%.*s", (int)command.len, command.data);
    buf_free(&command);
}

bool target_has_pictures(const char *target) { return target_is_of_kind(target, "image"); }

const char *target_result_type(const char *target)
{
    const char *ops = find_param(target, "ops"), *format = ops ? strstr(ops, "convert:") : NULL;

    if (target_is_of_kind(target, "hash") || target_is_of_kind(target, "spin"))
        return "application/json";
    if (!format || !target_is_of_kind(target, "image"))
        return "";
    format += strlen("convert:");
    return names_type_of(format, strcspn(format, ",&"));
}

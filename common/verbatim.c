/* SPDX-License-Identifier: Apache-2.0 */
/* verbatim.c - adds and removes quotes around JSON numbers. Jansson still checks the syntax. */
#include "common/verbatim.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#define NUL_ESCAPE "\\u0000"
#define NUL_ESCAPE_LEN (sizeof NUL_ESCAPE - 1)
#define EXACT_LEN_MAX 18 /* an integer of this length fits 64 bits */

static bool is_nul_escape(const char *at, const char *end)
{
    return (size_t)(end - at) >= NUL_ESCAPE_LEN && memcmp(at, NUL_ESCAPE, NUL_ESCAPE_LEN) == 0;
}

/* Returns the end of the string that opens at `at`. Sets *has_nul if the string contains an escaped NUL. */
static const char *skip_string(const char *at, const char *end, bool *has_nul)
{
    for (at++; at < end && *at != '"'; at++)
        if (*at == '\\' && at + 1 < end)
            *has_nul |= is_nul_escape(at++, end);
    return at < end ? at + 1 : end;
}

static const char *skip_digits(const char *at, const char *end)
{
    while (at < end && isdigit((unsigned char)*at))
        at++;
    return at;
}

/* The end of the longest JSON number that starts at `at`; `at` if none does. */
static const char *skip_number(const char *at, const char *end)
{
    const char *digits = at + (*at == '-'), *stop = skip_digits(digits, end);

    if (stop == digits)
        return at;
    if (*digits == '0')
        stop = digits + 1;
    if (stop < end && *stop == '.' && skip_digits(stop + 1, end) > stop + 1)
        stop = skip_digits(stop + 1, end);
    if (end - stop < 2 || (*stop != 'e' && *stop != 'E'))
        return stop;
    digits = stop + 1 + (stop[1] == '+' || stop[1] == '-');
    return skip_digits(digits, end) > digits ? skip_digits(digits, end) : stop;
}

/* Whether Jansson prints this number as it is written. */
static bool is_exact(const char *at, const char *end)
{
    bool is_negative = *at == '-';

    return end - at <= EXACT_LEN_MAX && skip_digits(at + is_negative, end) == end && !(is_negative && at[1] == '0');
}

/* Copies the text with inexact numbers quoted. False if there are none, or if a string has a NUL, which Jansson must
 * refuse. */
static bool quote_numbers(const char *at, const char *end, struct buf *out)
{
    const char *copied = at;
    bool        has_nul = false;

    for (const char *next; at < end; at = next == at ? at + 1 : next) {
        next = *at == '"' ? skip_string(at, end, &has_nul) : skip_number(at, end);
        if (*at == '"' || next == at || is_exact(at, next))
            continue;
        buf_append(out, copied, (size_t)(at - copied));
        buf_text(out, "\"" NUL_ESCAPE);
        buf_append(out, at, (size_t)(next - at));
        buf_text(out, "\"");
        copied = next;
    }
    if (!out->len || has_nul)
        return false;
    buf_append(out, copied, (size_t)(end - copied));
    return true;
}

json_t *verbatim_load(const char *text, size_t len, json_error_t *error)
{
    struct buf quoted = {0};
    json_t    *document = NULL;

    if (len && quote_numbers(text, text + len, &quoted))
        document = json_loadb(quoted.data, quoted.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
    buf_free(&quoted);
    /* After a failure, parses the original text, so that the error quotes what the user wrote. */
    return document ? document : json_loadb(text, len, JSON_REJECT_DUPLICATES, error);
}

json_type verbatim_typeof(const json_t *value)
{
    return json_string_length(value) && !*json_string_value(value) ? JSON_REAL : json_typeof(value);
}

void verbatim_put(const json_t *value, struct buf *out)
{
    char       *text = json_dumps(value, JSON_COMPACT | JSON_ENCODE_ANY);
    const char *end = text + strlen(text), *copied = text;

    for (const char *at = text; (at = strchr(at, '"'));) {
        bool        is_number = false;
        const char *next = skip_string(at, end, &is_number);

        if (is_number) {
            buf_append(out, copied, (size_t)(at - copied));
            at += 1 + NUL_ESCAPE_LEN;
            buf_append(out, at, (size_t)(next - 1 - at));
            copied = next;
        }
        at = next;
    }
    buf_printf(out, "%s", copied);
    free(text);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* quote_code.c - quotes a path inside a string literal of Python, Perl, JavaScript or a similar language. */
#include "common/sys/quote_impl.h"

#include <ctype.h>
#include <string.h>

#include "common/str.h"

/* The literal that is open at the end of a text. */
struct literal {
    const char *quote; /* its opening quote; NULL: no literal is open */
    size_t      width; /* 1, or 3 for triple quotes */
};

static struct literal find_open(const struct literals *l, const char *text)
{
    struct literal open = {0};
    const char    *at = text;

    for (; *at; at++) {
        if (*at == '\\' && at[1]) {
            at++;
        } else if (open.quote && strncmp(at, open.quote, open.width) == 0) {
            at += open.width - 1;
            open.quote = NULL;
        } else if (!open.quote && starts_with(at, l->comment) && (at == text || isspace((unsigned char)at[-1]))) {
            at += strcspn(at, "\n") - 1;
        } else if (!open.quote && (*at == '"' || *at == '\'' || (*at == '`' && l->backtick != BACKTICK_OTHER))) {
            open = (struct literal){at, l->has_prefixes && at[1] == *at && at[2] == *at ? 3 : 1};
            at += open.width - 1;
        }
    }
    /* A quote in a regular expression can mislead the scan, so assume that one just before the path opens a literal. */
    if (!open.quote && at > text && strchr("'\"", at[-1]))
        open = (struct literal){at - 1, 1};
    return open;
}

/* Finds a string prefix such as Python's r or f. */
static const char *find_prefix(const char *text, const char *quote)
{
    while (quote > text && quote[-1] && strchr("rRfFbB", quote[-1]))
        quote--;
    return quote;
}

/* Returns true if the literal at `end` is the first argument of a function that runs a shell line. The functions of
 * subprocess accept a string with arguments only as a shell line. */
static bool is_shell_line(const char *text, const char *end)
{
    static const char *const functions[] = {
        "system",       "popen",      "Popen",          "getoutput",  "getstatusoutput", "pipe",       "execSync",
        "check_output", "check_call", "subprocess.run", "shell_exec", "subprocess.call", "shlex.split"};

    while (end > text && strchr("( \n", end[-1]))
        end--;
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        if ((size_t)(end - text) >= strlen(functions[i]) && starts_with(end - strlen(functions[i]), functions[i]))
            return true;
    return false;
}

static bool quote_in_shell_literal(const char *contents, struct buf *path, struct level level)
{
    struct buf line = {0};
    bool       is_quoted;

    for (; *contents; contents++) {
        contents += *contents == '\\' && contents[1] && strchr("\\'\"", contents[1]);
        buf_append(&line, contents, 1);
    }
    is_quoted = quote_in_shell(quote_text(&line), path, level);
    buf_free(&line);
    return is_quoted;
}

static bool has_letter(const char *from, const char *to, char letter)
{
    return memchr(from, letter, (size_t)(to - from)) || memchr(from, toupper(letter), (size_t)(to - from));
}

bool quote_in_code(const struct literals *l, const char *before, struct buf *path, struct level level)
{
    struct literal open = find_open(l, before);
    const char    *prefix;
    char           quote[2] = {0};

    if (strpbrk(quote_text(path), "\n\r"))
        return false;
    if (!open.quote) /* a comment, or an unknown form of string */
        return !strpbrk(quote_text(path), "'\"`\\$@#(){}[]<>|!");
    *quote = *open.quote;
    prefix = l->has_prefixes ? find_prefix(before, open.quote) : open.quote;
    if (((*quote == '`' && l->backtick == BACKTICK_SHELL) ||
         (open.quote[open.width] && is_shell_line(before, prefix))) &&
        !quote_in_shell_literal(open.quote + open.width, path, quote_deeper(level)))
        return false;
    if (has_letter(prefix, open.quote, 'f')) {
        quote_each(path, "{", "{", "");
        quote_each(path, "}", "}", "");
    }
    if (has_letter(prefix, open.quote, 'r')) /* a raw string cannot contain its own quote */
        return !strchr(quote_text(path), *quote) && (!path->len || path->data[path->len - 1] != '\\');
    quote_each(path, "\\", "\\", "");
    quote_each(path, quote, "\\", "");
    if (*quote != '\'')
        quote_each(path, *quote == '`' && l->backtick == BACKTICK_TEMPLATE ? "$" : l->interpolated, "\\", "");
    return true;
}

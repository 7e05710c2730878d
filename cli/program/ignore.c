/* SPDX-License-Identifier: Apache-2.0 */
/* ignore.c - matches .gitignore patterns one path component ("part") at a time; "**" matches any number of parts.
 *
 * fnmatch(3) reads sets such as [c-a] and [[.a.]] differently from git. */
#include "cli/program/ignore.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/textfile.h"

#define FILE_MAX (1 << 20)

/* Each with the first and last byte of its ranges. */
static const char *const classes[] = {
    "[:alnum:]09AZaz",   "[:alpha:]AZaz",       "[:blank:]\t\t  ", "[:cntrl:]\1\37\177\177",
    "[:digit:]09",       "[:graph:]!~",         "[:lower:]az",     "[:print:] ~",
    "[:punct:]!/:@[`{~", "[:space:]\t\n\r\r  ", "[:upper:]AZ",     "[:xdigit:]09AFaf"};

/* Length of the line without unescaped trailing spaces. */
static size_t length_of(const char *line)
{
    size_t end = strcspn(line, "\r\n"), len = 0;

    for (size_t i = 0; i < end; i++) {
        bool is_escape = line[i] == '\\' && i + 1 < end;

        i += is_escape;
        if (is_escape || line[i] != ' ')
            len = i + 1;
    }
    return len;
}

void ignore_add(struct ignore *i, const char *line, const char *base)
{
    struct ignore_rule rule = {0};
    size_t             len = length_of(line);

    if (!len || *line == '#')
        return;
    if (*line == '!') {
        rule.is_negated = true;
        line++, len--;
    }
    if (len && line[len - 1] == '/') {
        rule.is_for_folders = true;
        len--;
    }
    rule.is_anchored = memchr(line, '/', len);
    if (len && *line == '/')
        line++, len--;
    if (!len || line[len - 1] == '/') /* no path has an empty part */
        return;
    rule.pattern = strndup(line, len);
    rule.base = xstrdup(base);
    i->rules = xrealloc(i->rules, (i->count + 1) * sizeof *i->rules);
    i->rules[i->count++] = rule;
}

enum err ignore_read(struct ignore *i, const char *file, const char *base, struct fault *why)
{
    struct buf   text = {0};
    struct stat  s;
    struct fault inner;
    enum err     e = ERR_OK;

    if (stat(file, &s) ? errno != EACCES : !S_ISREG(s.st_mode))
        return ERR_OK;
    if (textfile_read(file, FILE_MAX, &text, &inner))
        e = fault_set(why, ERR_IO, "%s. Nothing was sent: the files that it leaves out may be secret", inner.detail);
    for (char *line = text.data; !e && *line; line += strcspn(line, "\n"), line += *line == '\n')
        ignore_add(i, line, base);
    buf_free(&text);
    return e;
}

/* Consumes one byte, which may be escaped. Returns 0 at the end. */
static unsigned char take_byte(const char **at)
{
    *at += **at == '\\';
    return **at ? (unsigned char)*(*at)++ : 0;
}

/* Sets *is_found if a set's byte, range or class at `at` has c. Returns its end, or NULL if it is malformed. */
static const char *match_member(const char *at, unsigned char c, bool *is_found)
{
    size_t len = at[0] == '[' && at[1] == ':' ? strcspn(at, "]") + 1 : 0;

    if (len < strlen("[::]") || at[len - 2] != ':') {
        unsigned char first = take_byte(&at), last = first;

        if (at[0] == '-' && at[1] != ']') {
            at++;
            last = take_byte(&at);
        }
        *is_found |= c == first || (first < c && c <= last);
        return last ? at : NULL;
    }
    for (size_t i = 0; i < sizeof classes / sizeof *classes; i++)
        if (strncmp(at, classes[i], len) == 0) {
            for (const char *range = classes[i] + len; *range; range += 2)
                *is_found |= range[0] <= c && c <= range[1];
            return at + len;
        }
    return NULL;
}

/* If the byte, "?" or set at `at` matches c, returns its end, else NULL. */
static const char *match_byte(const char *at, unsigned char c)
{
    bool is_negated, is_found = false;

    if (*at == '?')
        return at + 1;
    if (*at != '[')
        return take_byte(&at) == c ? at : NULL;
    is_negated = at[1] == '!' || at[1] == '^';
    at += 1 + is_negated;
    do
        at = match_member(at, c, &is_found);
    while (at && *at != ']');
    return at && is_found != is_negated ? at + 1 : NULL;
}

/* If the first parts of pattern and path match, returns the rest of the pattern, else NULL. */
static const char *match_part(const char *pattern, const char *path)
{
    const char *after_star = NULL, *retry = NULL;

    while (*path && *path != '/') {
        if (*pattern == '*') {
            after_star = ++pattern;
            retry = path;
        } else if (!(pattern = match_byte(pattern, (unsigned char)*path++))) {
            if (!after_star)
                return NULL;
            pattern = after_star;
            path = ++retry;
        }
    }
    pattern += strspn(pattern, "*");
    return !*pattern || take_byte(&pattern) == '/' ? pattern : NULL;
}

static const char *next_part(const char *path)
{
    path += strcspn(path, "/");
    return path + (*path == '/');
}

/* Only the last "**" backtracks, so the time is at most the product of both lengths. */
static bool is_match(const char *pattern, const char *path)
{
    const char *after_stars = NULL, *retry = NULL;

    while (*path) {
        size_t      stars = strspn(pattern, "*");
        const char *rest = pattern + stars;

        if (stars >= 2 && !*rest)
            return true;
        if (stars >= 2 && take_byte(&rest) == '/') {
            path = retry = pattern[stars] == '/' ? path : next_part(path); /* before "\/", at least one part */
            pattern = after_stars = rest;
        } else if ((rest = match_part(pattern, path))) {
            pattern = rest;
            path = next_part(path);
        } else if (after_stars) {
            pattern = after_stars;
            path = retry = next_part(retry);
        } else {
            return false;
        }
    }
    return !*pattern;
}

static bool rule_matches(const struct ignore_rule *r, const char *path, bool is_folder)
{
    size_t      base = strlen(r->base);
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;

    if ((r->is_for_folders && !is_folder) || strncmp(path, r->base, base) != 0)
        return false;
    return is_match(r->pattern, r->is_anchored ? path + base : name);
}

bool ignore_has(const struct ignore *i, const char *path, bool is_folder)
{
    for (size_t n = i->count; n-- > 0;)
        if (rule_matches(&i->rules[n], path, is_folder))
            return !i->rules[n].is_negated;
    return false;
}

void ignore_free(struct ignore *i)
{
    for (size_t n = 0; n < i->count; n++) {
        free(i->rules[n].base);
        free(i->rules[n].pattern);
    }
    free(i->rules);
    *i = (struct ignore){0};
}

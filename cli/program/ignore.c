/* SPDX-License-Identifier: Apache-2.0 */
/* ignore.c - matches .gitignore patterns one path component ("part") at a time; "**" matches any number of parts. */
#include "cli/program/ignore.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/textfile.h"

#define FILE_MAX (1 << 20)
#define PART_BYTES 256 /* no file name is longer */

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

    if (stat(file, &s) || !S_ISREG(s.st_mode))
        return ERR_OK;
    if (textfile_read(file, FILE_MAX, &text, &inner))
        e = fault_set(why, ERR_IO, "%s. Nothing was sent: the files that it leaves out may be secret", inner.detail);
    for (char *line = text.data; !e && *line; line += strcspn(line, "\n"), line += *line == '\n')
        ignore_add(i, line, base);
    buf_free(&text);
    return e;
}

/* Returns the "]" that closes the "[" at `at`, or NULL. */
static const char *end_of_set(const char *at)
{
    at += 1 + (at[1] == '!' || at[1] == '^');
    for (at += *at == ']'; *at && *at != ']'; at++) {
        size_t class = strncmp(at, "[:", 2) == 0 ? 2 + strspn(at + 2, "abcdefghijklmnopqrstuvwxyz") : 0;

        if (class && strncmp(at + class, ":]", 2) == 0)
            at += class + 1;
        else if (*at == '\\' && at[1])
            at++;
    }
    return *at ? at : NULL;
}

/* Returns the first slash outside brackets, or the end. NULL if a bracket is unclosed: git then matches nothing. */
static const char *end_of_part(const char *at)
{
    for (; *at && *at != '/'; at++) {
        if (*at == '\\' && at[1] && at[1] != '/')
            at++;
        else if (*at == '[' && !(at = end_of_set(at)))
            return NULL;
    }
    return at;
}

/* If the first parts of pattern and path match, returns the rest of the pattern, else NULL. */
static const char *match_part(const char *pattern, const char *path)
{
    const char *end = end_of_part(pattern);
    size_t      len = strcspn(path, "/");
    char        one[PART_BYTES], other[PART_BYTES];

    if (!end || end - pattern >= PART_BYTES || len >= PART_BYTES)
        return NULL;
    memcpy(one, pattern, (size_t)(end - pattern));
    memcpy(other, path, len);
    one[end - pattern] = other[len] = '\0';
    return fnmatch(one, other, 0) == 0 ? end + (*end == '/') : NULL;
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
        const char *rest;

        if (stars >= 2 && !pattern[stars])
            return true;
        if (stars >= 2 && pattern[stars] == '/') {
            pattern = after_stars = next_part(pattern);
            retry = path;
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

/* SPDX-License-Identifier: Apache-2.0 */
/* ignore.c - see the header. A pattern is compared part by part: "**" stands for any number of them. */
#include "cli/program/ignore.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/buf.h"
#include "common/textfile.h"

#define FILE_MAX (1 << 20)
#define PART_BYTES 256 /* a longer one names no file */

/* The last blank that counts: those behind it do not, unless there is a backslash in front of them. */
static size_t length_of(const char *line)
{
    size_t len = strcspn(line, "\r\n");

    while (len && line[len - 1] == ' ' && !(len > 1 && line[len - 2] == '\\'))
        len--;
    return len;
}

void ignore_add(struct ignore *i, const char *line, const char *base)
{
    struct ignore_rule rule = {0};
    size_t             len = length_of(line);

    if (!len || *line == '#')
        return;
    if (*line == '!') {
        rule.is_taken_back = true;
        line++, len--;
    }
    if (len && line[len - 1] == '/') {
        rule.is_for_folders = true;
        len--;
    }
    rule.is_anchored = memchr(line, '/', len);
    if (len && *line == '/')
        line++, len--;
    if (!len)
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

static bool is_part(const char *pattern, size_t pattern_len, const char *part, size_t len)
{
    char one[PART_BYTES], other[PART_BYTES];

    if (pattern_len >= sizeof one || len >= sizeof other)
        return false;
    memcpy(one, pattern, pattern_len);
    memcpy(other, part, len);
    one[pattern_len] = other[len] = '\0';
    return fnmatch(one, other, 0) == 0;
}

static bool is_match(const char *pattern, const char *path)
{
    size_t      len = strcspn(pattern, "/"), part = strcspn(path, "/");
    const char *rest = pattern + len + (pattern[len] == '/');

    if (!*pattern || !*path)
        return !*pattern && !*path;
    if (len == 2 && memcmp(pattern, "**", 2) == 0) {
        if (!*rest) /* all that is inside */
            return true;
        for (const char *at = path; *at; at += strcspn(at, "/"), at += *at == '/')
            if (is_match(rest, at))
                return true;
        return false;
    }
    return is_part(pattern, len, path, part) && is_match(rest, path + part + (path[part] == '/'));
}

static bool fits(const struct ignore_rule *r, const char *path, bool is_folder)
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
        if (fits(&i->rules[n], path, is_folder))
            return !i->rules[n].is_taken_back;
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

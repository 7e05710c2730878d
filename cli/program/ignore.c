/* SPDX-License-Identifier: Apache-2.0 */
/* ignore.c - matches .gitignore patterns one path component ("part") at a time; "**" matches any number of parts.
 *
 * fnmatch(3) reads sets such as [c-a] and [[.a.]] differently from git. */
#include "cli/program/ignore.h"

#include <errno.h>
#include <fcntl.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/textfile.h"

#define FILE_MAX (1 << 20)
#define LISTING_MAX ((size_t)1 << 30)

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

/* ---- tracked files ---- */

struct repository {
    char        *root;    /* owned */
    struct buf   listing; /* paths from the root, each with a NUL */
    const char **paths;   /* owned list of those, sorted as git's index is */
    size_t       count;
    bool         has_failed;
};

size_t repository_root_length(const char *path, size_t otherwise)
{
    for (size_t len = strlen(path); len; len = (size_t)((const char *)memrchr(path, '/', len) - path)) {
        char *git = xprintf("%.*s/.git", (int)len, path);
        bool  exists = !access(git, F_OK);

        free(git);
        if (exists)
            return len;
    }
    return otherwise;
}

/* The repository may be a stranger's, and its configuration can name commands for the file system monitor and for the
 * fetches of a partial clone. In a hook of git, the dropped variables name another repository's index. */
static bool start_git(const char *root, int output, pid_t *pid)
{
    const char *const          words[] = {"env",
                                          "-uGIT_DIR",
                                          "-uGIT_WORK_TREE",
                                          "-uGIT_INDEX_FILE",
                                          "GIT_ALLOW_PROTOCOL=none",
                                          "git",
                                          "-C",
                                          root,
                                          "-c",
                                          "core.fsmonitor=",
                                          "ls-files",
                                          "-z",
                                          NULL};
    posix_spawn_file_actions_t files;
    int                        error;

    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    error = posix_spawnp(pid, words[0], &files, NULL, (char *const *)words, environ);
    posix_spawn_file_actions_destroy(&files);
    return !error;
}

static bool read_listing(struct repository *r)
{
    int   ends[2], status = -1;
    pid_t pid;
    bool  is_started, is_read;

    if (pipe2(ends, O_CLOEXEC))
        return false;
    is_started = start_git(r->root, ends[1], &pid);
    close(ends[1]);
    is_read = is_started && !read_to_end(ends[0], LISTING_MAX, &r->listing);
    close(ends[0]);
    if (is_started)
        (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    return is_read && !status;
}

static const struct repository *find_repository(struct tracked *t, const char *root, size_t len)
{
    struct repository *r;

    for (size_t i = t->count; i--;)
        if (span_is(root, len, t->repositories[i].root))
            return &t->repositories[i];
    t->repositories = xrealloc(t->repositories, (t->count + 1) * sizeof *t->repositories);
    r = &t->repositories[t->count++];
    *r = (struct repository){.root = xprintf("%.*s", (int)len, root)};
    r->has_failed = !read_listing(r);
    for (size_t at = 0; at < r->listing.len; at++)
        r->count += !r->listing.data[at];
    r->paths = (const char **)xcalloc(r->count + 1, sizeof *r->paths);
    for (size_t i = 0, at = 0; i < r->count; at += strlen(r->paths[i++]) + 1)
        r->paths[i] = r->listing.data + at;
    return r;
}

static int by_path(const void *path, const void *listed) { return strcmp(path, *(const char *const *)listed); }

static int by_start(const void *start, const void *listed)
{
    return strncmp(start, *(const char *const *)listed, strlen(start));
}

static bool is_listed(const struct repository *r, const char *path)
{
    char *folder = xprintf("%s/", path);
    bool  is_found = bsearch(path, (const void *)r->paths, r->count, sizeof *r->paths, by_path) ||
                    bsearch(folder, (const void *)r->paths, r->count, sizeof *r->paths, by_start);

    free(folder);
    return is_found;
}

enum tracking tracked_has(struct tracked *t, const char *path)
{
    char                    *parent = xprintf("%.*s", (int)(strrchr(path, '/') - path), path);
    size_t                   len = repository_root_length(parent, 0);
    const struct repository *r = len ? find_repository(t, path, len) : NULL;

    free(parent);
    if (r && r->has_failed)
        return TRACKING_GIT_FAILED;
    return r && is_listed(r, path + len + 1) ? TRACKING_YES : TRACKING_NO;
}

void tracked_free(struct tracked *t)
{
    for (size_t i = 0; i < t->count; i++) {
        free(t->repositories[i].root);
        free((void *)t->repositories[i].paths);
        buf_free(&t->repositories[i].listing);
    }
    free(t->repositories);
    *t = (struct tracked){0};
}

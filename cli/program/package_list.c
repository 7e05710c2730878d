/* SPDX-License-Identifier: Apache-2.0 */
/* package_list.c - turns a file into the body of a build request. The builder checks the requirements themselves. */
#include "cli/program/package_list.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/client/fetch.h"
#include "common/str.h"
#include "common/textfile.h"

#define LIST_MAX (16u << 20) /* bytes */
#define DEPTH_MAX 8          /* of files that include each other */
#define BLANKS " \t"
#define HEADER_START "# /// script"
#define HEADER_END "# ///"
#define SCRIPTS_TABLE "project.scripts"
#define NAME_IT "give it to --packages instead"
#define EXPORT_IT "export it as a requirements.txt and give that"

/* The files that are sent whole. */
static const struct {
    const char *pattern, *format;
} documents[] = {{"uv.lock", "lock"},
                 {"*.py.lock", "script-lock"},
                 {"pyproject.toml", "project"},
                 {"pylock.toml", "pylock"},
                 {"pylock.*.toml", "pylock"}};

/* Files beside a list that decide the versions on the user's machine. The first that exists is reported. */
static const struct {
    const char *format, *file, *remedy; /* a file that starts with a dot is a suffix for the list's name */
} unread[] = {{"script", ".lock", NAME_IT},
              {"script", "uv.toml", "run `uv lock --script` and give the lock to --packages"},
              {"project", "uv.lock", NAME_IT},
              {"project", "pylock.toml", NAME_IT},
              {"project", "poetry.lock", EXPORT_IT},
              {"project", "pdm.lock", EXPORT_IT},
              {"project", "uv.toml", "run `uv lock` and give --packages uv.lock"}};

bool package_list_is_stdin(const char *path)
{
    return !strcmp(path, "-") || !strcmp(path, "/dev/stdin") || !strcmp(path, "/dev/fd/0");
}

bool package_list_is_stream(const char *path)
{
    struct stat s;

    return package_list_is_stdin(path) || starts_with(path, "/dev/fd/") || starts_with(path, "/proc/self/fd/") ||
           (!stat(path, &s) && S_ISFIFO(s.st_mode));
}

static enum outcome read_text(const char *path, struct buf *text)
{
    struct fault why;
    enum err     e = package_list_is_stdin(path)
                         ? textfile_read_from(STDIN_FILENO, "the standard input", LIST_MAX, text, &why)
                         : textfile_read(path, LIST_MAX, text, &why);

    return e ? give_up(EXIT_LOCAL, "--packages: %s", why.detail) : EXIT_OK;
}

/* In an HTTP URL a user name alone counts too, because it is often a token. In ssh://git@host it is not. */
static enum outcome check_no_password(const char *path, const char *text)
{
    for (const char *at = text; (at = strstr(at, "://")); at++) {
        const char *authority = at + strlen("://");
        const char *sign = memrchr(authority, '@', strcspn(authority, "/\"\n" BLANKS));
        bool        is_ssh = at - text >= 3 && starts_with(at - 3, "ssh");

        if (sign && (!is_ssh || memchr(authority, ':', (size_t)(sign - authority))))
            return give_up(EXIT_LOCAL,
                           "%s has a URL with a password or token, so it was not sent. Remove the URL and ask the "
                           "operator to list that index, or give --packages a virtual environment",
                           path);
    }
    return EXIT_OK;
}

/* ---- requirements ---- */

/* Removes comments and joins continued lines, in place. */
static void simplify(char *text)
{
    char *to = text;

    for (const char *at = text; *at;)
        if (*at == '#' && (at == text || strchr(BLANKS "\n", at[-1])))
            at += strcspn(at, "\n");
        else if (*at == '\\' && (at[1] == '\n' || !at[1]))
            at += at[1] ? 2 : 1;
        else
            *to++ = *at++;
    *to = '\0';
}

/* Returns the FILE of a line such as "-r FILE", "-rFILE", "--requirement FILE" or "--requirement=FILE"; else NULL. */
static const char *value_of(const char *line, const char *letter, const char *name)
{
    if (starts_with(line, letter))
        return line + strlen(letter) + strspn(line + strlen(letter), BLANKS "=");
    if (starts_with(line, name) && strchr(BLANKS "=", line[strlen(name)]))
        return line + strlen(name) + strspn(line + strlen(name), BLANKS "=");
    return NULL;
}

/* The path of a file that the list `from` names. Owned. */
static char *resolve(const char *from, const char *file)
{
    const char *slash = *file == '/' || package_list_is_stream(from) ? NULL : strrchr(from, '/');
    size_t      len = strlen(file);
    bool        is_quoted = len > 1 && strchr("\"'", *file) && file[len - 1] == *file;
    struct buf  path = {0};

    if (slash && !(is_quoted && file[1] == '/'))
        buf_append(&path, from, (size_t)(slash + 1 - from));
    buf_append(&path, file + is_quoted, is_quoted ? len - 2 : len);
    return buf_detach(&path);
}

/* Folds blanks, so that lists which differ only in them share a build. */
static void put_line(const char *prefix, const char *line, struct buf *out)
{
    buf_text(out, prefix);
    while (*line) {
        size_t len = strcspn(line, BLANKS);

        buf_printf(out, "%.*s%c", (int)len, line, line[len] ? ' ' : '\n');
        line += len + strspn(line + len, BLANKS);
    }
}

/* The pyproject.toml of `-e .` or `-e ./FOLDER` follows that line as comments. uv writes the path from the list's
 * folder, and pip reads it from the working directory. */
static enum outcome put_project(const char *list, const char *editable, struct buf *out)
{
    int          len = (int)strcspn(editable, BLANKS ";["), number = 0;
    char        *file = xprintf("%.*s/pyproject.toml", len, editable), *beside = resolve(list, file), *rest;
    const char  *path = access(beside, F_OK) ? file : beside;
    struct buf   text = {0};
    enum outcome o = EXIT_OK;

    if (starts_with(file, "./") && !strstr(file, "..") && !textfile_read(path, LIST_MAX, &text, &(struct fault){0})) {
        rest = text.data;
        o = check_no_password(path, rest);
        for (const char *line; (line = text_next_line(&rest, &number));)
            buf_printf(out, "#pyproject %.*s %s\n", len, editable, line);
    }
    buf_free(&text);
    free(beside);
    free(file);
    return o;
}

static enum outcome put_requirement(const char *list, const char *prefix, const char *line, struct buf *out)
{
    const char *editable = *prefix ? NULL : value_of(line, "-e", "--editable");

    put_line(prefix, line, out);
    return editable ? put_project(list, editable, out) : EXIT_OK;
}

/* prefix: what each line of the file starts with in the request. text, the file's, is changed. */
/* NOLINTNEXTLINE(misc-no-recursion): DEPTH_MAX bounds it */
static enum outcome put_requirements(const char *path, char *text, const char *prefix, int depth, struct buf *out)
{
    const char  *line;
    enum outcome o;

    simplify(text);
    o = check_no_password(path, text);
    for (int number = 0; !o && (line = text_next_line(&text, &number));) {
        const char *constraints = value_of(line, "-c", "--constraint");
        const char *file = constraints ? constraints : value_of(line, "-r", "--requirement");
        char       *included = file ? resolve(path, file) : NULL;
        struct buf  inner = {0};

        if (!file)
            o = put_requirement(path, prefix, line, out);
        else if (!*file || strstr(file, "://"))
            o = give_up(EXIT_LOCAL, "%s: -r and -c need the name of a local file; download the list first", path);
        else if (depth == DEPTH_MAX)
            o = give_up(EXIT_LOCAL, "%s includes itself by -r or -c, or is nested more than %d deep", path, DEPTH_MAX);
        else if (!(o = read_text(included, &inner)))
            o = put_requirements(included, inner.data, constraints ? "--constraint " : prefix, depth + 1, out);
        buf_free(&inner);
        free(included);
    }
    return o;
}

static enum outcome read_requirements(const char *path, char *text, struct buf *out)
{
    enum outcome o = put_requirements(path, text, "", 0, out);

    if (!o && !out->len)
        return give_up(EXIT_LOCAL, "%s lists no packages; add some, or leave out --packages",
                       package_list_is_stdin(path) ? "the standard input" : path);
    return o;
}

/* ---- other formats ---- */

/* The block ends at the last HEADER_END in its run of comment lines (PEP 723). */
static void put_header(const char *script, struct buf *out)
{
    char  *copy = xstrdup(script), *text = copy;
    size_t complete = 0;

    for (const char *line; (line = strsep(&text, "\n"));) {
        if (out->len ? !strcmp(line, "#") || starts_with(line, "# ") : !strcmp(line, HEADER_START))
            buf_printf(out, "%s\n", line);
        else if (complete)
            break;
        else
            out->len = 0;
        if (!strcmp(line, HEADER_END))
            complete = out->len;
    }
    out->len = complete;
    *buf_reserve(out, 1) = '\0';
    free(copy);
}

/* A script need not end in .py, so the header decides. */
static enum outcome read_script_or_requirements(const char *path, struct package_list *list)
{
    struct buf   text = {0};
    enum outcome o = read_text(path, &text);

    if (!o && !file_is_called(path, ".txt"))
        put_header(text.data, &list->text);
    list->format = list->text.len ? "script" : "requirements";
    if (list->text.len)
        o = check_no_password(path, list->text.data);
    else if (!o && file_is_called(path, ".py"))
        o = give_up(EXIT_LOCAL,
                    "%s has no block from \"" HEADER_START "\" to \"" HEADER_END
                    "\" (PEP 723); add one with `uv add --script`, or give --packages a requirements.txt",
                    path);
    else if (!o)
        o = read_requirements(path, text.data, &list->text);
    buf_free(&text);
    return o;
}

/* A lock lacks the project's scripts, so they follow it as comments. */
static void put_scripts(const char *lock, struct buf *out)
{
    char      *path = resolve(lock, "pyproject.toml");
    struct buf text = {0};
    char      *rest = textfile_read(path, LIST_MAX, &text, &(struct fault){0}) ? NULL : text.data;
    bool       is_inside = false;
    int        number = 0;

    for (const char *line; rest && (line = text_next_line(&rest, &number));)
        if (*line == '[')
            is_inside = starts_with(line, "[" SCRIPTS_TABLE "]");
        else if (is_inside && *line != '#')
            buf_printf(out, "\n#" SCRIPTS_TABLE " %.*s", (int)strcspn(line, "#"), line);
    buf_free(&text);
    free(path);
}

/* With these comments the builder can tell a stale lock. None are sent with a URL, which may have a password. */
static void put_dependencies(const char *lock, struct buf *out)
{
    char      *path = resolve(lock, "pyproject.toml");
    struct buf text = {0}, found = {0};
    char      *rest = textfile_read(path, LIST_MAX, &text, &(struct fault){0}) ? NULL : text.data;
    bool       is_inside = false, is_complete = false;
    int        number = 0;

    for (const char *line; rest && !is_complete && (line = text_next_line(&rest, &number));) {
        int len = (int)strcspn(line, "#");

        while (len && strchr(BLANKS, line[len - 1]))
            len--;
        if (*line == '[') {
            is_inside = starts_with(line, "[project]");
        } else if (is_inside && len && (found.len || starts_with(line, "dependencies"))) {
            buf_printf(&found, "\n#project %.*s", len, line);
            is_complete = line[len - 1] == ']';
        }
    }
    if (found.len && !strstr(found.data, "://"))
        buf_printf(out, "%s", found.data);
    buf_free(&found);
    buf_free(&text);
    free(path);
}

static enum outcome read_document(const char *path, struct package_list *list)
{
    enum outcome o = read_text(path, &list->text);

    if (!o && (!strcmp(list->format, "lock") || !strcmp(list->format, "pylock")))
        put_scripts(path, &list->text);
    if (!o && !strcmp(list->format, "lock"))
        put_dependencies(path, &list->text);
    return o ? o : check_no_password(path, list->text.data);
}

/* A script need not end in .py. */
static bool is_lock_of_script(const char *path)
{
    char      *script = file_is_called(path, ".lock") ? xprintf("%.*s", (int)(strrchr(path, '.') - path), path) : NULL;
    struct buf text = {0};
    bool       is_script =
        script && !textfile_read(script, LIST_MAX, &text, &(struct fault){0}) && strstr(text.data, HEADER_START);

    buf_free(&text);
    free(script);
    return is_script;
}

/* NULL: the file is not sent whole. */
static const char *document_format(const char *path)
{
    for (size_t i = 0; i < sizeof documents / sizeof *documents; i++)
        if (!fnmatch(documents[i].pattern, basename(path), 0))
            return documents[i].format;
    return is_lock_of_script(path) ? "script-lock" : NULL;
}

static enum outcome check_unread(const char *path, const char *format)
{
    enum outcome o = EXIT_OK;

    for (size_t i = 0; i < sizeof unread / sizeof *unread && !o; i++) {
        char *other = *unread[i].file == '.' ? xprintf("%s%s", path, unread[i].file) : resolve(path, unread[i].file);

        if (!strcmp(format, unread[i].format) && !access(other, F_OK))
            o = give_up(EXIT_LOCAL, "%s would not be read, so the jobs could get other versions than you have here; %s",
                        other, unread[i].remedy);
        free(other);
    }
    return o;
}

/* Returns what to do instead if the fleet cannot build from this kind of file; else NULL. */
static const char *remedy_for(const char *path)
{
    if (file_is_called(path, ".yml") || file_is_called(path, ".yaml"))
        return "it installs no conda packages. List their names on PyPI in a requirements.txt (`pip list "
               "--format=freeze` prints one) and give that";
    if (file_is_called(path, ".toml") || file_is_called(path, ".lock") || !strcmp(basename(path), "Pipfile"))
        return EXPORT_IT;
    return NULL;
}

enum outcome package_list_read(const char *path, struct package_list *list)
{
    enum outcome o;

    *list = (struct package_list){.format = document_format(path)};
    if (!package_list_is_stdin(path) && access(path, F_OK) && errno == ENOENT)
        return give_up(EXIT_LOCAL,
                       "--packages %.200s: %s. It takes a path: of a virtual environment (such as .venv or "
                       "\"$VIRTUAL_ENV\"), a requirements.txt with lines such as numpy==2.2.3, a pyproject.toml, a "
                       "uv.lock, or a script with a PEP 723 header",
                       path, strerror(ENOENT));
    if (!list->format && remedy_for(path))
        return give_up(EXIT_USAGE, "the fleet cannot build from %s; %s, or a virtual environment", path,
                       remedy_for(path));
    o = list->format ? read_document(path, list) : read_script_or_requirements(path, list);
    return o ? o : check_unread(path, list->format);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* unsent.c - compares the paths in a command with the files that were sent. */
#include "cli/program/unsent.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/paths.h"
#include "common/sys/quote.h"

#define SHELL_DELIMITERS " \t\n\"';|&<>()="

/* A file from an earlier run need not be sent if the command only writes it. */
static bool announces_output(const char *word)
{
    return !strcmp(word, "-o") || !strcmp(word, "tee") ||
           (*word == '-' && (strstr(word, "-out") || strstr(word, "-save") || strstr(word, "-log")));
}

/* A word without a slash, such as train, may be the name of a folder by chance. */
static bool is_local(const char *path)
{
    struct stat st;

    return path[strspn(path, "./")] && !stat(path, &st) &&
           (S_ISREG(st.st_mode) || (S_ISDIR(st.st_mode) && strchr(path, '/')));
}

/* Returns the longest end of the path that names a sent file, or NULL. */
static const char *find_sent_end(const struct sent_program *program, const char *path)
{
    while ((path = strchr(path, '/')) && *++path)
        if (program_has(program, path))
            return path;
    return NULL;
}

/* An absolute path that was not sent may exist on the workers too, and end like a sent one by chance. */
const char *unsent_other_name(const struct sent_program *program, const char *path)
{
    const char *sent = is_local(path) ? find_sent_end(program, path) : NULL;

    return sent && *path == '/' && !access(sent, F_OK) && !paths_are_same_file(sent, path) ? NULL : sent;
}

static bool warn_of_outside(const struct sent_program *program, const char *path)
{
    const char *sent = unsent_other_name(program, path);

    if (sent)
        complain("a job finds the sent file as %s, not as %s; write that, or in a sweep use {1/} for a value without "
                 "its folder",
                 sent, path);
    else if (*path != '/')
        complain("a job will not find %s, which is outside its working directory; start in a folder above both, and "
                 "give --with and the command the path from there",
                 path);
    return sent || *path != '/';
}

/* A file of a virtual environment does not work without the rest. */
static bool warn_of_venv(const char *path)
{
    const char *bin = strstr(path, "/bin/");
    char       *mark = bin ? xprintf("%.*s/pyvenv.cfg", (int)(bin - path), path) : NULL;
    bool        is_venv = mark && !access(mark, F_OK);

    if (is_venv)
        complain(
            "a job will not find %s; with --packages %.*s, that environment is active and its programs need no path",
            path, (int)(bin - path), path);
    free(mark);
    return is_venv;
}

static bool warn_of_path(const struct sent_program *program, const char *path)
{
    if (program_has(program, path) || !is_local(path))
        return false;
    if (*path != '/' && warn_of_venv(path))
        return true;
    if (*path == '/' || starts_with(path, "../") || starts_with(path, "./../"))
        return warn_of_outside(program, path);
    if (*program->with)
        complain("a job will not find %s, because it is not sent; add --with %s, or --with and its folder", path, path);
    else
        complain("a job will not find %s, because no files are sent; add --with . or --with %s", path, path);
    return true;
}

static bool warn_of_shell_line(const struct sent_program *program, const char *at)
{
    json_t *written = json_object(); /* a set of the files that the line has written so far */
    bool    is_output = false, has_warned = false;

    while (*at && !has_warned) {
        size_t      gap = strspn(at, SHELL_DELIMITERS), len = strcspn(at + gap, SHELL_DELIMITERS);
        char       *word = xmemdup(at + gap, len);
        const char *file = starts_with(word, "./") ? word + 2 : word;

        if (is_output || memchr(at, '>', gap))
            json_object_set_new(written, file, json_true());
        has_warned = !json_object_get(written, file) && strpbrk(word, "./") && warn_of_path(program, word);
        is_output = announces_output(word);
        at += gap + len;
        free(word);
    }
    json_decref(written);
    return has_warned;
}

static bool warn_of_word(const struct sent_program *program, const char *const *words, size_t i)
{
    const char *word = words[i], *equals = strchr(word, '=');

    if (!i) /* a plain name is looked up in PATH */
        return strpbrk(word, "./") && warn_of_path(program, word);
    if (quote_is_shell_line(words, i))
        return warn_of_shell_line(program, word);
    if (announces_output(word) || (announces_output(words[i - 1]) && !strchr(words[i - 1], '=')))
        return false;
    return warn_of_path(program, word) || (equals && warn_of_path(program, equals + 1));
}

/* Whether the program opens none of its arguments. */
static bool takes_only_text(const char *program)
{
    return !strcmp(program, "echo") || !strcmp(program, "printf") || !strcmp(program, "basename") ||
           !strcmp(program, "dirname");
}

bool unsent_warn(const struct sent_program *program, const char *const *words)
{
    if (program->is_in_place || (*words && takes_only_text(*words)))
        return false;
    for (size_t i = 0; words[i]; i++)
        if (warn_of_word(program, words, i))
            return true;
    return false;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* scan_files.c - notes the files on this machine that a command line or a script names, and how it uses them.
 *
 * Such a file may also be the output of a local trial, which a job does not need. So it is an input only if it is
 * tested for, holds settings, or is read before a program could have made it. In the command line, an argument counts
 * as read. */
#include "cli/program/preflight/scan.h"

#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/member.h"
#include "common/str.h"

#define OF_SETTINGS "config .conf .cfg .ini .toml .yaml .yml .env settings param"

/* Returns (owned) the path from the working directory. */
static char *locate(struct scan s, const char *name)
{
    const char *folder = text_of(s.found->assigned, SCAN_FOLDER), *script = s.script ? s.script : "";

    if (starts_with(name, MENTIONS_UNKNOWN "/") && s.knows_its_folder)
        return xprintf("%.*s%s", (int)(basename(script) - script), script, name + 2);
    if (starts_with(name, "../") && names_has(s.found->written, folder) && !strchr(folder, '/'))
        return xstrdup(name + strlen("../"));
    if (*folder && *name && *name != '/' && !strstr(folder, MENTIONS_UNKNOWN) && strcmp(folder, ".") != 0)
        return xprintf("%s/%s", folder, name);
    return xstrdup(name);
}

/* scan_paths has the paths of a script that leave the working directory. */
static bool is_local(struct scan s, const char *path, bool may_be_folder)
{
    struct stat st;

    return path[strspn(path, "./")] && !(s.is_in_script && names_match("/* ../*", path)) && !stat(path, &st) &&
           (S_ISREG(st.st_mode) || (S_ISDIR(st.st_mode) && may_be_folder));
}

static bool looks_like_output(const char *path)
{
    for (const char *const *word = (const char *const[]){"out", "output", "result", "results", NULL}; *word; word++)
        if (names_find_word(path, *word))
            return true;
    return false;
}

static bool is_input(struct scan s, const char *path, enum file_use use)
{
    if (use == USE_PRINTS || names_has(s.found->written, path))
        return false;
    if (use == USE_TESTS || names_occur(OF_SETTINGS, basename(path)))
        return true;
    return !s.found->has_run_program &&
           (use == USE_READS || (use == USE_NAMES && !s.is_in_script && !looks_like_output(path)));
}

static void note(struct scan s, const char *path, enum file_use use, bool may_be_folder)
{
    int flags = s.is_in_script ? FILE_OF_SCRIPT : FILE_OF_LINE;

    path += starts_with(path, "./") ? strlen("./") : 0;
    if (use == USE_WRITES) {
        flags = FILE_IS_WRITTEN;
        names_add(&s.found->written, path);
        s.found->has_run_program |= strstr(path, MENTIONS_UNKNOWN) != NULL;
    }
    if ((use == USE_WRITES || is_input(s, path, use)) && is_local(s, path, may_be_folder))
        names_put(&s.found->files, path, json_integer(flags | count_of(s.found->files, path)));
}

/* A pattern is kept among the files, without flags, so that a sweep expands it only once. */
static void note_matches(struct scan s, const char *pattern, enum file_use use)
{
    glob_t matches = {};

    if (names_has(s.found->files, pattern) || names_match("/* ../*", pattern))
        return;
    names_put(&s.found->files, pattern, json_integer(0));
    if (!glob(pattern, 0, NULL, &matches))
        for (char **match = matches.gl_pathv; *match; match++)
            note(s, *match, use, false);
    globfree(&matches);
}

bool scan_is_local_file(struct scan s, const char *name)
{
    char *path = locate(s, name);
    bool  is_found = strchr(path, '*') || is_local(s, path, true);

    free(path);
    return is_found;
}

/* An argument without a slash, such as train, may be the name of a folder by chance. */
void scan_file_use(struct scan s, const char *name, enum file_use use)
{
    char *path = locate(s, name);

    if (strchr(path, '*') && (use == USE_READS || use == USE_TESTS))
        note_matches(s, path, use);
    else
        note(s, path, use, (use != USE_NAMES && use != USE_MAY_WRITE) || strchr(name, '/'));
    free(path);
}

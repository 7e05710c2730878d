/* SPDX-License-Identifier: Apache-2.0 */
/* scan_files.c - notes the files on this machine that a command line or a script names, and how it uses them.
 *
 * Such a file may also be the output of a local trial, which a job does not need. A command line is short, so each of
 * its files counts as an input unless it looks like an output. In a script, a file must look like an input. */
#include "cli/program/preflight/scan.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "common/member.h"
#include "common/str.h"
#include "common/sys/quote.h"

#define NOT_IN_NAMES " \t\n\"';|&<>()="
#define OF_SETTINGS "config .conf .cfg .ini .toml .yaml .yml .env settings param"

/* A word without a slash, such as train, may be the name of a folder by chance. */
static bool is_local(const char *path)
{
    struct stat st;

    return path[strspn(path, "./")] && !stat(path, &st) &&
           (S_ISREG(st.st_mode) || (S_ISDIR(st.st_mode) && strchr(path, '/')));
}

static const char *without_dot(const char *path) { return starts_with(path, "./") ? path + strlen("./") : path; }

static void note(struct scan s, const char *path, int flags)
{
    if (is_local(path))
        names_put(&s.found->files, path, json_integer(flags | count_of(s.found->files, path)));
}

/* ---- in the command line ---- */

static bool announces_output(const char *word)
{
    return !strcmp(word, "-o") || !strcmp(word, "tee") ||
           (*word == '-' && (strstr(word, "-out") || strstr(word, "-save") || strstr(word, "-log")));
}

static bool follows_output_option(const char *const *words, size_t i)
{
    return i && announces_output(words[i - 1]) && !strchr(words[i - 1], '=');
}

void scan_files_of_command(struct scan s, const char *const *words)
{
    bool takes_only_text = *words && names_match("echo printf basename dirname", *words);

    for (size_t i = 0; words[i]; i++) {
        const char *equals = strchr(words[i], '=');
        bool        is_output = announces_output(words[i]) || follows_output_option(words, i);
        bool        is_input = i ? !takes_only_text : strpbrk(*words, "./") != NULL; /* a plain name is found in PATH */
        int         flags = is_output ? FILE_IS_WRITTEN : is_input ? FILE_OF_LINE : 0;

        note(s, words[i], flags);
        if (i && equals && !quote_is_shell_line(words, i))
            note(s, equals + 1, flags);
    }
}

static void note_of_shell_line(struct scan s, const char *name, bool is_written)
{
    bool is_input = !is_written && strpbrk(name, "./") && !names_has(s.found->written, without_dot(name));

    if (is_written)
        names_add(&s.found->written, without_dot(name));
    note(s, name, is_written ? FILE_IS_WRITTEN : is_input ? FILE_OF_LINE : 0);
}

void scan_files_of_text(struct scan s, const char *text, bool is_written)
{
    if (s.is_in_script)
        return;
    if (strpbrk(text, NOT_IN_NAMES))
        note_of_shell_line(s, text, is_written);
    for (const char *at = text; *at;) { /* as in --in=a.txt, or the program of awk */
        size_t gap = strspn(at, NOT_IN_NAMES), len = strcspn(at + gap, NOT_IN_NAMES);
        char  *name = xmemdup(at + gap, len);

        note_of_shell_line(s, name, is_written || memchr(at, '>', gap));
        is_written = announces_output(name);
        at += gap + len;
        free(name);
    }
}

void scan_files_of_word(struct scan s, const char *const *words, size_t i)
{
    if (!s.is_in_script && !quote_is_shell_line(words, i))
        scan_files_of_text(s, words[i], follows_output_option(words, i));
}

/* ---- in a script ---- */

/* Returns (owned) the path from the working directory, or NULL. Of a pattern, that is the folder. */
static char *locate(struct scan s, const char *name)
{
    const char *folder = text_of(s.found->assigned, SCAN_FOLDER), *script = s.script ? s.script : "";
    bool        is_beside = starts_with(name, MENTIONS_UNKNOWN "/") && s.knows_its_folder;
    bool        has_moved = *folder && !strstr(folder, MENTIONS_UNKNOWN) && strcmp(folder, ".") != 0;
    char       *path = is_beside   ? xprintf("%.*s%s", (int)(basename(script) - script), script, name + 2)
                       : has_moved ? xprintf("%s/%s", folder, name)
                                   : xstrdup(name);
    char       *star = strchr(path, '*');

    if (star) {
        *star = '\0';
        path[basename(path) - path] = '\0';
    }
    if (*name && !names_match("/* ../*", name) && !names_match("/* ../*", path)) /* scan_paths has those */
        return path;
    free(path);
    return NULL;
}

bool scan_is_local_file(struct scan s, const char *name)
{
    char *path = locate(s, name);
    bool  is_found = path && is_local(path);

    free(path);
    return is_found;
}

/* Another program may have made the file that a script reads, but hardly its settings. */
void scan_file_use(struct scan s, const char *name, enum file_use use)
{
    char *path = s.is_in_script ? locate(s, name) : NULL;

    if (path && use == USE_WRITES)
        note(s, without_dot(path), FILE_IS_WRITTEN);
    else if (path && (names_occur(OF_SETTINGS, basename(path)) || (use == USE_READS && !s.found->has_run_program)))
        note(s, without_dot(path), FILE_OF_SCRIPT);
    free(path);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* mentions.c - reads scripts, and records what the scanners find. */
#include "cli/program/preflight/scan.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/member.h"
#include "common/str.h"
#include "common/textfile.h"

#define SCRIPT_MAX (256 << 10) /* bytes */
#define SCRIPTS_MAX 100        /* a sweep may have one for each run */
#define FIRST_LINE_WORDS 8

static scan_fn *scan_first_line(struct scan s, const char *text)
{
    char       *line = xmemdup(text, strcspn(text, "\n")), *rest = line + strlen("#!");
    const char *words[FIRST_LINE_WORDS + 1] = {0};
    scan_fn    *language;

    for (size_t i = 0; i < FIRST_LINE_WORDS && (words[i] = text_next_word(&rest));)
        i++;
    language = scan_command(s, words);
    free(line);
    return language ? language : scan_code;
}

/* A script may have binary data after its text. */
static bool read_text(const char *path, struct buf *text)
{
    return !textfile_read(path, SCRIPT_MAX, text, &(struct fault){0}) ||
           (text->len && memchr(text->data, 0, text->len) && starts_with(text->data, "#!"));
}

/* Returns false if there is no such file. */
static bool read_script(struct scan s, const char *path, scan_fn *language)
{
    struct stat st;
    struct buf  text = {0};

    if (stat(path, &st) || !S_ISREG(st.st_mode))
        return false;
    if (json_object_size(s.found->scripts) == SCRIPTS_MAX)
        return true;
    names_add(&s.found->scripts, path);
    if (st.st_size <= SCRIPT_MAX && read_text(path, &text)) {
        names_put(&s.found->scripts, path, json_string_nocheck(text.data));
        s.is_in_script = true;
        s.script = path;
        s.knows_its_folder = names_occur("__file__ dirname ${0%", text.data);
        if (!language)
            language = starts_with(text.data, "#!") ? scan_first_line(s, text.data) : scan_shell;
        language(s, text.data);
    } else {
        s.found->has_run_program = true;
    }
    buf_free(&text);
    return true;
}

bool scan_file(struct scan s, const char *path, scan_fn *language)
{
    bool is_skipped = names_match("/usr/* /bin/* /dev/* /proc/*", path) || names_has(s.found->scripts, path);

    s.found->has_run_program |= is_skipped && *path != '/';
    return is_skipped ? !access(path, F_OK) : read_script(s, path, language);
}

const char *scan_read(struct scan s, const char *name, size_t len, bool is_optional)
{
    char       *key = xmemdup(name, len);
    const char *value = text_or(s.found->assigned, key, NULL);

    if (len && !value)
        names_add(&s.found->read, key);
    if (is_optional)
        names_add(&s.found->optional, key);
    free(key);
    if (value)
        return value;
    return span_is(name, len, "HOME") ? "~" : MENTIONS_UNKNOWN;
}

void scan_assign(struct scan s, const char *name, size_t len, const char *value)
{
    char *key = xmemdup(name, len);

    names_put(&s.found->assigned, key, json_string_nocheck(strlen(value) < PATH_MAX ? value : MENTIONS_UNKNOWN));
    free(key);
}

void scan_paths(struct scan s, const char *word, bool is_created)
{
    int   flags = (s.is_in_script ? PATH_IN_SCRIPT : 0) | (is_created ? PATH_IS_CREATED : 0);
    char *copy, *rest;

    if (strstr(word, ":///")) /* file: and sqlite: */
        word = strstr(word, ":///") + strlen("://") + (strstr(word, ":////") != NULL);
    else if (*word == '-' && isalpha((unsigned char)word[1]) && word[2] == '/')
        word += 2;
    if (!strchr(word, '/') || strstr(word, "://"))
        return;
    rest = copy = xstrdup(word);
    for (const char *part; (part = strsep(&rest, "=,:\n"));)
        if (names_match("/* ~/*", part) || (starts_with(part, "../") && !names_has(s.found->assigned, SCAN_FOLDER)))
            names_put(&s.found->paths, part, json_integer(flags | count_of(s.found->paths, part)));
    free(copy);
}

void mentions_add(struct mentions *m, const char *const *words)
{
    json_object_clear(m->written);
    json_object_del(m->assigned, SCAN_FOLDER);
    m->has_run_program = false;
    scan_command((struct scan){.found = m}, words);
}

void mentions_add_file(struct mentions *m, const char *path) { read_script((struct scan){.found = m}, path, NULL); }

void mentions_fini(const struct mentions *m)
{
    json_decref(m->read);
    json_decref(m->optional);
    json_decref(m->assigned);
    json_decref(m->from_argument);
    json_decref(m->tools);
    json_decref(m->functions);
    json_decref(m->paths);
    json_decref(m->files);
    json_decref(m->scripts);
    json_decref(m->written);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* choice.c - matches file names against --include and --exclude. */
#include "cli/map/core/choice.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define PATTERN_BYTES 4096 /* as long as a path can be */

bool choice_put(struct buf *out, const char *word, const char *pattern)
{
    size_t len = strlen(pattern);

    if (!len || len >= PATTERN_BYTES || strchr(pattern, '\n'))
        return false;
    buf_printf(out, "%s %s\n", word, pattern);
    return true;
}

/* Moves *at to the next line. If the current line begins with word, copies its pattern and returns true. */
static bool read_line(const char **at, const char *word, char pattern[PATTERN_BYTES])
{
    size_t len = strcspn(*at, "\n"), word_len = strlen(word);
    bool   has_word =
        len > word_len && len - word_len <= PATTERN_BYTES && !strncmp(*at, word, word_len) && (*at)[word_len] == ' ';

    if (has_word) {
        memcpy(pattern, *at + word_len + 1, len - word_len - 1);
        pattern[len - word_len - 1] = '\0';
    }
    *at += len + ((*at)[len] == '\n');
    return has_word;
}

static bool matches(const char *pattern, const char *name)
{
    return !fnmatch(pattern, strchr(pattern, '/') ? name : basename(name), FNM_CASEFOLD);
}

/* Sets *count to the number of lines that begin with word. */
static bool any_matches(const char *choice, const char *word, const char *name, int *count)
{
    char pattern[PATTERN_BYTES];
    bool answer = false;

    *count = 0;
    while (*choice)
        if (read_line(&choice, word, pattern)) {
            ++*count;
            answer |= matches(pattern, name);
        }
    return answer;
}

/* Appends the lines that begin with word. */
static void copy_lines(const char *choice, const char *word, struct buf *out)
{
    char pattern[PATTERN_BYTES];

    while (*choice)
        if (read_line(&choice, word, pattern))
            buf_printf(out, "%s %s\n", word, pattern);
}

static bool has_patterns(const char *choice)
{
    char pattern[PATTERN_BYTES];

    for (const char *same = choice; *choice; same = choice)
        if (read_line(&choice, "include", pattern) || read_line(&same, "exclude", pattern))
            return true;
    return false;
}

void choice_renew(const char *before, const char *now, struct buf *out)
{
    const char *patterns = has_patterns(now) ? now : before;

    copy_lines(patterns, "include", out);
    copy_lines(patterns, "exclude", out);
    copy_lines(before, "extension", out);
    buf_text(out, choice_keeps_times(before) || choice_keeps_times(now) ? "times\n" : "");
    buf_append(out, "", 1);
}

bool choice_extension(const char *choice, char out[CHOICE_EXTENSION_BYTES])
{
    char text[PATTERN_BYTES];

    while (*choice)
        if (read_line(&choice, "extension", text))
            return snprintf(out, CHOICE_EXTENSION_BYTES, "%s", text) < CHOICE_EXTENSION_BYTES;
    return false;
}

static bool is_litter(const char *name)
{
    return !strcasecmp(basename(name), "Thumbs.db") || !strcasecmp(basename(name), "desktop.ini");
}

bool choice_keeps_times(const char *choice) { return !strncmp(choice, "times\n", 6) || strstr(choice, "\ntimes\n"); }

enum chosen choice_of(const char *choice, bool has_pictures, const char *name, bool is_folder)
{
    int  count;
    bool is_included;

    if (any_matches(choice, "exclude", name, &count))
        return CHOSEN_NOT;
    if (is_folder)
        return CHOSEN;
    is_included = any_matches(choice, "include", name, &count);
    if (count)
        return is_included ? CHOSEN : CHOSEN_NOT;
    return has_pictures && is_litter(name) ? CHOSEN_LITTER : CHOSEN;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* sources.c - adds the lists, files and range of the command line to the grid. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/interrupt.h"
#include "cli/sweep/sweep.h"
#include "common/sys/paths.h"

#define LIST_MARK ":::"

static const struct mark {
    const char *word;
    bool        names_files, is_linked;
} marks[] = {{":::", false, false}, {":::+", false, true}, {"::::", true, false}, {"::::+", true, true}, {0}};

static enum csv_form form_of(const struct sweep *s, enum source_kind kind)
{
    if (kind == SOURCE_TABLE)
        return CSV_TABLE;
    return line_has(&s->cli->line, NULL_ENDS) ? CSV_NULL : CSV_LINES;
}

static enum outcome add_file(struct sweep *s, enum source_kind kind, const char *path)
{
    bool         is_stdin = strcmp(path, "-") == 0;
    int          fd;
    struct fault why;
    enum err     e;

    if (program_check_stdin(&s->program, path))
        return EXIT_USAGE;
    fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return give_up(EXIT_LOCAL, "%s: %s", path, strerror(errno));
    s->reads_stdin |= paths_are_same_file(path, "/dev/stdin");
    e = grid_add_file(&s->grid, kind, form_of(s, kind), fd, is_stdin ? "the standard input" : path, &why);
    if (!is_stdin)
        close(fd);
    return interrupt_count() ? EXIT_INTERRUPTED : e ? give_up(EXIT_LOCAL, "%s", why.detail) : EXIT_OK;
}

size_t sweep_count_until_list(const char *const *words)
{
    size_t count = 0;

    while (words[count] && strncmp(words[count], LIST_MARK, strlen(LIST_MARK)) != 0)
        count++;
    return count;
}

static bool is_own_option(const char *word)
{
    const struct option *option = verb_sweep.options;

    while (option->name && (strncmp(word, "--", 2) != 0 || strcmp(word + 2, option->name) != 0))
        option++;
    return option->name;
}

/* The words are one list, or each names a file that is one. */
static enum outcome add_marked(struct sweep *s, const struct mark *mark, const char *const *words, size_t count)
{
    struct fault why;
    enum outcome o = EXIT_OK;

    if (!count)
        return give_up(EXIT_USAGE, "a %s has no %s after it", mark->word, mark->names_files ? "file" : "values");
    if (mark->is_linked && !s->grid.source_count)
        return give_up(EXIT_USAGE, "%s pairs its values with those before it, and there are none; leave out the +",
                       mark->word);
    for (size_t i = 0; i < count; i++)
        if (is_own_option(words[i]))
            return give_up(EXIT_USAGE,
                           "%s stands among the values; the options of sweep come before the \"--\". If it is a value, "
                           "put the list into a file, and give that after ::::",
                           words[i]);
    for (size_t i = 0; !o && i < (mark->names_files ? count : 1); i++) {
        if (mark->names_files)
            o = add_file(s, SOURCE_LIST, words[i]);
        else
            grid_add_list(&s->grid, words, (int64_t)count);
        if (!o && mark->is_linked && grid_link(&s->grid, &why))
            o = give_up(EXIT_USAGE, "%s", why.detail);
    }
    return o;
}

/* words: from the first mark on. */
static enum outcome add_lists(struct sweep *s, const char *const *words)
{
    enum outcome o = EXIT_OK;

    for (size_t count; *words && !o; words += 1 + count) {
        const struct mark *mark = marks;

        while (mark->word && strcmp(*words, mark->word) != 0)
            mark++;
        if (!mark->word)
            return give_up(EXIT_USAGE, "'%.20s' is not :::, :::+, :::: or ::::+; put a blank after the mark", *words);
        count = sweep_count_until_list(words + 1);
        o = add_marked(s, mark, words + 1, count);
    }
    return o;
}

static bool has_several(const struct line *line, int option)
{
    const char *value;

    for (int at = 0; (value = line_next(line, option, &at));)
        if (strcmp(value, line_text(line, option, "")) != 0)
            return true;
    return false;
}

enum outcome sweep_read_sources(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    const char        *table = line_text(line, TABLE, NULL), *range = line_text(line, ARRAY, NULL);
    enum outcome       o = table ? add_file(s, SOURCE_TABLE, table) : EXIT_OK;

    if (!o && (has_several(line, TABLE) || has_several(line, ARRAY)))
        o = give_up(EXIT_USAGE,
                    "a sweep takes one --params and one --array; join the tables, or the ranges with commas");
    if (!o && range && !job_batch_ranges(range, &s->ranges))
        o = EXIT_USAGE;
    if (!o && range)
        grid_add_range(&s->grid, &s->ranges);
    if (!o)
        o = add_lists(s, line->program + s->word_count);
    if (o || s->grid.source_count)
        return o;
    if (isatty(STDIN_FILENO))
        return give_up(EXIT_USAGE,
                       "give the values: after " LIST_MARK ", by --params or --array, or as lines on stdin");
    return add_file(s, SOURCE_LINES, "-");
}

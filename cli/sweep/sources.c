/* SPDX-License-Identifier: Apache-2.0 */
/* sources.c - adds the lists, files and range of the command line to the grid. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "cli/interrupt.h"
#include "cli/sweep/sweep.h"

#define LIST_MARK ":::"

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
    e = grid_add_file(&s->grid, kind, fd, is_stdin ? "the standard input" : path, &why);
    if (!is_stdin)
        close(fd);
    if (!e && *s->grid.decimal_comma)
        complain("%s has numbers such as %s; the program gets them with the comma", path, s->grid.decimal_comma);
    return interrupt_count() ? EXIT_INTERRUPTED : e ? give_up(EXIT_LOCAL, "%s", why.detail) : EXIT_OK;
}

size_t sweep_count_until_list(const char *const *words)
{
    size_t count = 0;

    while (words[count] && strncmp(words[count], LIST_MARK, strlen(LIST_MARK)) != 0)
        count++;
    return count;
}

/* words: from the first LIST_MARK on. */
static enum outcome add_lists(struct sweep *s, const char *const *words)
{
    for (size_t count; *words; words += 1 + count) {
        count = sweep_count_until_list(words + 1);
        if (strcmp(*words, LIST_MARK) != 0)
            return give_up(EXIT_USAGE,
                           "'%.20s' is not " LIST_MARK "; for values from a file use --params or the standard input",
                           *words);
        if (!count)
            return give_up(EXIT_USAGE, "a " LIST_MARK " has no values after it");
        grid_add_list(&s->grid, words + 1, (int64_t)count);
    }
    return EXIT_OK;
}

enum outcome sweep_read_sources(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    const char        *table = line_text(line, TABLE, NULL), *range = line_text(line, ARRAY, NULL);
    enum outcome       o = table ? add_file(s, SOURCE_TABLE, table) : EXIT_OK;
    int64_t            from, to;

    if (!o && range && !job_batch_range(range, &from, &to))
        o = EXIT_USAGE;
    if (!o && range)
        grid_add_range(&s->grid, from, to);
    if (!o)
        o = add_lists(s, line->program + s->word_count);
    if (o || s->grid.source_count)
        return o;
    if (isatty(STDIN_FILENO))
        return give_up(EXIT_USAGE,
                       "give the values: after " LIST_MARK ", by --params or --array, or as lines on stdin");
    return add_file(s, SOURCE_LINES, "-");
}

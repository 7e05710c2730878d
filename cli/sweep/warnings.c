/* SPDX-License-Identifier: Apache-2.0 */
/* warnings.c - warns of sweeps that are valid but probably mistaken. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/program/habits.h"
#include "cli/sweep/sweep.h"
#include "common/str.h"
#include "common/sys/paths.h"

#define RUNS_SEARCHED 10000 /* for what a job lacks; each word costs a stat */
#define DATA_CHARACTERS "0123456789./"

static bool is_own_option(const char *word)
{
    const struct option *option = verb_sweep.options;

    while (option->name && (strncmp(word, "--", 2) != 0 || strcmp(word + 2, option->name) != 0))
        option++;
    return option->name;
}

/* What stands for the column, with its braces. Owned. */
static char *placeholder_of(const struct grid *g, const struct column *c)
{
    if (c->kind == SOURCE_LIST)
        return xprintf("{%td}", c - g->columns - grid_nth_column(g, SOURCE_LIST, 1) + 1);
    if (c->kind == SOURCE_TABLE)
        return xprintf("{%s}", c->name);
    return xstrdup(c->kind == SOURCE_RANGE ? "{index}" : "{1}");
}

/* The uses of a column and of those that change together with it. */
static unsigned linked_uses(const struct grid *g, const struct column *c)
{
    unsigned uses = 0;

    while (c->is_linked)
        c--;
    do
        uses |= c++->uses;
    while (c < g->columns + g->column_count && c->is_linked);
    return uses;
}

static bool names_folder(const struct sweep *s, const struct column *c)
{
    const char *folder = line_text(&s->cli->line, OUTPUT_COLLECT, "");

    for (struct placeholder p = {0}; placeholder_next_in_param(&s->grid, folder, &p);)
        if (p.column == c - s->grid.columns)
            return true;
    return false;
}

/* A table may have spare columns, and a range may only repeat the runs of the other sources. */
static bool is_lost(const struct sweep *s, const struct column *c)
{
    if (c->kind == SOURCE_LIST && !c->uses)
        return !c->is_linked || !names_folder(s, c);
    if ((linked_uses(&s->grid, c) & (USED_IN_COMMAND | USED_IN_INPUT)) || c->uses == USED_IN_PARAM)
        return false;
    if (c->kind == SOURCE_TABLE)
        return *c->name;
    return s->has_varying_address && (c->kind != SOURCE_RANGE || s->grid.source_count == 1);
}

static void warn_of_lost_values(const struct sweep *s)
{
    for (const struct column *c = s->grid.columns; c < s->grid.columns + s->grid.column_count; c++)
        if (is_lost(s, c)) {
            char *braces = placeholder_of(&s->grid, c);

            complain("the command has no %s, so the program does not get those values; add it where they belong",
                     braces);
            free(braces);
            return;
        }
}

/* {1} and {} work with a first row of data too. A name differs from its values if only they have digits or are paths.
 */
static bool may_be_data(const struct sweep *s, const struct column *c)
{
    if (c->kind != SOURCE_TABLE || !c->uses)
        return false;
    if (!c->name[strspn(c->name, DATA_CHARACTERS)])
        return true;
    return (c->uses & USED_IN_COMMAND) && !template_names_column(&s->template) &&
           (strpbrk(c->name, DATA_CHARACTERS) || !strpbrk(c->value, DATA_CHARACTERS));
}

static void warn_of_missing_names(struct sweep *s)
{
    struct fault why;

    if (grid_start(&s->grid, &why)) /* the first pass reports that */
        return;
    for (const struct column *c = s->grid.columns; c < s->grid.columns + s->grid.column_count; c++)
        if (may_be_data(s, c)) {
            complain("the first row of %s names the columns, so '%.60s' gets no run; if it is a value, add a row of "
                     "names, or give `:::: %s` after the command in place of --params%s",
                     s->grid.csv.name, c->name, line_text(&s->cli->line, TABLE, ""),
                     template_names_column(&s->template) ? "" : ". Otherwise write that name in the braces");
            return;
        }
}

void sweep_warn(struct sweep *s)
{
    const struct line *line = &s->cli->line;

    warn_of_lost_values(s);
    warn_of_missing_names(s);
    sweep_warn_of_braces(s);
    habits_shell_syntax(line->program, s->word_count);
    for (size_t i = s->word_count; line->program[i]; i++)
        if (is_own_option(line->program[i]))
            complain("%s is taken as a value; the options of sweep come before the \"--\"", line->program[i]);
}

/* GNU parallel ignores its input beside a list too, so people call it in loops with `read`. */
void sweep_warn_of_unread_input(const struct sweep *s)
{
    char *of_parent = xprintf("/proc/%d/fd/0", (int)getppid());

    if (!s->reads_stdin && !program_reads_stdin(&s->program) &&
        (line_has(&s->cli->line, ARRAY) || !paths_are_same_file(of_parent, "/dev/stdin")))
        habits_unread_input("to make its lines a list, add `:::: -` at the end");
    free(of_parent);
}

void sweep_inspect_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    if (number <= RUNS_SEARCHED)
        mentions_add(&s->mentions, (const char *const *)line->words);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* uses.c - refuses a sweep whose program would not get the values of a source. */
#include <stdlib.h>

#include "cli/sweep/sweep.h"
#include "common/str.h"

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

enum outcome sweep_check_uses(const struct sweep *s)
{
    for (const struct column *c = s->grid.columns; c < s->grid.columns + s->grid.column_count; c++)
        if (is_lost(s, c)) {
            char *braces = placeholder_of(&s->grid, c);

            complain("the command has no %s, so the program would not get those values; add it where they belong. If "
                     "they only count or label the runs, start the command with `env RUN=%s`",
                     braces, braces);
            free(braces);
            return EXIT_USAGE;
        }
    return EXIT_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* grid.c - counts through the sources like an odometer. */
#include "cli/sweep/grid.h"

#include <stdlib.h>
#include <string.h>

#include "cli/sweep/numbers.h"

struct source {
    enum source_kind     kind;
    size_t               column, width; /* its first column, and how many it has */
    int64_t              count, at;     /* its entries, and the current one */
    const char *const   *list;
    struct csv          *file; /* owned by a list; otherwise that of the grid, or NULL */
    const struct ranges *ranges;
    int64_t              number; /* the current one of those */
};

static void add_column(struct grid *g, enum source_kind kind, const char *name)
{
    g->columns = xrealloc(g->columns, (g->column_count + 1) * sizeof *g->columns);
    g->columns[g->column_count++] = (struct column){.kind = kind, .name = xstrdup(name), .value = ""};
}

static bool is_linked(const struct grid *g, const struct source *s)
{
    return s->kind == SOURCE_LIST && g->columns[s->column].is_linked;
}

static void count_runs(struct grid *g)
{
    g->runs = 1;
    for (const struct source *s = g->sources; s < g->sources + g->source_count; s++)
        if (!is_linked(g, s) && __builtin_mul_overflow(g->runs, s->count, &g->runs))
            g->runs = INT64_MAX;
}

/* Its columns were added last. */
static void add_source(struct grid *g, struct source source)
{
    source.column = g->column_count - source.width;
    g->sources = xrealloc(g->sources, (g->source_count + 1) * sizeof *g->sources);
    g->sources[g->source_count++] = source;
    count_runs(g);
}

void grid_add_list(struct grid *g, const char *const *values, int64_t count)
{
    add_column(g, SOURCE_LIST, "");
    add_source(g, (struct source){.kind = SOURCE_LIST, .width = 1, .count = count, .list = values});
}

void grid_add_range(struct grid *g, const struct ranges *ranges)
{
    add_column(g, SOURCE_RANGE, "");
    add_source(g, (struct source){.kind = SOURCE_RANGE, .width = 1, .count = ranges_size(ranges), .ranges = ranges});
}

enum err grid_link(struct grid *g, struct fault *why)
{
    const struct source *last = &g->sources[g->source_count - 1];

    for (const struct source *s = last - 1; s <= last; s++)
        if (s->kind == SOURCE_LIST && s->file && s->file->gap)
            return fault_set(why, ERR_PARAM,
                             "%s, line %lld is blank, which would shift the pairs of +; fill it in or remove it",
                             s->file->name, (long long)s->file->gap);
    if (last->count != last[-1].count)
        return fault_set(why, ERR_PARAM,
                         "the lists that + pairs differ in length, with %lld and %lld values; make them equally long",
                         (long long)last[-1].count, (long long)last->count);
    g->columns[last->column].is_linked = true;
    count_runs(g);
    return ERR_OK;
}

int grid_nth_column(const struct grid *g, enum source_kind kind, long n)
{
    for (size_t i = 0; i < g->column_count; i++)
        if (g->columns[i].kind == kind && --n == 0)
            return (int)i;
    return NO_COLUMN;
}

/* ---- files ---- */

/* Returns how many cells the current row has, without empty ones at its end. */
static size_t count_filled(const struct csv *c)
{
    size_t count = c->count;

    for (size_t end = c->cells.len - 1; count > 1 && !c->cells.data[end - 1]; end--)
        count--;
    return count;
}

/* names: the columns of the table. */
static enum err check_row(const struct grid *g, const struct column *names, size_t width, struct fault *why)
{
    const struct csv *c = &g->csv;
    const char       *cell = c->cells.data;
    size_t            repeated = 0;

    if (c->count < width || count_filled(c) > width)
        return fault_set(
            why, ERR_BODY,
            "%s, line %lld: the row has %zu cells, but the first row names %zu columns. Quote a value that "
            "contains the separator, and remove any lines above the names",
            c->name, (long long)c->line, c->count < width ? c->count : count_filled(c), width);
    for (size_t i = 0; i < width; i++, cell += strlen(cell) + 1)
        repeated += strcmp(cell, names[i].name) == 0;
    if (repeated == width)
        return fault_set(why, ERR_BODY, "%s, line %lld repeats the names of the columns; remove it", c->name,
                         (long long)c->line);
    return ERR_OK;
}

static enum err read_names(struct grid *g, size_t *width, struct fault *why)
{
    enum err    e = csv_next(&g->csv, why);
    const char *cell = g->csv.cells.data;

    *width = e || !g->csv.count ? 0 : count_filled(&g->csv);
    for (size_t i = 0; i < *width; i++, cell += strlen(cell) + 1) {
        add_column(g, SOURCE_TABLE, cell);
        g->columns[g->column_count - 1].is_linked = i > 0;
    }
    return e;
}

enum err grid_add_file(struct grid *g, enum source_kind kind, enum csv_form form, int fd, const char *name,
                       struct fault *why)
{
    struct csv   *file = kind == SOURCE_LIST ? xmalloc(sizeof *file) : &g->csv;
    struct source source = {.kind = kind, .width = 1, .file = file};
    enum err      e = csv_open(file, fd, name, form, why);

    if (kind != SOURCE_TABLE)
        add_column(g, kind, "");
    else if (!e)
        e = read_names(g, &source.width, why);
    while (!e && !(e = csv_next(file, why)) && file->count) {
        source.count++;
        if (kind == SOURCE_TABLE)
            e = check_row(g, g->columns + g->column_count - source.width, source.width, why);
    }
    if (!e && !source.count)
        e = fault_set(why, ERR_BODY, "%s has no %s", name,
                      kind == SOURCE_TABLE ? "row below the names of its columns" : "line with a value");
    add_source(g, source); /* also after an error, so that grid_free closes the file */
    return e;
}

/* ---- counting ---- */

static enum err read_entry(struct grid *g, const struct source *s, struct fault *why)
{
    enum err e = ERR_OK;
    char    *cell;

    if (s->at == 0) {
        csv_rewind(s->file);
        e = s->kind == SOURCE_TABLE ? csv_next(s->file, why) : ERR_OK;
    }
    if (!e)
        e = csv_next(s->file, why);
    cell = s->file->cells.data;
    for (size_t i = 0; i < s->width && !e; i++, cell += strlen(cell) + 1) {
        if (s->kind == SOURCE_TABLE && g->has_decimal_commas)
            numbers_make_point(cell);
        g->columns[s->column + i].value = cell;
    }
    return e;
}

/* at is 0, or the entry after the current one. */
static enum err move_to(struct grid *g, struct source *s, int64_t at, struct fault *why)
{
    int64_t before = at ? s->number : -1;

    s->at = at;
    if (s->file)
        return read_entry(g, s, why);
    if (s->ranges && ranges_next(s->ranges, &s->number, &before))
        snprintf(g->number, sizeof g->number, "%lld", (long long)s->number);
    g->columns[s->column].value = s->kind == SOURCE_RANGE ? g->number : s->list[at];
    return ERR_OK;
}

enum err grid_start(struct grid *g, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < g->source_count && !e; i++)
        e = move_to(g, &g->sources[i], 0, why);
    return e;
}

enum err grid_next(struct grid *g, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = g->source_count; i-- > 0 && !e;) {
        struct source *s = &g->sources[i];

        e = move_to(g, s, (s->at + 1) % s->count, why);
        if (s->at && !is_linked(g, s))
            break;
    }
    return e;
}

void grid_free(struct grid *g)
{
    for (size_t i = 0; i < g->column_count; i++)
        free(g->columns[i].name);
    for (size_t i = 0; i < g->source_count; i++)
        if (g->sources[i].kind == SOURCE_LIST && g->sources[i].file) {
            csv_close(g->sources[i].file);
            free(g->sources[i].file);
        }
    free(g->columns);
    free(g->sources);
    csv_close(&g->csv);
}

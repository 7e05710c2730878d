/* SPDX-License-Identifier: Apache-2.0 */
/* grid.c - counts through the sources like an odometer. */
#include "cli/sweep/grid.h"

#include <stdlib.h>
#include <string.h>

#define DIGITS "0123456789"

struct source {
    enum source_kind   kind;
    size_t             column, width; /* its first column, and how many it has */
    int64_t            count, at;     /* its entries, and the current one */
    const char *const *list;
    int64_t            from; /* of a range */
};

static void add_column(struct grid *g, enum source_kind kind, const char *name)
{
    g->columns = xrealloc(g->columns, (g->column_count + 1) * sizeof *g->columns);
    g->columns[g->column_count++] = (struct column){kind, xstrdup(name), ""};
}

/* Its columns were added last. */
static void add_source(struct grid *g, struct source source)
{
    source.column = g->column_count - source.width;
    if (__builtin_mul_overflow(g->source_count ? g->runs : 1, source.count, &g->runs))
        g->runs = INT64_MAX;
    g->sources = xrealloc(g->sources, (g->source_count + 1) * sizeof *g->sources);
    g->sources[g->source_count++] = source;
}

void grid_add_list(struct grid *g, const char *const *values, int64_t count)
{
    add_column(g, SOURCE_LIST, "");
    add_source(g, (struct source){.kind = SOURCE_LIST, .width = 1, .count = count, .list = values});
}

void grid_add_range(struct grid *g, int64_t from, int64_t to)
{
    add_column(g, SOURCE_RANGE, "");
    add_source(g, (struct source){.kind = SOURCE_RANGE, .width = 1, .count = to - from + 1, .from = from});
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

static void note_decimal_comma(struct grid *g, const char *cell)
{
    const char *comma = cell + (*cell == '-') + strspn(cell + (*cell == '-'), DIGITS);

    if (g->csv.separator != ',' && comma > cell && *comma == ',' && comma[1] && !comma[1 + strspn(comma + 1, DIGITS)])
        snprintf(g->decimal_comma, sizeof g->decimal_comma, "%s", cell);
}

/* names: the columns of the table. */
static enum err check_row(struct grid *g, const struct column *names, size_t width, struct fault *why)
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
    for (size_t i = 0; i < width; i++, cell += strlen(cell) + 1) {
        repeated += strcmp(cell, names[i].name) == 0;
        note_decimal_comma(g, cell);
    }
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
    for (size_t i = 0; i < *width; i++, cell += strlen(cell) + 1)
        add_column(g, SOURCE_TABLE, cell);
    return e;
}

enum err grid_add_file(struct grid *g, enum source_kind kind, int fd, const char *name, struct fault *why)
{
    struct source source = {.kind = kind, .width = 1};
    enum err      e = csv_open(&g->csv, fd, name, kind == SOURCE_TABLE, why);

    if (kind == SOURCE_LINES)
        add_column(g, kind, "");
    else if (!e)
        e = read_names(g, &source.width, why);
    while (!e && !(e = csv_next(&g->csv, why)) && g->csv.count) {
        source.count++;
        if (kind == SOURCE_TABLE)
            e = check_row(g, g->columns + g->column_count - source.width, source.width, why);
    }
    if (!e && !source.count)
        e = fault_set(why, ERR_BODY, "%s has no %s", name,
                      kind == SOURCE_TABLE ? "row below the names of its columns" : "line");
    if (!e)
        add_source(g, source);
    return e;
}

/* ---- counting ---- */

static enum err read_entry(struct grid *g, const struct source *s, struct fault *why)
{
    enum err    e = ERR_OK;
    const char *cell;

    if (s->at == 0) {
        csv_rewind(&g->csv);
        e = s->kind == SOURCE_TABLE ? csv_next(&g->csv, why) : ERR_OK;
    }
    if (!e)
        e = csv_next(&g->csv, why);
    cell = g->csv.cells.data;
    for (size_t i = 0; i < s->width && !e; i++, cell += strlen(cell) + 1)
        g->columns[s->column + i].value = cell;
    return e;
}

/* at is 0, or the entry after the current one. */
static enum err move_to(struct grid *g, struct source *s, int64_t at, struct fault *why)
{
    s->at = at;
    if (s->kind == SOURCE_LINES || s->kind == SOURCE_TABLE)
        return read_entry(g, s, why);
    if (s->kind == SOURCE_RANGE)
        snprintf(g->number, sizeof g->number, "%lld", (long long)s->from + at);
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
        if (s->at)
            break;
    }
    return e;
}

void grid_free(struct grid *g)
{
    for (size_t i = 0; i < g->column_count; i++)
        free(g->columns[i].name);
    free(g->columns);
    free(g->sources);
    csv_close(&g->csv);
}

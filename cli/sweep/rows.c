/* SPDX-License-Identifier: Apache-2.0 */
/* rows.c - refuses a table with cells that a program would misread, or with a row that is no run. */
#include <math.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <strings.h>

#include "cli/sweep/numbers.h"
#include "cli/sweep/sweep.h"
#include "common/str.h"

#define SUM_TOLERANCE 0.001 /* relative; a spreadsheet rounds each cell that it shows */
#define AS_TEXT "add --numbers " NUMBERS_TEXT " to pass such values as they are"
#define UNGROUP "save the numbers without marks between thousands, or " AS_TEXT

/* What the rows so far show of a column. */
struct summary {
    double  sum;
    bool    starts_with_unit, has_decimal_point;
    int64_t doubtful_line; /* of a value such as 1.250, or 0 */
};

struct scan {
    struct csv          *csv;
    const struct column *columns;
    struct summary      *summaries; /* owned: one for each column */
    size_t               width;
    bool                 allows_empty, is_text, has_decimal_commas;
    int64_t              rows;       /* before the current one */
    int64_t              first_line; /* 0 if the first row has a number */
    int64_t              total_line; /* 0 unless the last row so far has the sums of the others */
};

static const char *next_cell(const char *cell) { return cell + strlen(cell) + 1; }

/* Returns NAN unless the cell is a number. */
static double number_in(const char *cell)
{
    char  *copy = xstrdup(cell), *end;
    double number;

    numbers_make_point(copy);
    number = strtod(copy, &end);
    number = end > copy && !*end ? number : NAN;
    free(copy);
    return number;
}

static bool is_listed(const char *cell, const char *list)
{
    char *word = xprintf("|%s|", cell);
    bool  is_found = strcasestr(list, word);

    free(word);
    return is_found;
}

/* ---- rows that are no runs ---- */

/* One unit without an exponent. The case of a single letter counts, because n and k are more often variables. */
static bool is_simple_unit(const char *name)
{
    if (strlen(name) == 1)
        return strchr("%$mshdgtlLKCNJWV", *name);
    return is_listed(name, "|nm|µm|um|mm|cm|km|m2|m3|ft|ns|µs|us|ms|sec|min|hr|yr|seconds|minutes|hours|days|years|µg|"
                           "ug|mg|kg|µl|ul|ml|mol|mmol|µmol|ppm|°|°c|°f|deg|rad|pa|hpa|kpa|mpa|bar|kn|kj|ev|kw|kwh|"
                           "mv|ma|hz|khz|mhz|ghz|rpm|db|kb|mb|gb|px|€|£|eur|usd|");
}

static void drop_exponent(char *name)
{
    static const char *const exponents[] = {"^2", "^3", "^-1", "-1", "²", "³"};

    for (size_t i = 0; i < countof(exponents); i++) {
        char *found = strstr(name, exponents[i]);

        if (found && !strcmp(found, exponents[i]))
            *found = 0;
    }
}

/* As in kg, [m/s^2] and (1/h). Other words above numbers are values, such as None, min, 5%, n/2 and a path. So is a
 * dash, unless the row has no name either. */
static bool is_unit(const char *cell, const char *row)
{
    size_t len = strlen(cell), brackets = len > 2 && strchr("[(", *cell) && strchr("])", cell[len - 1]);
    char  *copy, *rest;
    bool   is_known = true;

    if (!strcmp(cell, "-"))
        return !*row || !strcmp(row, "-");
    if (!strcmp(cell, "[-]") || !strcasecmp(cell, "min"))
        return brackets;
    copy = xprintf("%.*s", (int)(len - 2 * brackets), cell + brackets);
    rest = copy + (starts_with(copy, "1/") ? 2 : 0);
    for (char *name; is_known && (name = strsep(&rest, "/* "));) {
        drop_exponent(name);
        is_known = is_simple_unit(name);
    }
    free(copy);
    return is_known;
}

static bool is_number(const char *cell) { return !isnan(number_in(cell)) || numbers_form_of(cell) != NUMBER_OTHER; }

static void note_first_row(struct scan *t)
{
    const char *cell = t->csv->cells.data;

    t->first_line = t->csv->line;
    for (size_t i = 0; i < t->width; i++, cell = next_cell(cell)) {
        t->summaries[i].starts_with_unit = is_unit(cell, t->csv->cells.data);
        if (is_number(cell))
            t->first_line = 0;
    }
}

/* For the second row. */
static enum err check_units(const struct scan *t, struct fault *why)
{
    const char *cell = t->csv->cells.data;

    for (size_t i = 0; i < t->width && t->first_line; i++, cell = next_cell(cell))
        if (t->summaries[i].starts_with_unit && is_number(cell))
            return fault_set(why, ERR_BODY,
                             "%s, line %lld has units, not values; remove it, or move it down if it is a run",
                             t->csv->name, (long long)t->first_line);
    return ERR_OK;
}

static void add_to_sums(struct scan *t)
{
    const char *cell = t->csv->cells.data;
    bool        has_label = false, has_sum = false;

    for (size_t i = 0; i < t->width; i++, cell = next_cell(cell)) {
        double number = number_in(cell), *sum = &t->summaries[i].sum;

        if (isnan(number)) { /* "sum" is also the name of a method */
            has_label |= !strcmp(cell, "Sum") || is_listed(cell, "|total|total:|totals|grand total|gesamt|summe|");
            continue;
        }
        has_sum |= fabs(number - *sum) < SUM_TOLERANCE * fabs(number);
        *sum += number;
    }
    t->total_line = has_label && has_sum && t->rows > 1 ? t->csv->line : 0;
}

/* ---- cells ---- */

static enum err refuse_cell(const struct scan *t, size_t column, const char *cell, const char *problem,
                            struct fault *why)
{
    return fault_set(why, ERR_BODY, "%s, line %lld: {%.60s} is '%.60s'%s", t->csv->name, (long long)t->csv->line,
                     t->columns[column].name, cell, problem);
}

static enum err check_cell(struct scan *t, size_t column, const char *cell, struct fault *why)
{
    struct summary  *summary = &t->summaries[column];
    enum number_form form = t->is_text ? NUMBER_OTHER : numbers_form_of(cell);

    if (!*cell && !t->allows_empty)
        return refuse_cell(t, column, cell, ", an empty cell; fill it in, remove the row, or add --allow-empty", why);
    if (form == NUMBER_DECIMAL_COMMA && !t->has_decimal_commas)
        return refuse_cell(t, column, cell,
                           ", which many programs read only up to the comma. If it is a decimal comma, add "
                           "--numbers " NUMBERS_COMMA " to make it a point; or " AS_TEXT,
                           why);
    if (form == NUMBER_GROUPED || (form == NUMBER_GROUPED_POINTS && t->has_decimal_commas))
        return refuse_cell(t, column, cell, ", which many programs misread; " UNGROUP, why);
    summary->has_decimal_point |= form == NUMBER_DECIMAL_POINT;
    if (form == NUMBER_GROUPED_POINTS && t->csv->separator == ';' && !summary->doubtful_line)
        summary->doubtful_line = t->csv->line;
    return ERR_OK;
}

/* ---- the table ---- */

static enum err check_row(struct scan *t, struct fault *why)
{
    const char *cell = t->csv->cells.data;
    enum err    e = t->rows == 1 ? check_units(t, why) : ERR_OK;

    if (!t->rows)
        note_first_row(t);
    for (size_t i = 0; i < t->width && !e; i++, cell = next_cell(cell))
        e = t->columns[i].uses ? check_cell(t, i, cell, why) : ERR_OK;
    add_to_sums(t);
    t->rows++;
    return e;
}

/* Spreadsheets write semicolons where the comma is the decimal mark, and the point separates thousands. */
static enum err check_end(const struct scan *t, struct fault *why)
{
    for (size_t i = 0; i < t->width; i++)
        if (t->summaries[i].doubtful_line && !t->summaries[i].has_decimal_point)
            return fault_set(why, ERR_BODY,
                             "%s, line %lld: in a table with semicolons, the point in {%.60s} may separate "
                             "thousands; " UNGROUP,
                             t->csv->name, (long long)t->summaries[i].doubtful_line, t->columns[i].name);
    if (t->total_line)
        return fault_set(why, ERR_BODY,
                         "%s, line %lld has the totals of the rows above; remove it, or move it up if it is a run",
                         t->csv->name, (long long)t->total_line);
    return ERR_OK;
}

static enum err scan_rows(struct scan *t, struct fault *why)
{
    enum err e;

    csv_rewind(t->csv);
    e = csv_next(t->csv, why); /* the names */
    while (!e && !(e = csv_next(t->csv, why)) && t->csv->count)
        e = check_row(t, why);
    return e ? e : check_end(t, why);
}

enum outcome sweep_check_rows(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    const char        *numbers = line_text(line, NUMBERS, "");
    struct scan        t = {.csv = &s->grid.csv,
                            .columns = s->grid.columns, /* those of the table come first */
                            .allows_empty = line_has(line, ALLOW_EMPTY),
                            .is_text = !strcmp(numbers, NUMBERS_TEXT),
                            .has_decimal_commas = !strcmp(numbers, NUMBERS_COMMA)};
    struct fault       why;
    enum err           e;

    if (!line_has(line, TABLE))
        return t.allows_empty || line_has(line, NUMBERS)
                   ? give_up(EXIT_USAGE, "--numbers and --allow-empty apply only to the table of --params")
                   : EXIT_OK;
    if (line_has(line, NUMBERS) && !t.is_text && !t.has_decimal_commas)
        return give_up(EXIT_USAGE, "--numbers is " NUMBERS_COMMA " or " NUMBERS_TEXT ", not '%.60s'", numbers);
    while (t.width < s->grid.column_count && t.columns[t.width].kind == SOURCE_TABLE)
        t.width++;
    t.summaries = xcalloc(t.width, sizeof *t.summaries);
    e = scan_rows(&t, &why);
    free(t.summaries);
    s->grid.has_decimal_commas = t.has_decimal_commas;
    return e ? give_up(EXIT_LOCAL, "%s", why.detail) : EXIT_OK;
}

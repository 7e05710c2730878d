/* SPDX-License-Identifier: Apache-2.0 */
/* template.c - splits each word into text and placeholders, and names the columns. */
#include "cli/sweep/template.h"

#include <stdlib.h>
#include <string.h>

#include "common/str.h"
#include "common/sys/quote.h"

/* start: the end of a word, after a brace. The shell has split {learning rate} if it was not quoted. */
static enum err check_not_split(const struct grid *g, const char *start, struct fault *why)
{
    for (const struct column *c = g->columns; *start && c < g->columns + g->column_count; c++)
        if (starts_with(c->name, start) && c->name[strlen(start)] == ' ')
            return fault_set(why, ERR_PARAM, "the shell has split {%.60s} at its blank; put it in quotes", c->name);
    return ERR_OK;
}

static void add_piece(struct word *w, const char *text, size_t len, struct placeholder after)
{
    w->pieces = xrealloc(w->pieces, (w->count + 1) * sizeof *w->pieces);
    w->pieces[w->count++] = (struct piece){text, len, after};
}

static enum err split_word(const struct grid *g, struct word *w, unsigned context, struct fault *why)
{
    const char *rest = w->text, *last = strrchr(rest, '{');

    w->count = 0;
    for (struct placeholder p = {0}; placeholder_next_braces(w->text, &p);) {
        if (placeholder_resolve(g, w->text, context | (w->is_shell_line ? IS_SHELL_LINE : 0), &p, why))
            return ERR_PARAM;
        if (p.column != NO_COLUMN) {
            add_piece(w, rest, (size_t)(p.at - rest), p);
            rest = p.at + p.len;
        }
    }
    add_piece(w, rest, strlen(rest), (struct placeholder){.column = NO_COLUMN});
    return last && !strchr(last, '}') ? check_not_split(g, last + 1, why) : ERR_OK;
}

static enum err split_all(struct template *t, unsigned context, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < t->count && !e; i++) {
        if (strstr(t->words[i].text, "perl") || strstr(t->words[i].text, "rename"))
            context |= MAY_BE_PERL;
        e = split_word(t->grid, &t->words[i], context, why);
    }
    return e;
}

/* Returns the first word with a placeholder for all of this column, and the piece before that; or NULL. */
static const struct word *find_use(const struct template *t, int column, const struct piece **piece)
{
    for (const struct word *w = t->words; w < t->words + t->count; w++)
        for (*piece = w->pieces; *piece < w->pieces + w->count; ++*piece)
            if ((*piece)->after.column == column && (*piece)->after.part == PART_WHOLE)
                return w;
    return NULL;
}

static bool names_column(const struct template *t)
{
    for (const struct word *w = t->words; w < t->words + t->count; w++)
        for (const struct piece *p = w->pieces; p < w->pieces + w->count; p++)
            if (p->after.column >= 0 && !p->after.is_bare)
                return true;
    return false;
}

/* Returns false if the command has no placeholder. */
static bool mark_uses(const struct template *t, struct grid *grid)
{
    bool has_any = false;

    for (const struct word *w = t->words; w < t->words + t->count; w++)
        for (const struct piece *p = w->pieces; p->after.column != NO_COLUMN; p++) {
            has_any |= placeholder_has_value(&p->after);
            if (p->after.column >= 0)
                grid->columns[p->after.column].uses |= USED_IN_COMMAND;
        }
    return has_any;
}

static bool uses_table(const struct grid *g)
{
    for (size_t i = 0; i < g->column_count; i++)
        if (g->columns[i].kind == SOURCE_TABLE && g->columns[i].uses)
            return true;
    return false;
}

static void append_columns(struct template *t, struct grid *grid)
{
    for (size_t i = 0; i < t->grid->column_count; i++) {
        struct word *w = &t->words[t->count++];

        w->text = "{}";
        add_piece(w, "", 0, (struct placeholder){.column = (int)i});
        add_piece(w, "", 0, (struct placeholder){.column = NO_COLUMN});
        grid->columns[i].uses |= USED_IN_COMMAND;
    }
}

/* ---- the names of the columns ---- */

const char *template_option_before(const struct template *t, const struct word *w)
{
    const char *before = w > t->words && w[-1].count == 1 ? w[-1].text : "";
    bool        is_option = *before == '-' && before[strspn(before, "-")] && !before[strspn(before, NAME_CHARACTERS)];

    return is_option && *w->text != '-' && !strchr(w->text, ' ') ? before : NULL;
}

/* A list is named after the option that it is given to. */
static void put_title(const struct template *t, int column, struct buf *out)
{
    const struct column *c = &t->grid->columns[column];
    const struct piece  *piece;
    const struct word   *w = find_use(t, column, &piece);
    const char          *option = NULL;
    long                 n = 1;

    if (w && piece == w->pieces && !piece->len)
        option = template_option_before(t, w);
    else if (w && piece == w->pieces && strspn(piece->text, NAME_CHARACTERS) == piece->len - 1 &&
             piece->text[piece->len - 1] == '=')
        option = piece->text;
    option = option ? option + strspn(option, "-") : "";
    while (grid_nth_column(t->grid, c->kind, n) != column)
        n++;
    if (*c->name || c->kind == SOURCE_RANGE)
        buf_printf(out, "%s", *c->name ? c->name : "index");
    else if (strcspn(option, "=") && c->kind != SOURCE_TABLE)
        buf_printf(out, "%.*s", (int)strcspn(option, "="), option);
    else
        buf_printf(out, "%s%ld", c->kind == SOURCE_TABLE ? "column" : "arg", n);
}

static void name_columns(struct template *t)
{
    for (size_t i = 0; i < t->grid->column_count; i++) {
        struct buf title = {0};

        put_title(t, (int)i, &title);
        for (size_t other = 0; other < i;)
            if (strcmp(t->titles[other++], title.data) == 0) {
                buf_printf(&title, "_");
                other = 0;
            }
        t->titles[i] = buf_detach(&title);
    }
}

enum err template_parse(struct template *t, const char *const *words, size_t count, struct grid *grid,
                        bool needs_values, struct fault *why)
{
    bool     has_table = grid_nth_column(grid, SOURCE_TABLE, 1) != NO_COLUMN;
    enum err e;

    *t = (struct template){grid, xcalloc(count + grid->column_count, sizeof *t->words), count,
                           xcalloc(grid->column_count + 1, sizeof *t->titles)};
    for (size_t i = 0; i < count; i++)
        t->words[i] = (struct word){.text = words[i], .is_shell_line = quote_is_shell_line(words, i)};
    e = split_all(t, 0, why);
    if (!e && !names_column(t))
        e = split_all(t, TAKES_EMPTY, why);
    if (!e && !mark_uses(t, grid) && needs_values && !has_table)
        append_columns(t, grid);
    if (!e && needs_values && has_table && !uses_table(grid))
        e = placeholder_refuse(grid, "the command", strlen("the command"),
                               "uses no column that the first row of the file names", why);
    if (!e)
        name_columns(t);
    return e;
}

void template_free(struct template *t)
{
    for (size_t i = 0; i < t->count; i++)
        free(t->words[i].pieces);
    free(t->words);
    strings_free(t->titles);
}

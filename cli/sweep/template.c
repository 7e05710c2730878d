/* SPDX-License-Identifier: Apache-2.0 */
/* template.c - splits each word into text and placeholders, and names the columns. */
#include "cli/sweep/template.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/str.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

static const char *const worker_placeholders[] = {"{in}", "{out}", "{state}"};

/* ---- finding placeholders ---- */

static bool is_among(const char *braces, size_t len, const char *const *texts, size_t count)
{
    while (count && !span_is(braces, len, texts[count - 1]))
        count--;
    return count;
}

bool template_is_for_worker(const char *braces, size_t len)
{
    return is_among(braces, len, worker_placeholders, sizeof worker_placeholders / sizeof *worker_placeholders);
}

/* Returns the nth column of this kind, counted from 1, or NO_COLUMN. */
static int nth_column(const struct grid *g, enum source_kind kind, long n)
{
    for (size_t i = 0; i < g->column_count; i++)
        if (g->columns[i].kind == kind && --n == 0)
            return (int)i;
    return NO_COLUMN;
}

static int find_numbered(const struct grid *g, long n)
{
    static const enum source_kind kinds[] = {SOURCE_LIST, SOURCE_LINES, SOURCE_RANGE};

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (nth_column(g, kinds[i], 1) != NO_COLUMN)
            return nth_column(g, kinds[i], n);
    return NO_COLUMN;
}

static enum err find_named(const struct grid *g, const char *braces, size_t len, int *column, struct fault *why)
{
    *column = NO_COLUMN;
    for (size_t i = 0; i < g->column_count; i++) {
        if (len == 2 || !span_is(braces + 1, len - 2, g->columns[i].name))
            continue;
        if (template_is_for_worker(braces, len) || span_is(braces, len, "{index}"))
            return fault_set(why, ERR_PARAM,
                             "%.*s has a meaning of its own, and %s has a column of that name too; rename the column, "
                             "for example to %s_",
                             (int)len, braces, g->csv.name, g->columns[i].name);
        if (*column != NO_COLUMN)
            return fault_set(why, ERR_PARAM, "%s has two columns called '%.60s'; rename one", g->csv.name,
                             g->columns[i].name);
        *column = (int)i;
    }
    return ERR_OK;
}

/* Appends the placeholders that there are, for an error. */
static void put_known(const struct grid *g, struct buf *out)
{
    for (long n = 1; find_numbered(g, n) != NO_COLUMN; n++)
        buf_printf(out, "{%ld}, ", n);
    for (size_t i = 0; i < g->column_count; i++)
        if (*g->columns[i].name)
            buf_printf(out, "{%.60s}, ", g->columns[i].name);
    buf_printf(out, "{index}");
}

static enum err refuse(const struct grid *g, const char *subject, size_t len, const char *problem, struct fault *why)
{
    struct buf known = {0};

    put_known(g, &known);
    fault_set(why, ERR_PARAM, "%.*s %s; the placeholders of this sweep are %s", (int)len, subject, problem, known.data);
    buf_free(&known);
    return ERR_PARAM;
}

/* Braces within a word may be code or a pattern. As a word or an option's value, they are a misspelt placeholder. */
static bool is_mistake(const char *word, const char *braces, size_t len)
{
    static const char *const of_parallel[] = {"{.}", "{/}",  "{//}", "{/.}",  "{#}",
                                              "{%}", "{1.}", "{1/}", "{1//}", "{1/.}"};
    const char              *option_end = word + strspn(word, NAME_CHARACTERS);
    bool is_alone = !braces[len] && (braces == word || (*option_end == '=' && braces == option_end + 1));

    return is_among(braces, len, of_parallel, sizeof of_parallel / sizeof *of_parallel) ||
           (is_alone && len > 2 && strspn(braces + 1, NAME_CHARACTERS) == len - 2 &&
            !template_is_for_worker(braces, len));
}

/* Returns true for the name of a column in another case, or for a placeholder with a format, as in {lr:.2f}. A word
 * with blanks around the braces is probably code, in which they may mean something. */
static bool resembles_placeholder(const struct grid *g, const char *word, const char *braces, size_t len)
{
    const char *name = braces + 1;
    size_t      name_len = strcspn(name, ":}");
    bool        is_known = span_is(name, name_len, "index") || (name_len && strspn(name, "0123456789") == name_len &&
                                                         find_numbered(g, strtol(name, NULL, 10)) != NO_COLUMN);

    for (size_t i = 0; i < g->column_count && name_len; i++)
        is_known |= !strncasecmp(name, g->columns[i].name, name_len) && !g->columns[i].name[name_len];
    return is_known && !memchr(word, ' ', (size_t)(braces - word)) && !strchr(braces + len, ' ');
}

/* start: the end of a word, after a brace. The shell has split {learning rate} if it was not quoted. */
static enum err check_not_split(const struct grid *g, const char *start, struct fault *why)
{
    for (const struct column *c = g->columns; *start && c < g->columns + g->column_count; c++)
        if (starts_with(c->name, start) && c->name[strlen(start)] == ' ')
            return fault_set(why, ERR_PARAM, "the shell has split {%.60s} at its blank; put it in quotes", c->name);
    return ERR_OK;
}

/* Finds what the `len` bytes from '{' to '}' stand for. takes_empty: {} is a placeholder. */
static enum err find_column(const struct grid *g, const char *word, const char *braces, size_t len, bool takes_empty,
                            int *column, struct fault *why)
{
    enum err e = find_named(g, braces, len, column, why);

    if (e || *column != NO_COLUMN)
        return e;
    if (len == 2 && takes_empty && g->column_count > 1)
        return refuse(g, braces, len, "does not say which value is meant", why);
    if (len == 2)
        *column = takes_empty ? 0 : NO_COLUMN;
    else if (span_is(braces, len, "{index}"))
        *column = nth_column(g, SOURCE_RANGE, 1) == NO_COLUMN ? RUN_NUMBER : nth_column(g, SOURCE_RANGE, 1);
    else if (strspn(braces + 1, "0123456789") == len - 2)
        *column = find_numbered(g, strtol(braces + 1, NULL, 10));
    if (*column == NO_COLUMN && (is_mistake(word, braces, len) || resembles_placeholder(g, word, braces, len)))
        return refuse(g, braces, len, "stands for nothing", why);
    return ERR_OK;
}

static const char *find_placeholder(const struct grid *grid, const char *text, bool takes_empty, size_t *len,
                                    int *column)
{
    for (const char *at = text; (at = strchr(at, '{')); at++) {
        *len = 2 + strcspn(at + 1, "{}");
        if (at[*len - 1] == '}' && (at == text || at[-1] != '$') &&
            !find_column(grid, text, at, *len, takes_empty, column, &(struct fault){0}) && *column != NO_COLUMN)
            return at;
    }
    return NULL;
}

/* Within a longer text, {} is more likely JSON. */
const char *template_find_placeholder(const struct grid *grid, const char *text, size_t *len)
{
    return find_placeholder(grid, text, !strcmp(text, "{}"), len, &(int){0});
}

void template_fill_text(const struct grid *grid, const char *text, int64_t number, struct buf *out)
{
    size_t len;
    int    column;

    for (const char *at; (at = find_placeholder(grid, text, false, &len, &column)); text = at + len) {
        buf_append(out, text, (size_t)(at - text));
        if (column == RUN_NUMBER)
            buf_int(out, number);
        else
            buf_text(out, grid->columns[column].value);
    }
    buf_printf(out, "%s", text);
}

static void add_piece(struct word *w, const char *text, size_t len, int column)
{
    w->pieces = xrealloc(w->pieces, (w->count + 1) * sizeof *w->pieces);
    w->pieces[w->count++] = (struct piece){text, len, column};
}

static enum err split_word(const struct grid *g, struct word *w, bool takes_empty, struct fault *why)
{
    const char *rest = w->text;
    enum err    e = ERR_OK;

    w->count = 0;
    for (const char *at = rest; !e && (at = strchr(at, '{')); at++) {
        size_t len = 2 + strcspn(at + 1, "{}");
        int    column = NO_COLUMN;

        if (at[len - 1] == '}' && (at == w->text || at[-1] != '$'))
            e = find_column(g, w->text, at, len, takes_empty, &column, why);
        else if (!at[len - 1])
            e = check_not_split(g, at + 1, why);
        if (column != NO_COLUMN) {
            add_piece(w, rest, (size_t)(at - rest), column);
            rest = at + len;
        }
    }
    add_piece(w, rest, strlen(rest), NO_COLUMN);
    return e;
}

static enum err split_all(struct template *t, bool takes_empty, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < t->count && !e; i++)
        e = split_word(t->grid, &t->words[i], takes_empty, why);
    return e;
}

/* Returns the first word with a placeholder for this column, and the piece before that; NULL if there is none. */
static const struct word *find_use(const struct template *t, int column, const struct piece **piece)
{
    for (const struct word *w = t->words; w < t->words + t->count; w++)
        for (*piece = w->pieces; *piece < w->pieces + w->count; ++*piece)
            if ((*piece)->column == column)
                return w;
    return NULL;
}

/* Returns true if a column of this kind is used, or with `kind` NULL any column. */
static bool uses(const struct template *t, const enum source_kind *kind)
{
    const struct piece *piece;

    for (size_t i = 0; i < t->grid->column_count; i++)
        if ((!kind || t->grid->columns[i].kind == *kind) && find_use(t, (int)i, &piece))
            return true;
    return false;
}

long template_unused_list(const struct template *t)
{
    const struct piece *piece;

    for (long n = 1; nth_column(t->grid, SOURCE_LIST, n) != NO_COLUMN; n++)
        if (!find_use(t, nth_column(t->grid, SOURCE_LIST, n), &piece))
            return n;
    return 0;
}

static void append_columns(struct template *t)
{
    for (size_t i = 0; i < t->grid->column_count; i++) {
        struct word *w = &t->words[t->count++];

        w->text = "{}";
        add_piece(w, "", 0, (int)i);
        add_piece(w, "", 0, NO_COLUMN);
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
    while (nth_column(t->grid, c->kind, n) != column)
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

enum err template_parse(struct template *t, const char *const *words, size_t count, const struct grid *grid,
                        bool needs_values, struct fault *why)
{
    static const enum source_kind table = SOURCE_TABLE;
    const struct piece           *piece;
    enum err                      e;

    *t = (struct template){grid, xcalloc(count + grid->column_count, sizeof *t->words), count,
                           xcalloc(grid->column_count + 1, sizeof *t->titles)};
    for (size_t i = 0; i < count; i++)
        t->words[i].text = words[i];
    e = split_all(t, false, why);
    if (!e && !uses(t, NULL))
        e = split_all(t, true, why);
    if (!e && needs_values && nth_column(grid, table, 1) != NO_COLUMN && !uses(t, &table))
        e = refuse(grid, "the command", strlen("the command"), "uses no column that the first row of the file names",
                   why);
    if (!e && needs_values && !uses(t, NULL) && !find_use(t, RUN_NUMBER, &piece))
        append_columns(t);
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

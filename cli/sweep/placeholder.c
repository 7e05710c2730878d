/* SPDX-License-Identifier: Apache-2.0 */
/* placeholder.c - tells placeholders from other braces, and from mistakes. */
#include "cli/sweep/placeholder.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/str.h"
#include "common/sys/unquoted.h"

#define NO_NAMES "add a row of names, or give a plain list after :::: in place of --params"

static const char *const worker_placeholders[] = {"{in}", "{out}", "{state}"};

static bool is_among(const char *braces, size_t len, const char *const *texts, size_t count)
{
    while (count && !span_is(braces, len, texts[count - 1]))
        count--;
    return count;
}

bool placeholder_is_for_worker(const char *braces, size_t len)
{
    return is_among(braces, len, worker_placeholders, sizeof worker_placeholders / sizeof *worker_placeholders);
}

static int find_numbered(const struct grid *g, long n)
{
    static const enum source_kind kinds[] = {SOURCE_LIST, SOURCE_LINES, SOURCE_RANGE};

    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        if (grid_nth_column(g, kinds[i], 1) != NO_COLUMN)
            return grid_nth_column(g, kinds[i], n);
    return NO_COLUMN;
}

static bool is_named_in(const char *const *words, size_t count, const char *name)
{
    for (size_t i = 0; i < count && *name; i++)
        for (struct placeholder p = {}; placeholder_next_braces(words[i], &p);)
            if (starts_with(p.at + 1, name) && strspn(p.at + 1 + strlen(name), "}./:"))
                return true;
    return false;
}

void placeholder_note_case(struct grid *g, const char *const *words, size_t count)
{
    bool has_capitals = false;

    for (struct column *c = g->columns; c < g->columns + g->column_count; c++) {
        c->keeps_case = is_named_in(words, count, c->name);
        has_capitals |= c->keeps_case && strpbrk(c->name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");
    }
    for (struct column *c = g->columns; c < g->columns + g->column_count; c++)
        c->keeps_case |= has_capitals;
}

static bool is_called(const struct column *c, const char *name, size_t len, bool in_any_case)
{
    return len && strlen(c->name) == len &&
           !(in_any_case && !c->keeps_case ? strncasecmp : strncmp)(name, c->name, len);
}

static enum err find_named(const struct grid *g, const char *braces, size_t len, bool in_any_case, int *column,
                           struct fault *why)
{
    *column = NO_COLUMN;
    for (size_t i = 0; i < g->column_count; i++) {
        if (!is_called(&g->columns[i], braces + 1, len - 2, in_any_case))
            continue;
        if (strspn(braces + 1, "0123456789.") == len - 2)
            return fault_set(why, ERR_PARAM, "the first row of %s has the number %.60s in place of a name; " NO_NAMES,
                             g->csv.name, g->columns[i].name);
        if (placeholder_is_for_worker(braces, len) || span_is(braces, len, "{index}"))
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

enum err placeholder_refuse(const struct grid *g, const char *subject, size_t len, const char *problem,
                            struct fault *why)
{
    struct buf known = {0};

    put_known(g, &known);
    fault_set(why, ERR_PARAM, "%.*s %s; the placeholders of this sweep are %s", (int)len, subject, problem, known.data);
    buf_free(&known);
    return ERR_PARAM;
}

enum err placeholder_refuse_braces(const struct grid *g, const struct placeholder *p, const char *problem,
                                   struct fault *why)
{
    struct fault start;

    placeholder_refuse(g, p->at, p->len, problem, &start);
    return fault_set(why, ERR_PARAM, "%s. To keep the braces, write %.*s" LITERAL_SUFFIX "}", start.detail,
                     (int)p->len - 1, p->at);
}

/* These are never text. */
static bool is_reserved(const char *braces, size_t len)
{
    static const char *const of_parallel[] = {"{.}", "{/}",  "{//}", "{/.}",  "{#}",
                                              "{%}", "{1.}", "{1/}", "{1//}", "{1/.}"};

    return is_among(braces, len, of_parallel, sizeof of_parallel / sizeof *of_parallel);
}

/* Braces within a word may be code or a pattern. As a word or an option's value, they are a misspelt placeholder. */
static bool is_mistake(const char *word, const char *braces, size_t len)
{
    const char *option_end = word + strspn(word, NAME_CHARACTERS);
    bool        is_alone = !braces[len] && (braces == word || (*option_end == '=' && braces == option_end + 1));

    return is_reserved(braces, len) || (is_alone && len > 2 && strspn(braces + 1, NAME_CHARACTERS) == len - 2 &&
                                        !placeholder_is_for_worker(braces, len));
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

bool placeholder_is_perl_operand(const char *word, const char *braces)
{
    static const char *const operators[] = {"s", "m", "y", "tr", "q", "qq", "qr", "qw"};
    const char *first = braces > word && braces[-1] == '}' ? memrchr(word, '{', (size_t)(braces - word)) : braces;
    const char *start = first;

    while (start && start > word && isalnum((unsigned char)start[-1]))
        start--;
    return start && is_among(start, (size_t)(first - start), operators, sizeof operators / sizeof *operators);
}

bool placeholder_is_in_string(const char *word, const char *braces)
{
    const char *quote = NULL;

    for (; word < braces; word++)
        if (quote ? *word == *quote : *word == '"' || *word == '\'')
            quote = quote ? NULL : word;
    return quote;
}

/* {2.} is also a number in a set or an initializer. Within a shell line or a string, only its neighbours tell, as in
 * f({2.}) and x = {2.}; */
static bool is_number_in_code(const char *word, const char *braces, unsigned context)
{
    size_t      digits = strspn(braces + 1, "0123456789");
    const char *dot = braces + 1 + digits;

    if (!digits || !starts_with(dot, ".}") || braces < word + 2)
        return false;
    if (!(context & IS_SHELL_LINE) && strpbrk(word, "([;") && !placeholder_is_in_string(word, braces))
        return !strchr("/_", braces[-1]) && (!dot[2] || !strchr("./_", dot[2]));
    return strchr("),;]", dot[2]) && (strchr("([", braces[-1]) || starts_with(braces - 2, "= ") ||
                                      (starts_with(braces - 2, ", ") && dot[2] == ')'));
}

/* \input{dir/} and \graphicspath{{dir/}}, but not \input{{file.}} or printf's \t{2/}. */
static bool is_tex_argument(const char *word, const char *braces)
{
    const char *macro = memrchr(word, '\\', (size_t)(braces - word)), *end = macro;

    if (!macro)
        return false;
    while (isalpha((unsigned char)*++end))
        continue;
    if (starts_with(macro, "\\graphicspath{{"))
        end++;
    while (end < braces && strchr("{[", *end)) /* earlier arguments */
        end += strcspn(end, "}]") + 1;
    return end == braces && isalpha((unsigned char)macro[1]) && isalpha((unsigned char)macro[2]);
}

/* braces: around a name or number, without a suffix. */
static enum err find_column(const struct grid *g, const char *braces, size_t len, int *column, struct fault *why)
{
    enum err e = find_named(g, braces, len, false, column, why);
    int      range = grid_nth_column(g, SOURCE_RANGE, 1);

    if (!e && *column == NO_COLUMN)
        e = find_named(g, braces, len, true, column, why);
    if (e || *column != NO_COLUMN)
        return e;
    if (span_is(braces, len, "{index}"))
        *column = range == NO_COLUMN ? RUN_NUMBER : range;
    else if (strspn(braces + 1, "0123456789") == len - 2)
        *column = find_numbered(g, strtol(braces + 1, NULL, 10));
    return ERR_OK;
}

static bool ends_with_suffix(const struct placeholder *p, const char *suffix)
{
    return p->len - 2 >= strlen(suffix) && starts_with(p->at + p->len - 1 - strlen(suffix), suffix);
}

/* For braces that are empty or end with a suffix. */
static enum err find_part(const struct grid *g, unsigned context, struct placeholder *p, struct fault *why)
{
    size_t len = p->len - 2;
    char  *whole;

    p->is_code = ends_with_suffix(p, CODE_SUFFIX);
    len -= p->is_code ? strlen(CODE_SUFFIX) : 0;
    p->part = values_cut_suffix(p->at + 1, &len);
    p->is_bare = !len;
    if (p->part == PART_WHOLE && !p->is_code && !(p->is_bare && (context & TAKES_EMPTY)))
        return ERR_OK;
    if (p->is_bare && g->column_count > 1)
        return placeholder_refuse_braces(g, p, "does not say which value is meant", why);
    if (p->is_bare && g->columns->kind == SOURCE_TABLE) /* it would work with a first row of values too */
        return fault_set(why, ERR_PARAM,
                         "%.*s names no column; write {%.60s%.*s if that is its name in the first row of %s. "
                         "Otherwise " NO_NAMES,
                         (int)p->len, p->at, g->columns->name, (int)p->len - 1, p->at + 1, g->csv.name);
    whole = xprintf("{%.*s}", (int)len, p->at + 1);
    if (p->is_bare)
        p->column = 0;
    else if (find_column(g, whole, len + 2, &p->column, why))
        p->column = NO_COLUMN;
    free(whole);
    return ERR_OK;
}

bool placeholder_has_value(const struct placeholder *p) { return p->column >= 0 || p->column == RUN_NUMBER; }

bool placeholder_next_braces(const char *text, struct placeholder *p)
{
    for (const char *at = p->at ? p->at + p->len : text; (at = strchr(at, '{')); at++) {
        *p = (struct placeholder){.at = at, .len = 2 + strcspn(at + 1, "{}"), .column = NO_COLUMN};
        if (at[p->len - 1] == '}' && (at == text || at[-1] != '$'))
            return true;
    }
    return false;
}

enum err placeholder_resolve(const struct grid *g, const char *word, unsigned context, struct placeholder *p,
                             struct fault *why)
{
    bool     is_perl = (context & MAY_BE_PERL) && p->len > 2 && placeholder_is_perl_operand(word, p->at);
    enum err e;

    if (ends_with_suffix(p, LITERAL_SUFFIX)) {
        p->column = LITERAL_BRACES;
        p->is_code = true;
        return ERR_OK;
    }
    e = find_column(g, p->at, p->len, &p->column, why); /* a column "a." wins over a part of "a" */
    if (e || p->column != NO_COLUMN)
        return e;
    if (is_perl && is_reserved(p->at, p->len))
        return fault_set(why, ERR_PARAM, "%.*s may be a placeholder or Perl; give Perl other delimiters, as in s|/|_|",
                         (int)p->len, p->at);
    e = find_part(g, context, p, why);
    if (p->column != NO_COLUMN && !p->is_bare && !p->is_code && !is_reserved(p->at, p->len) &&
        (is_perl || is_number_in_code(word, p->at, context) || is_tex_argument(word, p->at)))
        return fault_set(why, ERR_PARAM,
                         "%.*s may be a placeholder or code; for the value, pass it as an argument of its own. To keep "
                         "the braces, write %.*s" LITERAL_SUFFIX "}",
                         (int)p->len, p->at, (int)p->len - 1, p->at);
    if (e || p->column != NO_COLUMN ||
        !(is_mistake(word, p->at, p->len) || resembles_placeholder(g, word, p->at, p->len)))
        return e;
    return placeholder_refuse_braces(g, p, starts_with(p->at, "{#}") ? "is written {index} here" : "stands for nothing",
                                     why);
}

/* Within a longer text, {} may be JSON. */
bool placeholder_next_in_param(const struct grid *g, const char *text, struct placeholder *p)
{
    struct fault why;

    if (!placeholder_next_braces(text, p))
        return false;
    if (placeholder_resolve(g, text, strcmp(text, "{}") == 0 ? TAKES_EMPTY : 0, p, &why))
        p->column = NO_COLUMN;
    return true;
}

char *placeholder_value(const struct grid *g, const struct placeholder *p, int64_t number)
{
    char digits[24];

    if (p->column == LITERAL_BRACES)
        return xprintf("%.*s}", (int)(p->len - 1 - strlen(LITERAL_SUFFIX)), p->at);
    if (p->column != RUN_NUMBER)
        return values_part(g->columns[p->column].value, p->part);
    snprintf(digits, sizeof digits, "%lld", (long long)number);
    return values_part(digits, p->part);
}

char *placeholder_fill_param(const struct grid *g, const char *text, int64_t number)
{
    struct buf  out = {0};
    const char *rest = text;

    for (struct placeholder p = {0}; placeholder_next_in_param(g, text, &p);)
        if (p.column != NO_COLUMN) {
            char *value = placeholder_value(g, &p, number);

            buf_printf(&out, "%.*s%s", (int)(p.at - rest), rest, value);
            rest = p.at + p.len;
            free(value);
        }
    buf_text(&out, rest);
    return buf_detach(&out);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* preamble.c - the first line that consists of numbers decides the separator: the one that yields the most numbers.
 *
 * The lines above it can be split only then, all in one turn of the gateway's loop. So they are split once, and all
 * checks share the result. */
#include "kinds/matrix/spec/preamble.h"

#include <stdlib.h>
#include <string.h>

#include "kinds/matrix/spec/lookalike.h"
#include "kinds/matrix/spec/notation.h"

#define SHOWN 40    /* bytes of a field that an error message quotes */
#define GLANCE 1024 /* bytes at the start of a line */

typedef unsigned long long ull;

/* Of two that yield as many numbers, the earlier wins: the comma may also be a decimal mark. */
static const char separators[] = ";\t|, ";

/* ---- one line ---- */

/* Summary of a line's fields. Positions count from 1; 0 means none. */
struct line {
    uint64_t    fields; /* including empty ones */
    uint64_t    width;  /* up to the last field that is not empty */
    uint64_t    numbers, words;
    uint64_t    markers; /* fields that stand for a missing value, up to the first that has other text */
    uint64_t    bad;     /* position of the first field that is not a number */
    enum cell   bad_cell;
    const char *bad_from, *bad_to;
    bool        has_name, begins_with_name; /* a name is a word that does not look like a number */
    bool        has_other_text;             /* than markers */
};

/* The tests of lookalike.h are slow, so each stops as soon as the line's answer is known. */
static void count_field(struct line *l, enum cell cell, const char *p, const char *end)
{
    l->fields++;
    if (cell != CELL_EMPTY)
        l->width = l->fields;
    l->numbers += cell != CELL_WORD && cell != CELL_EMPTY && cell != CELL_MISSING;
    l->words += cell == CELL_WORD;
    l->has_name = l->has_name || (cell == CELL_WORD && !lookalike_is_number(p, end));
    if (cell != CELL_EMPTY && !l->has_other_text) {
        l->has_other_text = cell != CELL_MISSING && (cell != CELL_WORD || !lookalike_is_missing(p, end));
        l->markers += !l->has_other_text;
    }
    if (l->fields == 1)
        l->begins_with_name = l->has_name;
    if (cell == CELL_NUMBER || l->bad)
        return;
    l->bad = l->fields;
    l->bad_cell = cell;
    l->bad_from = p;
    l->bad_to = end;
}

static bool starts_no_number(char c) { return c > '9' && c <= '~'; }

/* is_complete: the line is not truncated, so its last field counts. */
static struct line read_line(const char *p, const char *end, char separator, bool is_complete)
{
    struct dialect d = {.separator = separator};
    struct line    l = {0};
    char           space[CELL_MAX];

    for (; p <= end; p++) {
        const char *stop = cell_end(p, end, separator), *text_end;
        double      value;
        enum cell   cell;

        if (stop == end && !is_complete)
            break;
        if (stop - p > CELL_MAX || (l.has_name && l.has_other_text && p < stop && starts_no_number(*p)))
            cell = CELL_WORD; /* beside a name, it no longer matters whether it marks a missing value */
        else
            cell = p == stop ? CELL_EMPTY : cell_read(p, stop, &d, space, &text_end, &value);
        if (separator != ' ' || cell != CELL_EMPTY)
            count_field(&l, cell, p, stop);
        p = stop;
    }
    return l;
}

/* As read_line, for what follows the first `labels` fields. */
static struct line read_after(uint64_t labels, const char *p, const char *end, char separator, bool is_complete)
{
    for (; labels; labels--) {
        p = cell_end(p, end, separator);
        if (p++ == end)
            return (struct line){0};
    }
    return read_line(p, end, separator, is_complete);
}

static bool begins_comment(const char *p, const char *end) { return end - p > 1 && *p == '#' && strchr("# \t", p[1]); }

static bool has_digit(const char *p, const char *end)
{
    while (p < end && !is_digit(*p))
        p++;
    return p < end;
}

bool empty_line_is_row(const struct empty_line *l, uint64_t cols)
{
    return l->has_text || l->fields > 1 || (l->blanks && l->blanks + 1 == cols);
}

/* True if the line has only numbers, apart from empty fields at its end. */
static bool is_row(const struct line *l) { return l->numbers && (!l->bad || l->bad > l->width); }

/* ---- detecting the separator ---- */

/* A long line of names shows at its start that it is no row of numbers. */
static bool starts_with_text(const struct preamble *p, const char *start, const char *end, char separator)
{
    struct line l;

    if (end - start <= GLANCE)
        return false;
    l = read_after(p->labels, start, start + GLANCE, separator, false);
    return l.bad && l.bad <= l.width;
}

/* Chooses the separator from the last line; none if it has one field. Returns false if it is not a row of numbers. */
static bool find_separator(struct preamble *p, const char *end, bool is_complete)
{
    const char *start = p->text.data + p->line;
    uint64_t    max_numbers = 0;

    if (p->row <= p->header || begins_comment(start, end) || !has_digit(start, end))
        return false;
    for (const char *s = separators; *s; s++) {
        struct line l = {0};

        if (!starts_with_text(p, start, end, *s))
            l = read_after(p->labels, start, end, *s, is_complete);
        if (!is_row(&l) || l.numbers <= max_numbers)
            continue;
        max_numbers = l.numbers;
        p->fields = l.fields;
        p->width = l.width;
        p->dialect.separator = p->labels + l.fields == 1 ? '\n' : *s;
    }
    return max_numbers;
}

/* True if a quote is open after c. A quote opens only at the start of a field: 5" is five inches. */
static bool follow_quotes(bool is_open, char before, char c)
{
    static const char starts[] = "\n\r\";\t,| ";

    if (c != '"')
        return is_open;
    return !is_open && memchr(starts, before, sizeof starts - 1);
}

size_t preamble_take(struct preamble *p, const char *text, size_t len, bool *is_found)
{
    size_t space = PREAMBLE_MAX - p->text.len, old_len = p->text.len;

    p->row += !p->row;
    buf_append(&p->text, text, len < space ? len : space);
    *is_found = false;
    for (; p->scanned < p->text.len && !*is_found && p->row <= MARGIN_MAX + 1; p->scanned++) {
        const char *c = p->text.data + p->scanned;
        char        before = p->scanned ? c[-1] : '\n';

        p->is_in_quotes = follow_quotes(p->is_in_quotes, before, *c);
        if (p->is_in_quotes || (*c != '\n' && *c != '\r'))
            continue;
        if (*c == '\r' || before != '\r') { /* otherwise c is the LF of a CRLF */
            *is_found = find_separator(p, c, true);
            p->row += !*is_found;
        }
        if (!*is_found)
            p->line = p->scanned + 1;
    }
    p->text.len = p->scanned; /* table.c reads the rest */
    return p->text.len - old_len;
}

bool preamble_is_full(const struct preamble *p) { return p->text.len == PREAMBLE_MAX || p->row > MARGIN_MAX + 1; }

bool preamble_end(struct preamble *p)
{
    bool is_truncated = p->text.len == PREAMBLE_MAX;

    if (p->text.len == p->line || (is_truncated && p->line > PREAMBLE_MAX / 2)) /* too little of the row to judge */
        return false;
    return find_separator(p, p->text.data + p->text.len, !is_truncated);
}

/* ---- errors ---- */

enum err cell_refuse(enum cell cell, const char *p, const char *end, uint64_t row, uint64_t col, struct fault *why)
{
    static const char *const reasons[] = {
        [CELL_WORD] = "is not a number",
        [CELL_MISSING] = "stands for a missing number; every field must have one",
        [CELL_GROUPED] = "may be read in two ways; write numbers without separators of thousands",
        [CELL_OTHER_MARK] = "has another decimal mark than the numbers before it",
        [CELL_BEYOND] = "lies beyond the range of float64",
    };

    cell_trim(&p, &end);
    if (cell == CELL_EMPTY || cell == CELL_NUMBER)
        return fault_set(why, ERR_BODY, "row %llu, column %llu is empty; every field must have a number", (ull)row,
                         (ull)col);
    return fault_set(why, ERR_BODY, "row %llu, column %llu: '%.*s' %s", (ull)row, (ull)col,
                     (int)(end - p < SHOWN ? end - p : SHOWN), p, reasons[cell]);
}

/* One of the lines above the numbers, and an iterator over them. */
struct above {
    size_t      at;
    uint64_t    row;
    const char *start, *end;
    struct line whole, rest; /* with and without the labels; only in a struct lines */
};

struct lines {
    struct above *at; /* owned */
    size_t        count;
};

static bool next_line(const struct preamble *p, size_t limit, struct above *a)
{
    const char *text = p->text.data;
    bool        is_in_quotes = false;
    size_t      i = a->at;

    if (i >= limit)
        return false;
    a->start = text + i;
    for (; i < limit; i++) {
        is_in_quotes = follow_quotes(is_in_quotes, i ? text[i - 1] : '\n', text[i]);
        if (!is_in_quotes && (text[i] == '\n' || text[i] == '\r'))
            break;
    }
    a->end = text + i;
    a->row++;
    a->at = i + 1 + (i + 1 < limit && text[i] == '\r' && text[i + 1] == '\n');
    return true;
}

static bool is_comment(const struct above *a) { return begins_comment(a->start, a->end); }

static struct lines read_lines(const struct preamble *p)
{
    struct lines lines = {xcalloc(p->row, sizeof *lines.at), 0};

    for (struct above a = {0}; next_line(p, p->line, &a);) {
        a.whole = read_line(a.start, a.end, p->dialect.separator, true);
        a.rest = p->labels ? read_after(p->labels, a.start, a.end, p->dialect.separator, true) : a.whole;
        lines.at[lines.count++] = a;
    }
    return lines;
}

static enum err check_line(const struct preamble *p, const struct above *a, struct fault *why)
{
    const struct line *l = &a->rest;
    bool               has_only_words = l->words && !l->numbers, has_gap = l->words + l->numbers < l->width;
    bool is_title = l->begins_with_name || (l->bad == 1 && l->bad_cell == CELL_WORD && (l->has_name || !has_gap) &&
                                            lookalike_is_title(a->start, a->end));

    if (!l->width || (is_title && l->width != p->width) || (has_only_words && l->has_name) || is_comment(a))
        return ERR_OK;
    cell_refuse(l->bad_cell, l->bad_from, l->bad_to, a->row, p->labels + l->bad, why);
    return margin_advise(&p->margins->header, p->operand, a->row, why);
}

/* The end of the first row of numbers, or of its buffered part. */
static const char *line_end(const struct preamble *p)
{
    const char *end = p->text.data + p->text.len;

    while (end > p->text.data + p->line && (end[-1] == '\n' || end[-1] == '\r'))
        end--;
    return end;
}

/* Compares the first row of numbers with the line above it, which may reveal a gap or a decimal comma. */
static enum err check_names(const struct preamble *p, const struct line *names, struct fault *why)
{
    const char *start = p->text.data + p->line, *end = line_end(p);
    struct line as_one;

    if (names->width > p->width && p->fields >= names->width)
        return cell_refuse(CELL_EMPTY, "", "", p->row, p->labels + p->width + 1, why);
    if (names->width != 1 || p->width != 2 || p->labels || p->dialect.separator != ',')
        return ERR_OK;
    as_one = read_line(start, end, ';', true);
    if (!is_row(&as_one))
        return ERR_OK;
    return fault_set(why, ERR_BODY,
                     "row %llu: '%.*s' below one name may be one number or two; write a decimal point, or a name for "
                     "each column",
                     (ull)p->row, (int)(end - start < SHOWN ? end - start : SHOWN), start);
}

/* Reports the error in the first line that has a number, split by the separator that yields the most numbers. */
static enum err refuse_all(const struct preamble *p, struct fault *why)
{
    struct above a = {0};

    while (next_line(p, p->text.len, &a)) {
        struct line best = {0};

        if (a.row <= p->header || is_comment(&a) || !has_digit(a.start, a.end))
            continue;
        for (const char *s = separators; *s; s++) {
            struct line l = read_after(p->labels, a.start, a.end, *s, true);

            if (l.numbers > best.numbers)
                best = l;
        }
        if (!best.numbers || !best.bad)
            continue;
        cell_refuse(best.bad_cell, best.bad_from, best.bad_to, a.row, p->labels + best.bad, why);
        return best.bad == 1 ? margin_advise(&p->margins->labels, p->operand, p->labels + 1, why) : ERR_BODY;
    }
    if (p->row > MARGIN_MAX + 1)
        return fault_set(why, ERR_BODY, "more than %d lines at the start have no row of numbers", MARGIN_MAX);
    return fault_set(why, ERR_BODY, "there is no row of numbers in %s%s",
                     p->text.len == PREAMBLE_MAX ? "the first MiB" : "this text",
                     p->header || p->labels ? ", apart from what header and labels leave out" : "");
}

/* If header= has skipped only a title, the names that it was meant for would be read as data. */
static enum err check_header(const struct preamble *p, const struct lines *lines, struct fault *why)
{
    for (size_t i = 0; i < lines->count; i++)
        if (lines->at[i].whole.width >= p->width)
            return ERR_OK;
    return fault_set(why, ERR_BODY,
                     "header is %llu, but no row above row %llu has a name for each column; count titles and blank "
                     "lines too, say 0 if the columns have no names, or add labels if the rows have names",
                     (ull)p->header, (ull)p->row);
}

static enum err check_lines(const struct preamble *p, const struct lines *lines, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = p->header; i < lines->count && !e; i++)
        e = check_line(p, &lines->at[i], why);
    if (!e && p->header)
        e = check_header(p, lines, why);
    return e || !lines->count ? e : check_names(p, &lines->at[lines->count - 1].rest, why);
}

/* ---- evidence of names and of missing rows ---- */

/* a: the line directly above the numbers. */
static bool lacks_name(const struct preamble *p, const struct above *a)
{
    const struct line *names = &a->whole;
    const bool         is_quoted = p->text.data[p->line] == '"';

    return !is_comment(a) && !names->numbers && names->width + 1 == p->labels + p->width &&
           (names->width > 1 || (names->width && is_quoted)); /* one word may be a title */
}

/* Judges a line that has one field less than `row`, the first row of numbers. */
static enum names judge_short_names(const struct above *a, const struct line *l, const struct above *row,
                                    char separator)
{
    size_t len = (size_t)(a->end - a->start);
    bool   is_aligned = *a->start == ' ' && a->end - a->start == row->end - row->start; /* as R and pandas print */
    bool   is_indented = len > 1 && *a->start == ' ' && a->start[1] != ' ' && *row->start != ' '; /* an empty name */
    bool   has_blanks = memchr(a->start, ' ', len);

    if (is_aligned || is_indented || (l->width > 1 && (*a->start == '"' || !has_blanks || separator == '\t')))
        return NAMES_BUT_FIRST;
    return l->numbers || lookalike_is_phrase(a->start, a->end) ? NAMES_NONE : NAMES_OR_TITLE;
}

/* cols: the width of `row`. A comment can name all columns, as those of NumPy and gnuplot do. */
static enum names judge_names(const struct above *a, const struct above *row, uint64_t cols, char separator)
{
    const char *start = a->start + (is_comment(a) ? 2 : 0);
    struct line l = is_comment(a) ? read_line(start, a->end, separator, true) : a->whole;

    if (l.numbers && is_comment(a))
        return NAMES_NONE;
    if (l.width + 1 == cols && l.fields == l.width && !is_comment(a))
        return judge_short_names(a, &l, row, separator);
    if (l.width != cols)
        return NAMES_NONE;
    if (l.bad == 1 && l.bad_cell == CELL_EMPTY)
        return NAMES_BUT_FIRST;
    return lookalike_is_index_name(start, cell_end(start, a->end, separator)) ? NAMES_OF_INDEX : NAMES_ALL;
}

/* cols: with the labels. is_named: the line is below the name of the only column, where R and spreadsheets write a
 * blank line for a missing value. */
static bool is_missing_row(const struct preamble *p, const struct above *a, uint64_t cols, bool is_named)
{
    const struct line *l = &a->rest;
    size_t             len = (size_t)(a->end - a->start);
    struct empty_line  empty = {p->labels + l->fields, p->dialect.separator == ' ' ? len : 0,
                                memchr(a->start, '"', len)};

    if (l->width)
        return p->labels + l->markers == cols;
    if (p->labels && !l->fields) /* a title, or a blank line */
        return false;
    return empty_line_is_row(&empty, cols) || is_named;
}

static struct evidence find_evidence(const struct preamble *p, const struct lines *lines)
{
    const struct above row = {.start = p->text.data + p->line, .end = line_end(p)};
    const uint64_t     cols = p->labels + p->width;
    struct evidence    e = {.lacks_name = lines->count && lacks_name(p, &lines->at[lines->count - 1])};
    bool               has_title = false, is_below_name = false;

    for (const struct above *a = lines->at; a < lines->at + lines->count; a++) {
        if (a->row > p->header && is_missing_row(p, a, cols, is_below_name)) {
            e.missing_row = e.missing_row ? e.missing_row : a->row;
        } else if (a->whole.width) {
            enum names found = judge_names(a, &row, cols, p->dialect.separator);

            if (found != NAMES_NONE && (found != NAMES_OR_TITLE || e.names == NAMES_NONE)) /* names win over a title */
                e.names = found;
            is_below_name = cols == 1 && !is_comment(a) && !lookalike_is_phrase(a->start, a->end);
            has_title = !is_comment(a) && a->whole.width < cols;
            e.missing_row = 0; /* empty rows above text are layout */
        }
    }
    if (has_title && e.names == NAMES_NONE && !p->labels) /* and so are those that set a title apart */
        e.missing_row = 0;
    return e;
}

enum err preamble_check(const struct preamble *p, bool is_found, struct evidence *out, struct fault *why)
{
    struct lines lines;
    enum err     e;

    if (!is_found)
        return refuse_all(p, why);
    lines = read_lines(p);
    e = check_lines(p, &lines, why);
    if (!e)
        *out = find_evidence(p, &lines);
    free(lines.at);
    return e;
}

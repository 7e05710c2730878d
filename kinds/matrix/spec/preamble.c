/* SPDX-License-Identifier: Apache-2.0 */
/* preamble.c - the first line that consists of numbers decides the separator: the one that yields the most numbers. */
#include "kinds/matrix/spec/preamble.h"

#include <string.h>

#include "kinds/matrix/spec/lookalike.h"

#define SHOWN 40 /* bytes of a field that an error message quotes */

typedef unsigned long long ull;

static const char separators[] = ";\t,| ";

/* ---- one line ---- */

/* Summary of a line's fields. Positions count from 1; 0 means none. */
struct line {
    uint64_t    fields; /* including empty ones */
    uint64_t    width;  /* up to the last field that is not empty */
    uint64_t    numbers, words;
    uint64_t    names;   /* words that do not look like numbers */
    uint64_t    markers; /* fields that stand for a missing value */
    uint64_t    bad;     /* position of the first field that is not a number */
    enum cell   bad_cell;
    const char *bad_from, *bad_to;
    bool        begins_with_name;
};

static void count_field(struct line *l, enum cell cell, const char *p, const char *end)
{
    bool is_name = cell == CELL_WORD && !lookalike_is_number(p, end);

    l->fields++;
    if (cell != CELL_EMPTY)
        l->width = l->fields;
    l->numbers += cell != CELL_WORD && cell != CELL_EMPTY && cell != CELL_MISSING;
    l->words += cell == CELL_WORD;
    l->names += is_name;
    l->markers += cell == CELL_MISSING || (cell == CELL_WORD && lookalike_is_missing(p, end));
    if (l->fields == 1)
        l->begins_with_name = is_name;
    if (cell == CELL_NUMBER || l->bad)
        return;
    l->bad = l->fields;
    l->bad_cell = cell;
    l->bad_from = p;
    l->bad_to = end;
}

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
        cell = stop - p > CELL_MAX ? CELL_WORD : cell_read(p, stop, &d, space, &text_end, &value);
        if (separator != ' ' || cell != CELL_EMPTY)
            count_field(&l, cell, p, stop);
        p = stop;
    }
    return l;
}

/* True if the line has only numbers, apart from empty fields at its end. */
static bool is_row(const struct line *l) { return l->numbers && (!l->bad || l->bad > l->width); }

/* ---- detecting the separator ---- */

/* Chooses the separator from the last line; none if it has one field. Returns false if it is not a row of numbers. */
static bool find_separator(struct preamble *p, const char *end, bool is_complete)
{
    uint64_t max_numbers = 0;

    for (const char *s = separators; *s; s++) {
        struct line l = read_line(p->text.data + p->line, end, *s, is_complete);

        if (!is_row(&l) || l.numbers <= max_numbers)
            continue;
        max_numbers = l.numbers;
        p->dialect.separator = l.fields == 1 ? '\n' : *s;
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
    for (; p->scanned < p->text.len && !*is_found; p->scanned++) {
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

/* An iterator over the lines above the numbers. */
struct above {
    size_t      at;
    uint64_t    row;
    const char *start, *end;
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

static bool is_comment(const struct above *a)
{
    return a->end - a->start > 1 && *a->start == '#' && strchr("# \t", a->start[1]);
}

/* width: of the first row of numbers. */
static enum err check_line(const struct above *a, const struct line *l, uint64_t width, struct fault *why)
{
    bool has_only_words = l->words && !l->numbers, has_gap = l->words + l->numbers < l->width;
    bool is_title = l->begins_with_name || (l->bad == 1 && l->bad_cell == CELL_WORD && (l->names || !has_gap) &&
                                            lookalike_is_title(a->start, a->end));

    if (!l->width || (is_title && l->width != width) || (has_only_words && l->names) || is_comment(a))
        return ERR_OK;
    if (has_only_words && l->bad_cell == CELL_WORD) {
        const char *from = l->bad_from, *to = l->bad_to;

        cell_trim(&from, &to);
        return fault_set(why, ERR_BODY,
                         "row %llu, column %llu: '%.*s' is not a number; write it as a plain one, or begin the row "
                         "with '# ' if it has names",
                         (ull)a->row, (ull)l->bad, (int)(to - from < SHOWN ? to - from : SHOWN), from);
    }
    return cell_refuse(l->bad_cell, l->bad_from, l->bad_to, a->row, l->bad, why);
}

/* The end of the first row of numbers, or of its buffered part. */
static const char *line_end(const struct preamble *p)
{
    const char *end = p->text.data + p->text.len;

    while (end > p->text.data + p->line && (end[-1] == '\n' || end[-1] == '\r'))
        end--;
    return end;
}

/* Compares the first row of numbers with the line above it, which may reveal an index column or a decimal comma. */
static enum err check_names(const struct preamble *p, const struct line *names, const struct line *numbers,
                            struct fault *why)
{
    const char *start = p->text.data + p->line, *end = line_end(p);
    struct line as_one;

    if (names->width > 1 && names->width == numbers->width && names->bad == 1 && names->bad_cell == CELL_EMPTY)
        return fault_set(why, ERR_BODY,
                         "row %llu, column 1 is empty: without a name the column seems to number the rows; write the "
                         "table without it (pandas: index=False)",
                         (ull)(p->row - 1));
    if (names->width > numbers->width && numbers->fields >= names->width)
        return cell_refuse(CELL_EMPTY, "", "", p->row, numbers->width + 1, why);
    if (names->width != 1 || numbers->width != 2 || p->dialect.separator != ',')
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

        for (const char *s = separators; *s; s++) {
            struct line l = read_line(a.start, a.end, *s, true);

            if (l.numbers > best.numbers)
                best = l;
        }
        if (best.numbers && best.bad && !is_comment(&a))
            return cell_refuse(best.bad_cell, best.bad_from, best.bad_to, a.row, best.bad, why);
    }
    return fault_set(why, ERR_BODY, "there is no row of numbers in %s",
                     p->text.len == PREAMBLE_MAX ? "the first MiB" : "this text");
}

enum err preamble_check(const struct preamble *p, bool is_found, struct fault *why)
{
    struct above a = {0};
    struct line  numbers, above = {0};
    char         separator = p->dialect.separator;

    if (!is_found)
        return refuse_all(p, why);
    numbers = read_line(p->text.data + p->line, line_end(p), separator, true);
    while (next_line(p, p->line, &a)) {
        enum err e;

        above = read_line(a.start, a.end, separator, true);
        e = check_line(&a, &above, numbers.width, why);
        if (e)
            return e;
    }
    return check_names(p, &above, &numbers, why);
}

bool preamble_lacks_name(const struct preamble *p)
{
    const char  *first = p->text.data + p->line;
    struct above a = {0};
    struct line  names;

    while (next_line(p, p->line, &a))
        ;
    if (!a.row || is_comment(&a))
        return false;
    names = read_line(a.start, a.end, p->dialect.separator, true);
    return !names.numbers && (names.width > 1 || (names.width && *first == '"')) && /* one word may be a title */
           names.width + 1 == read_line(first, line_end(p), p->dialect.separator, true).width;
}

/* ---- evidence for warnings ---- */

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
    struct line l = read_line(start, a->end, separator, true);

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

/* In one column, a blank line below the name is what R and spreadsheets write for a missing value. */
static bool is_missing_row(const struct above *a, const struct line *l, uint64_t cols, char separator, bool is_named)
{
    size_t            len = (size_t)(a->end - a->start);
    struct empty_line empty = {l->fields, separator == ' ' ? len : 0, memchr(a->start, '"', len)};

    return l->width ? l->markers == cols : empty_line_is_row(&empty, cols) || (cols == 1 && is_named);
}

enum names preamble_describe(const struct preamble *p, struct missing_rows *missing)
{
    const struct above row = {.start = p->text.data + p->line, .end = line_end(p)};
    const char         separator = p->dialect.separator;
    const uint64_t     cols = read_line(row.start, row.end, separator, true).width;
    struct above       a = {0};
    enum names         names = NAMES_NONE;
    bool               has_title = false, is_below_name = false;

    while (next_line(p, p->line, &a)) {
        struct line l = read_line(a.start, a.end, separator, true);

        if (is_missing_row(&a, &l, cols, separator, is_below_name)) {
            missing_rows_add(missing, a.row);
        } else if (l.width) {
            enum names found = judge_names(&a, &row, cols, separator);

            if (found != NAMES_NONE && (found != NAMES_OR_TITLE || names == NAMES_NONE)) /* names win over a title */
                names = found;
            is_below_name = !is_comment(&a) && !lookalike_is_phrase(a.start, a.end);
            has_title = !is_comment(&a) && l.width < cols;
            *missing = (struct missing_rows){0}; /* empty rows above text are layout */
        }
    }
    if (has_title && names == NAMES_NONE) /* and so are those that set a title apart */
        *missing = (struct missing_rows){0};
    return names;
}

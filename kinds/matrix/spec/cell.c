/* SPDX-License-Identifier: Apache-2.0 */
/* cell.c - splits and parses the fields of CSV and similar tables. */
#include "kinds/matrix/spec/cell.h"

#include <string.h>

#include "common/numtext.h"
#include "kinds/matrix/spec/notation.h"

static bool is_blank(char c) { return c == ' ' || c == '\t'; }

static bool ends_field(char c, char separator)
{
    return c == separator || c == '\n' || c == '\r' || (separator == ' ' && c == '\t');
}

const char *cell_end(const char *p, const char *end, char separator)
{
    while (p < end && is_blank(*p) && (separator == ' ' || *p != separator))
        p++;
    if (p < end && *p == '"') {
        p++;
        while (p < end && (*p != '"' || (p + 1 < end && p[1] == '"')))
            p += *p == '"' ? 2 : 1;
    }
    while (p < end && !ends_field(*p, separator))
        p++;
    return p;
}

/* Includes the no-break spaces of spreadsheets and web pages: U+00A0 and U+202F in UTF-8, and A0 in Windows-1252. */
static const char *const blanks[] = {" ", "\t", "\xc2\xa0", "\xe2\x80\xaf", "\xa0"};
#define BLANK_COUNT (sizeof blanks / sizeof *blanks)

/* True for nearly every byte of a table, and much faster than the list above. */
static bool is_visible_ascii(char c) { return c > ' ' && c <= '~'; }

static size_t blank_at(const char *p, const char *end)
{
    if (p == end || is_visible_ascii(*p))
        return 0;
    for (size_t i = 0; i < BLANK_COUNT; i++) {
        size_t len = strlen(blanks[i]);

        if ((size_t)(end - p) >= len && !memcmp(p, blanks[i], len))
            return len;
    }
    return 0;
}

static size_t blank_before(const char *p, const char *end)
{
    if (p == end || is_visible_ascii(end[-1]))
        return 0;
    for (size_t i = 0; i < BLANK_COUNT; i++) {
        size_t len = strlen(blanks[i]);

        if ((size_t)(end - p) >= len && !memcmp(end - len, blanks[i], len))
            return len;
    }
    return 0;
}

static void trim_blanks(const char **p, const char **end)
{
    size_t len;

    while ((len = blank_at(*p, *end)))
        *p += len;
    while ((len = blank_before(*p, *end)))
        *end -= len;
}

void cell_trim(const char **p, const char **end)
{
    trim_blanks(p, end);
    if (*end - *p >= 2 && **p == '"' && (*end)[-1] == '"') {
        ++*p;
        --*end;
        trim_blanks(p, end);
    }
}

static bool is_missing(const char *p, const char *end)
{
    static const char *const words[] = {"na",   "n/a",      "nan",  "null", "none", "inf", "-inf",
                                        "+inf", "infinity", "#n/a", "-",    "?",    "."};

    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (cell_is_word(p, end, words[i]))
            return true;
    return end - p > 2 && *p == '#' && (end[-1] == '!' || end[-1] == '?'); /* #DIV/0! and similar */
}

/* Returns what follows the sign at p, if there is one. Word processors and web pages have their own minus. */
static const char *skip_sign(const char *p, const char *end)
{
    if (end - p >= 3 && !memcmp(p, "\u2212", 3))
        return p + 3;
    return p + (p < end && (*p == '-' || *p == '+'));
}

/* Copies the sign at *p if it is a minus, and moves *p past any sign. Returns the end of the copy. */
static char *copy_sign(const char **p, const char *end, char *out)
{
    const char *sign = *p;

    *p = skip_sign(sign, end);
    if (*p > sign && *sign != '+')
        *out++ = '-';
    return out;
}

static enum cell classify_non_number(const char *p, const char *end)
{
    bool has_digit = false;

    if (is_missing(p, end))
        return CELL_MISSING;
    for (p = skip_sign(p, end); p < end; p++) {
        has_digit |= is_digit(*p);
        if (!is_digit(*p) && *p != '.' && *p != ',' && *p != '\'' && !blank_at(p, end))
            return CELL_WORD;
    }
    return has_digit ? CELL_GROUPED : CELL_WORD;
}

/* Copies a number, writing its decimal mark (*mark; NULL: none) as a point. Returns the end of the copy, or NULL if the
 * text is not a number. "5." is a number; "5," is not, because that comma is a separator. */
static char *copy_number(const char *p, const char *end, char *out, const char **mark)
{
    const char *from;

    *mark = NULL;
    out = copy_sign(&p, end, out);
    from = p;
    p = skip_digits(p, end);
    if (p < end && (*p == '.' || *p == ',')) {
        *mark = p++;
        p = skip_digits(p, end);
    }
    if (p - from == !!*mark || (*mark && **mark == ',' && p == *mark + 1))
        return NULL;
    memcpy(out, from, (size_t)(p - from));
    if (*mark)
        out[*mark - from] = '.';
    out += p - from;
    if (p < end && (*p == 'e' || *p == 'E')) {
        *out++ = *p++;
        out = copy_sign(&p, end, out);
        from = p;
        p = skip_digits(p, end);
        if (p == from)
            return NULL;
        memcpy(out, from, (size_t)(p - from));
        out += p - from;
    }
    return p == end ? out : NULL;
}

/* True if the mark could be a thousands separator, as in 1,234 but not in 0,5. */
static bool may_be_group(const char *p, const char *mark, const char *end)
{
    p = skip_sign(p, end);
    return mark > p && mark - p <= 3 && *p != '0' && end - mark == 4 && skip_digits(mark + 1, end) == end;
}

enum cell cell_read(const char *p, const char *end, struct dialect *d, char scratch[CELL_MAX], const char **text_end,
                    double *value)
{
    const char *mark, *stop;
    bool        is_quoted;

    trim_blanks(&p, &end);
    is_quoted = p < end && *p == '"';
    cell_trim(&p, &end);
    if (p == end)
        return CELL_EMPTY;
    stop = copy_number(p, end, scratch, &mark);
    if (!stop)
        return classify_non_number(p, end);
    if (mark && d->decimal && *mark != d->decimal)
        return CELL_OTHER_MARK;
    if (mark && *mark == ',' && !d->decimal && is_quoted && d->separator != ';' && may_be_group(p, mark, end))
        return CELL_GROUPED;
    if (!numtext_read(scratch, stop, value))
        return CELL_BEYOND;
    if (mark) {
        d->decimal = *mark;
        d->is_decimal_sure |= !may_be_group(p, mark, end);
    }
    *text_end = stop;
    return CELL_NUMBER;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* cell.h - finds the end of a table's field, and parses it as a number.
 *
 * A number has digits and optionally a sign (also U+2212), one decimal mark (point or comma), an exponent, and
 * surrounding blanks or quotes. Thousands separators are rejected: 1,234 means different numbers in London and in
 * Berlin. */
#ifndef MILLRACE_MATRIX_CELL_H
#define MILLRACE_MATRIX_CELL_H

#include <stdbool.h>
#include <string.h>
#include <strings.h>

#define CELL_MAX 4096 /* bytes of a field; every float64, and every midpoint of two, needs under 1,100 */

/* How the fields of a table are written. */
struct dialect {
    char separator;       /* ' ': any run of blanks; '\n': none, each row has one field */
    char decimal;         /* '.' or ','; 0 until a number has one */
    bool is_decimal_sure; /* some number's mark cannot be a thousands separator */
};

enum cell {
    CELL_NUMBER,
    CELL_EMPTY,
    CELL_WORD,
    CELL_MISSING,    /* a marker for a missing value: NA, nan, #N/A .. */
    CELL_GROUPED,    /* 1.234,5, or "1,234" in quotes and not between semicolons */
    CELL_OTHER_MARK, /* an earlier number had the other decimal mark */
    CELL_BEYOND,     /* outside the range of float64 */
};

/* Returns the separator or line end after the field that starts at p, or `end` if there is none. */
const char *cell_end(const char *p, const char *end, char separator);

/* Parses the field [p, end) of at most CELL_MAX bytes. For a number, sets *value, copies its text with a decimal point
 * to [scratch, *text_end), and records its decimal mark in d. */
enum cell cell_read(const char *p, const char *end, struct dialect *d, char scratch[CELL_MAX], const char **text_end,
                    double *value);

/* True if [p, end) is this word, ignoring case. Most fields differ in their first byte, which saves the calls. */
static inline bool cell_is_word(const char *p, const char *end, const char *word)
{
    return p < end && (*p | 0x20) == (*word | 0x20) && (size_t)(end - p) == strlen(word) &&
           !strncasecmp(p, word, (size_t)(end - p));
}

/* Strips blanks and quotes from a field. */
void cell_trim(const char **p, const char **end);

#endif

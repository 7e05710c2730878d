/* SPDX-License-Identifier: Apache-2.0 */
/* cell.h - one field of a table: where it ends, and which number it is.
 *
 * A number has digits, maybe a sign, one decimal mark (a point or a comma) and an exponent, with blanks or quotes
 * around it. What groups its digits is refused: 1,234 is one number in London and another one in Berlin.
 */
#ifndef MILLRACE_MATRIX_CELL_H
#define MILLRACE_MATRIX_CELL_H

#include <stdbool.h>
#include <stddef.h>

#define CELL_MAX 4096 /* bytes of a field; no float64, nor any half-way to the next, needs 1,100 */

/* How the fields of a table are written. */
struct dialect {
    char separator;       /* ' ' stands for any number of blanks, '\n' for none: a row has one field */
    char decimal;         /* '.' or ','; 0 until a number has one */
    bool is_decimal_sure; /* a number's mark cannot have been a separator of thousands */
};

enum cell {
    CELL_NUMBER,
    CELL_EMPTY,
    CELL_WORD,
    CELL_MISSING,    /* a word for no number: NA, nan, #N/A .. */
    CELL_GROUPED,    /* 1.234,5, or "1,234" in quotes and not between semicolons */
    CELL_OTHER_MARK, /* a number before had the other decimal mark */
    CELL_BEYOND,     /* the range of float64 */
};

/* The separator or line end behind the field that begins at p, or end: it is not there. */
const char *cell_end(const char *p, const char *end, char separator);

/* Reads the field [p, end), at most CELL_MAX bytes. Of a number: its value, its text with a point in room, up to
 * *text_end; and its decimal mark is noted in d, if it is the first one. */
enum cell cell_read(const char *p, const char *end, struct dialect *d, char room[CELL_MAX], const char **text_end,
                    double *value);

/* Takes blanks and quotes off a field. */
void cell_trim(const char **p, const char **end);

#endif

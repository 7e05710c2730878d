/* SPDX-License-Identifier: Apache-2.0 */
/* preamble.h - handles the lines above a table's numbers (titles, column names), and detects the separator from the
 * first row of numbers.
 *
 * Allowed above the numbers are rows of words, blank rows, comments, and titles such as "Station;12" that start with a
 * word and differ from the table in width. Any other row with a number next to a word or a gap is an error, and so is a
 * row whose words are all numbers in an unsupported notation (lookalike.h). The rows of header= may have
 * anything, and the columns of labels= are left out (margins.h). */
#ifndef MILLRACE_MATRIX_PREAMBLE_H
#define MILLRACE_MATRIX_PREAMBLE_H

#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "kinds/matrix/spec/cell.h"
#include "kinds/matrix/spec/labels.h"
#include "kinds/matrix/spec/margins.h"

#define PREAMBLE_MAX (1 << 20) /* bytes, including the start of the first row of numbers */

/* Starts zeroed apart from the first four fields. Free it with buf_free(&text). */
struct preamble {
    const struct margins *margins; /* borrowed */
    int                   operand;
    uint64_t              header, labels; /* rows and columns to skip: the operand's margins, with 0 for auto */

    struct buf     text;
    size_t         line;    /* offset of the last line in text */
    size_t         scanned; /* bytes of text already scanned */
    bool           is_in_quotes;
    uint64_t       row;           /* of the last line, counted from 1 */
    struct dialect dialect;       /* set once the numbers are found; they start at `line` */
    uint64_t       fields, width; /* likewise, of their first row without its labels: all, and up to the last number */
};

/* Consumes text up to the end of the first row of numbers, and then sets *is_found. Returns the bytes consumed, which
 * are also fewer than len when the preamble is full. */
size_t preamble_take(struct preamble *p, const char *text, size_t len, bool *is_found);

/* True at PREAMBLE_MAX bytes, or after MARGIN_MAX lines without the numbers. */
bool preamble_is_full(const struct preamble *p);

/* Call at the end of the text or when the preamble is full. Returns true if the last line starts the numbers. */
bool preamble_end(struct preamble *p);

/* What the lines above the numbers suggest. */
struct evidence {
    enum names names;
    bool       lacks_name;  /* the last line seems to name all columns but the first */
    uint64_t   missing_row; /* the first line that may be a row of missing values, or 0 */
};

/* Checks the lines above the numbers. If no numbers were found, explains why. ERR_BODY. */
enum err preamble_check(const struct preamble *p, bool is_found, struct evidence *out, struct fault *why) MUST_CHECK;

/* What a line has if it has no numbers. */
struct empty_line {
    uint64_t fields;
    uint64_t blanks;   /* bytes, if blanks are the separator; else 0 */
    bool     has_text; /* quotes, or a label */
};

/* True if the line is what programs write for `cols` missing values, rather than a blank line. */
bool empty_line_is_row(const struct empty_line *l, uint64_t cols);

/* Reports why a field is not a number. ERR_BODY. */
enum err cell_refuse(enum cell cell, const char *p, const char *end, uint64_t row, uint64_t col, struct fault *why);

#endif

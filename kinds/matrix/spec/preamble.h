/* SPDX-License-Identifier: Apache-2.0 */
/* preamble.h - handles the lines above a table's numbers (titles, column names), and detects the separator from the
 * first row of numbers.
 *
 * Allowed above the numbers are rows of words, blank rows, comments, and titles such as "Station;12" that start with a
 * word and differ from the table in width. Any other row with a number next to a word or a gap is an error, and so is a
 * row whose words are all numbers in an unsupported notation (lookalike.h). */
#ifndef MILLRACE_MATRIX_PREAMBLE_H
#define MILLRACE_MATRIX_PREAMBLE_H

#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "kinds/matrix/spec/cell.h"
#include "kinds/matrix/spec/labels.h"
#include "kinds/matrix/spec/missing_rows.h"

#define PREAMBLE_MAX (1 << 20) /* bytes, including the start of the first row of numbers */

/* Starts zeroed. Free it with buf_free(&text). */
struct preamble {
    struct buf     text;
    size_t         line;    /* offset of the last line in text */
    size_t         scanned; /* bytes of text already scanned */
    bool           is_in_quotes;
    uint64_t       row;     /* of the last line, counted from 1 */
    struct dialect dialect; /* set once the numbers are found; they start at `line` */
};

/* Consumes text up to the end of the first row of numbers, and then sets *is_found. Returns the bytes consumed, which
 * are also fewer than len when PREAMBLE_MAX is reached. */
size_t preamble_take(struct preamble *p, const char *text, size_t len, bool *is_found);

/* Call at the end of the text or at PREAMBLE_MAX. Returns true if the last line starts the numbers. */
bool preamble_end(struct preamble *p);

/* Checks the lines above the numbers. If no numbers were found, explains why. ERR_BODY. */
enum err preamble_check(const struct preamble *p, bool is_found, struct fault *why) MUST_CHECK;

/* True if the line above the numbers seems to name all columns but the first. Call after preamble_check. */
bool preamble_lacks_name(const struct preamble *p);

/* Returns what the lines above the numbers say about the columns, and adds those that may be rows of missing values to
 * `missing`, which must be empty. Call after preamble_check. */
enum names preamble_describe(const struct preamble *p, struct missing_rows *missing);

/* Reports why a field is not a number. ERR_BODY. */
enum err cell_refuse(enum cell cell, const char *p, const char *end, uint64_t row, uint64_t col, struct fault *why);

#endif

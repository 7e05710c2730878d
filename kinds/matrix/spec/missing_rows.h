/* SPDX-License-Identifier: Apache-2.0 */
/* missing_rows.h - counts the skipped lines of a table that may be rows of missing values, and warns of them. */
#ifndef MILLRACE_MATRIX_MISSING_ROWS_H
#define MILLRACE_MATRIX_MISSING_ROWS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"

/* Starts zeroed. */
struct missing_rows {
    uint64_t count;
    uint64_t first; /* line of the text, counted from 1 */
};

/* What a line has if all its fields are empty. */
struct empty_line {
    uint64_t fields;
    uint64_t blanks; /* bytes, if blanks are the separator; else 0 */
    bool     has_quotes;
};

/* True if the line is what programs write for `cols` missing values, rather than a blank line. */
bool empty_line_is_row(const struct empty_line *l, uint64_t cols);

void missing_rows_add(struct missing_rows *m, uint64_t line);

/* Appends a sentence and a blank, unless no row is missing. operand: 'A' or 'B'. */
void missing_rows_warn(const struct missing_rows *m, char operand, struct buf *out);

#endif

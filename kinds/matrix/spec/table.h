/* SPDX-License-Identifier: Apache-2.0 */
/* table.h - a matrix as CSV, TSV or any text with a row of numbers in each line, as it arrives, into float64.
 *
 * What separates the fields and which decimal mark they have is found out (preamble.h, cell.h). Blank lines and empty
 * rows behind the numbers are left out. The text comes in pieces of any size and with the same end whatever the cuts;
 * no more of it is kept than PREAMBLE_MAX at the start, and one field.
 *
 * table_begin, then table_feed, any number of times, table_end, table_free, also after an error.
 *   ERR_BODY       a word or a gap among the numbers, rows of several lengths, no numbers; rows and columns are counted
 *                  from 1, as spreadsheets do; a first row or column that seems to number the others
 *   and what gather.h refuses
 */
#ifndef MILLRACE_MATRIX_TABLE_H
#define MILLRACE_MATRIX_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "kinds/matrix/spec/gather.h"
#include "kinds/matrix/spec/preamble.h"

struct table {
    struct gather  *gather;
    int             operand;
    bool            has_begun; /* the numbers */
    struct preamble preamble;
    struct dialect  dialect;
    struct buf      held;                     /* a field that is not whole yet */
    bool            is_behind_cr;             /* a line feed that comes now belongs to the line end before */
    uint64_t        line;                     /* of the text, counted from 1 */
    uint64_t        rows, cols;               /* so far; cols: of the first row */
    uint64_t        first_line, first_fields; /* of that row; the last fields may be empty */
    uint64_t        fields, numbers;          /* of the line at hand */
    uint64_t        gap;                      /* field of the line at hand that is empty; 0: none */
    uint64_t        gap_line;                 /* an empty row that may be one within the table; 0: none */
    bool            may_number_rows;          /* the first column has no name, and counts from 0 or 1 so far */
    double          first_number;             /* of that column */
    bool            may_number_columns;       /* the first row is 0,1,2.., and all below it has fractions so far */
};

/* g is borrowed. The operand is opened. */
void table_begin(struct table *t, struct gather *g, int operand);

enum err table_feed(struct table *t, const char *text, size_t len, struct fault *why) MUST_CHECK;

/* The text is over: the operand is closed. */
enum err table_end(struct table *t, struct fault *why) MUST_CHECK;

void table_free(struct table *t);

#endif

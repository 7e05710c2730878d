/* SPDX-License-Identifier: Apache-2.0 */
/* table.h - reads CSV, TSV or any text with a row of numbers per line into float64, while it arrives.
 *
 * The separator and the decimal mark are detected (preamble.h, cell.h). Blank lines, and empty rows after the numbers,
 * are skipped. What may be a row of missing values (missing_rows.h) or names (labels.h) adds to the gather's warning.
 * The outcome does not depend on how the text is split into pieces. At most PREAMBLE_MAX bytes at the
 * start, and later one field, are buffered.
 *
 * Call table_begin, table_feed any number of times, table_end, and table_free (also after an error). Besides the errors
 * of gather.h, ERR_BODY: a word or gap among the numbers, rows of different lengths, no numbers, or a first row or
 * column that looks like an index. Messages count rows and columns from 1, as spreadsheets do. */
#ifndef MILLRACE_MATRIX_TABLE_H
#define MILLRACE_MATRIX_TABLE_H

#include <stdbool.h>
#include <stdint.h>

#include "kinds/matrix/spec/gather.h"
#include "kinds/matrix/spec/preamble.h"

struct table {
    struct gather  *gather;
    int             operand;
    bool            has_begun; /* the preamble is over */
    struct preamble preamble;
    struct dialect  dialect;
    struct buf      partial;                  /* a field that continues in the next piece */
    bool            is_after_cr;              /* an LF that comes next belongs to the previous line end */
    uint64_t        line;                     /* of the text, counted from 1 */
    uint64_t        rows, cols;               /* so far; cols: of the first row */
    uint64_t        first_line, first_fields; /* of the first row; its last fields may be empty */
    uint64_t        fields, numbers;          /* in the current line */
    uint64_t        gap;                      /* first empty field of the current line; 0: none */
    uint64_t        gap_line;                 /* an empty row, an error if numbers follow; 0: none */
    bool            may_number_rows;          /* so far the unnamed first column counts up from 0 or 1 */
    double          first_number;             /* of that column */
    bool            may_number_columns;       /* so far the first row is 0,1,2.. and no other has an integer */

    /* for the warning */
    enum names          names;
    struct sample       sample;
    struct missing_rows missing;
    struct empty_line   empty; /* the empty fields of the current line */
};

/* Opens the operand. g is borrowed. */
void table_begin(struct table *t, struct gather *g, int operand);

enum err table_feed(struct table *t, const char *text, size_t len, struct fault *why) MUST_CHECK;

/* Call at the end of the text; closes the operand. */
enum err table_end(struct table *t, struct fault *why) MUST_CHECK;

void table_free(struct table *t);

#endif

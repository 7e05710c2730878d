/* SPDX-License-Identifier: Apache-2.0 */
/* table.h - reads CSV, TSV or any text with a row of numbers per line into float64, while it arrives.
 *
 * The separator and the decimal mark are detected (preamble.h, cell.h), and blank lines are skipped. The outcome does
 * not depend on how the text is split into pieces. At most PREAMBLE_MAX bytes at the start, and later one field, are
 * buffered.
 *
 * Call table_begin, table_feed any number of times, table_end, and table_free (also after an error). Besides the errors
 * of gather.h, ERR_BODY: a word or gap among the numbers, rows of different lengths, no numbers, a row of missing
 * values, or a first row or column that looks like names (labels.h) although its margin is auto (margins.h). Messages
 * count rows and columns from 1, as spreadsheets do. */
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
    uint64_t        fields, numbers;          /* in the current line; fields includes the labels */
    uint64_t        gap;                      /* first empty field of the current line; 0: none */
    uint64_t        gap_line;                 /* a blank line in one column, an error if numbers follow; 0: none */
    bool            may_number_rows;          /* so far the unnamed first column counts up from 0 or 1 */
    double          first_number;             /* of that column */

    struct empty_line empty; /* the current line, while it has no numbers */

    /* for labels.h */
    enum names    names;
    struct sample sample;
    enum cell     corner[2]; /* the first label of the first two rows */
};

/* Opens the operand. g and margins are borrowed. */
void table_begin(struct table *t, struct gather *g, int operand, const struct margins *margins);

enum err table_feed(struct table *t, const char *text, size_t len, struct fault *why) MUST_CHECK;

/* Call at the end of the text; closes the operand. */
enum err table_end(struct table *t, struct fault *why) MUST_CHECK;

void table_free(struct table *t);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* labels.h - warns if the first row or column of a table, which is read as numbers, seems to hold names. Pure.
 * docs/reference/formats.md lists the rules. */
#ifndef MILLRACE_MATRIX_LABELS_H
#define MILLRACE_MATRIX_LABELS_H

#include <stdint.h>

#include "common/buf.h"
#include "kinds/matrix/spec/sample.h"

/* What the lines above the numbers say about the columns. */
enum names {
    NAMES_NONE,
    NAMES_ALL,
    NAMES_OR_TITLE,  /* one word less than there are columns: R's names without quotes, or a title */
    NAMES_BUT_FIRST, /* the first column has no name */
    NAMES_OF_INDEX,  /* the first has a name that programs give to an index, such as "Unnamed: 0" */
};

/* A table that has been read. */
struct labels {
    const struct sample *sample;
    enum names           names;
    uint64_t             rows;       /* of the whole table */
    uint64_t             first_line; /* of the numbers in the text, counted from 1 */
};

/* Appends a sentence and a blank for the first row, the first column, both or neither. operand: 'A' or 'B'. */
void labels_warn(const struct labels *l, char operand, struct buf *out);

#endif

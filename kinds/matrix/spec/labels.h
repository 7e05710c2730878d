/* SPDX-License-Identifier: Apache-2.0 */
/* labels.h - detects whether the first row or column of a table, which was read as numbers, seems to hold names. Pure.
 * docs/reference/formats.md lists the rules. */
#ifndef MILLRACE_MATRIX_LABELS_H
#define MILLRACE_MATRIX_LABELS_H

#include <stdint.h>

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
    bool                 has_corner; /* the first row's skipped label is empty, or a word above a number */
};

/* operand: 0 for A, 1 for B. */
bool labels_has_column_names(const struct labels *l, int operand);
bool labels_has_row_names(const struct labels *l);

#endif

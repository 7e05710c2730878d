/* SPDX-License-Identifier: Apache-2.0 */
/* sample.h - keeps the top left corner of a table, with the way each number was written, and describes its rows and
 * columns. labels.h judges a table by this corner, so a large table costs no more than a small one. */
#ifndef MILLRACE_MATRIX_SAMPLE_H
#define MILLRACE_MATRIX_SAMPLE_H

#include <stdbool.h>
#include <stdint.h>

#define SAMPLE_SIDE 16

enum quotes {
    QUOTES_NONE,
    QUOTES_NEEDED, /* around a decimal comma between commas */
    QUOTES_TEXT,   /* any others: R and pandas put them around text, but not around numbers */
};

struct sampled {
    double      value;
    int         places; /* characters after the integer digits, with the decimal mark; 0: written as an integer */
    enum quotes quotes;
};

/* Starts zeroed. */
struct sample {
    struct sampled cells[SAMPLE_SIDE][SAMPLE_SIDE];
    int            rows, cols;
};

/* One row or column of a sample. */
struct series {
    struct sampled at[SAMPLE_SIDE];
    int            count;
};

/* row and col count from 0, and are less than SAMPLE_SIDE. */
void sample_put(struct sample *s, int row, int col, struct sampled cell);

struct series sample_row(const struct sample *s, int row);
struct series sample_column(const struct sample *s, int col);

bool series_is_distinct(const struct series *s);
bool series_is_sorted(const struct series *s); /* rising or falling; neighbours may be equal */
bool series_is_even(const struct series *s); /* three or more numbers, with a constant step or ratio other than none */
bool series_counts_from(const struct series *s, double first);
bool series_has_quotes(const struct series *s, enum quotes quotes); /* all its numbers */
bool series_contains(const struct series *s, double value);

/* The most places of any number. */
int series_places(const struct series *s);

/* The least and the greatest value. */
void series_range(const struct series *s, double *low, double *high);

#endif

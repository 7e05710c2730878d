/* SPDX-License-Identifier: Apache-2.0 */
/* exact.h - tracks whether an operand in text is written in integers, and whether they survive the conversion to
 * float64, which holds every integer up to 2^53, and few beyond. */
#ifndef MILLRACE_MATRIX_EXACT_H
#define MILLRACE_MATRIX_EXACT_H

#include <stddef.h>
#include <stdint.h>

/* Summary of an operand's numbers so far. Start with {.is_integer = true}; {0} is for an operand that is not text. */
struct exact {
    bool   is_integer; /* no number has a decimal mark or an exponent. The other fields need this */
    double max;        /* largest absolute value */
    char   lost[41];   /* the start of the first integer that float64 or int64 cannot hold; "": none */
};

/* Adds the numbers that were parsed from [text, end), which has decimal points. Returns true if the caller must also
 * pass each of them to exact_read. */
bool exact_add(struct exact *x, const char *text, const char *end, const double *numbers, size_t count);

/* Compares one integer's text to the value that was parsed from it. */
void exact_read(struct exact *x, const char *text, const char *end, double value);

/* True if both operands are integers in text, and float64 holds every sum of k of their products. */
bool exact_fits_floats(const struct exact *a, const struct exact *b, uint64_t k);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* exact.h - tracks whether integers sent as text survive the conversion to float64, and whether their product can be
 * exact. float64 holds every integer up to 2^53, and few beyond. */
#ifndef MILLRACE_MATRIX_EXACT_H
#define MILLRACE_MATRIX_EXACT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Summary of an operand's numbers so far. Start with {.is_whole = true}; {0} means that nothing is known. */
struct exact {
    bool   is_whole;   /* all numbers are integers */
    bool   is_rounded; /* the text had an integer that float64 cannot hold */
    double max;        /* largest absolute value */
};

/* Adds parsed numbers. Returns true if the caller must also pass their text to exact_read. */
bool exact_add(struct exact *x, const double *numbers, size_t count);

/* Compares one number's text, [text, end) with a decimal point, to the value that was parsed from it. */
void exact_read(struct exact *x, const char *text, const char *end, double value);

enum exactness {
    EXACT_IN_FLOATS,   /* also if the operands are not all integers */
    EXACT_IN_INTEGERS, /* sums may need 54 to 127 bits, and each number fits into 64 */
    EXACT_UNKNOWN,     /* sums or numbers may need even more */
};

/* Returns the arithmetic that an exact product needs, when each sum has k terms. */
enum exactness exact_product(const struct exact *a, const struct exact *b, uint64_t k);

#endif

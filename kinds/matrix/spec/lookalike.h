/* SPDX-License-Identifier: Apache-2.0 */
/* lookalike.h - tells the name of a column from a number in a spelling that is not taken, such as 5%, $5, (5) or 1D3.
 * A row of those must not be skipped as a header. Pure; takes any bytes. */
#ifndef MILLRACE_MATRIX_LOOKALIKE_H
#define MILLRACE_MATRIX_LOOKALIKE_H

#include <stdbool.h>

/* Whether the field [p, end) has a digit before its first letter, or is a word that programs write for a value. Common
 * names of that form are not: 1st, 2020Q1, #1, 1/s, 450nm, dates and times. */
bool lookalike_is_number(const char *p, const char *end);

/* Whether a line that begins like a number may be a title all the same: it has a word, a date or a time. */
bool lookalike_is_title(const char *p, const char *end);

#endif

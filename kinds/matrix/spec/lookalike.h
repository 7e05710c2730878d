/* SPDX-License-Identifier: Apache-2.0 */
/* lookalike.h - distinguishes column names from numbers in an unsupported notation, such as 5%, $5, (5) or 1D3. A row
 * of such numbers must not be skipped as a header. Pure; accepts any bytes. */
#ifndef MILLRACE_MATRIX_LOOKALIKE_H
#define MILLRACE_MATRIX_LOOKALIKE_H

#include <stdbool.h>

/* Returns true if the field [p, end) has a digit before its first letter, or is a word that programs write for a value.
 * Common names of that form are excepted: 1st, 2020Q1, #1, 1/s, 450nm, dates and times. */
bool lookalike_is_number(const char *p, const char *end);

/* True if a line that starts like a number may still be a title: it contains a word, a date or a time. */
bool lookalike_is_title(const char *p, const char *end);

/* True if the field is a rarer marker of a missing value than those of cell.h, such as "--" or "..". */
bool lookalike_is_missing(const char *p, const char *end);

/* True if the field is a name that programs give to an index, such as "Unnamed: 0". */
bool lookalike_is_index_name(const char *p, const char *end);

/* True if the line has a word or an ending that titles have and column names lack, as in "Matrix A" or "A =". */
bool lookalike_is_phrase(const char *p, const char *end);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* preamble.h - what stands above the numbers of a table (titles, names of the columns), and what its first row of
 * numbers says about the rest.
 *
 * Above the numbers there may be rows of words, blank rows, comments, and titles such as "Station;12" that begin with a
 * word and have another width than the table. Any other row that has a number beside a word or a gap is a row with a
 * fault, and so is one whose words are all numbers in another spelling (lookalike.h).
 */
#ifndef MILLRACE_MATRIX_PREAMBLE_H
#define MILLRACE_MATRIX_PREAMBLE_H

#include <stdint.h>

#include "common/buf.h"
#include "common/err.h"
#include "kinds/matrix/spec/cell.h"

#define PREAMBLE_MAX (1 << 20) /* bytes above the numbers and of the start of their first row */

/* A zeroed one is empty; buf_free(&text) ends it. */
struct preamble {
    struct buf     text;
    size_t         line;    /* where the last line begins in it */
    size_t         scanned; /* bytes that were looked at */
    bool           is_in_quotes;
    uint64_t       row;     /* of the last line, counted from 1 */
    struct dialect dialect; /* once the numbers were found; they begin at line */
};

/* Takes text as far as it needs it and returns how much that was. *is_found: the numbers begin. With less than all, and
 * none found, it has PREAMBLE_MAX and wants no more. */
size_t preamble_take(struct preamble *p, const char *text, size_t len, bool *is_found);

/* There is no more text, or no more of it is wanted: whether numbers begin in the last line. */
bool preamble_end(struct preamble *p);

/* Whether all above the numbers may be there; where none were found: says what is wrong. ERR_BODY. */
enum err preamble_check(const struct preamble *p, bool is_found, struct fault *why) MUST_CHECK;

/* Whether the line right above the numbers seems to name all their columns but the first. After preamble_check. */
bool preamble_lacks_name(const struct preamble *p);

/* Says why a field is no number. ERR_BODY. */
enum err cell_refuse(enum cell is, const char *p, const char *end, uint64_t row, uint64_t col, struct fault *why);

#endif

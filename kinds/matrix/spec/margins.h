/* SPDX-License-Identifier: Apache-2.0 */
/* margins.h - the parameters header= and labels=: how many rows above a table's numbers, and how many columns at their
 * left, are not part of the matrix.
 *
 * Each has a count or "auto" for A and for B, as in header=1,auto. A single count stands for the only table of a form.
 * With two tables it must be 0, because any other would cut data from a table that it was not meant for. */
#ifndef MILLRACE_MATRIX_MARGINS_H
#define MILLRACE_MATRIX_MARGINS_H

#include <stdint.h>

#include "kinds/kind.h"

#define MARGIN_AUTO (-1)
#define MARGIN_MAX 5000 /* also the most lines above the numbers, whatever header= says */

struct margin {
    const char *name;      /* of the parameter */
    int         counts[2]; /* for A and B, or MARGIN_AUTO */
    bool        is_single; /* one count was given, and is in both places */
};

struct margins {
    struct margin header, labels;
};

/* Both are "auto". */
struct margins margins_default(void);

/* Moves the two parameters from args to m, which has the defaults. ERR_PARAM. */
enum err margins_take(struct margins *m, struct args *args, struct fault *why) MUST_CHECK;

/* Call when a second table begins: refuses a single count other than 0. ERR_PARAM. */
enum err margins_check_pair(const struct margins *m, struct fault *why) MUST_CHECK;

/* Call at the end of the form: refuses a count other than 0 that no table has used. ERR_PARAM. */
enum err margins_check_used(const struct margins *m, const bool is_table[2], struct fault *why) MUST_CHECK;

/* Both append a remedy to a refusal of the operand (0 or 1), and return its error. `count` would skip the row or column
 * in question. The first is for one that cannot be data, the second for one that may be. */
enum err margin_advise(const struct margin *m, int operand, uint64_t count, struct fault *why) MUST_CHECK;
enum err margin_ask(const struct margin *m, int operand, uint64_t count, struct fault *why) MUST_CHECK;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* spelling.h - finds the known word that a misspelt one most likely stands for.
 *
 * Start with spelling_of, pass every known word to spelling_consider, then read `best`. */
#ifndef MILLRACE_SPELLING_H
#define MILLRACE_SPELLING_H

#include <stddef.h>

#include "common/err.h"

struct spelling {
    const char *given; /* borrowed; needs no NUL */
    size_t      len;
    const char *best; /* borrowed; NULL while no word is close */
    size_t      cost; /* of best */
};

struct spelling spelling_of(const char *given, size_t len);

/* A word is close if one edit makes it (two from six letters on), or if one of the two begins with the other. Case is
 * ignored. Of equally close words the first counts. */
void spelling_consider(struct spelling *s, const char *known);

/* Appends "; did you mean 'BEST'?" to the detail of why (may be NULL), if a word is close. */
void spelling_suggest(const struct spelling *s, struct fault *why);

#endif

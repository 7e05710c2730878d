/* SPDX-License-Identifier: Apache-2.0 */
/* quote_impl.h - what the three files of quote.h share.
 *
 * Each quote_in_* function rewrites *path, which begins with a slash, for the place after the text `before`. It returns
 * false if that is impossible. depth counts the texts around this one.
 */
#ifndef MILLRACE_COMMAND_QUOTE_IMPL_H
#define MILLRACE_COMMAND_QUOTE_IMPL_H

#include "kinds/command/spec/quote.h"

#define QUOTE_DEPTH_MAX 6 /* each level can double the length */

/* The string literals of a language. */
struct literals {
    const char *comment;      /* begins one that ends with the line */
    const char *interpolated; /* characters that need a backslash between double quotes */
    bool        has_prefixes; /* r'' and f'', and triple quotes */
    enum { BACKTICK_OTHER, BACKTICK_TEMPLATE, BACKTICK_SHELL } backtick;
};

bool quote_in_argument(char *const *words, size_t count, const char *before, struct buf *path, int depth);
bool quote_in_stdin(char *const *words, size_t count, const char *before, struct buf *path, int depth);
bool quote_in_shell(const char *before, struct buf *path, int depth);
bool quote_in_code(const struct literals *literals, const char *before, struct buf *path, int depth);

/* The bytes as a string; borrowed from b. */
const char *quote_text(struct buf *b);

/* Puts `front` before and `back` after each of these characters. */
void quote_each(struct buf *path, const char *characters, const char *front, const char *back);

#endif

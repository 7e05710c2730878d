/* SPDX-License-Identifier: Apache-2.0 */
/* quote_impl.h - shared by quote.c, quote_shell.c and quote_code.c.
 *
 * Each quote_in_* function quotes *path (or a value) for the position after the text `before`, and
 * returns false if that is impossible. */
#ifndef MILLRACE_QUOTE_IMPL_H
#define MILLRACE_QUOTE_IMPL_H

#include "common/sys/quote.h"

#define QUOTE_DEPTH_MAX 6 /* each level can double the length */

struct level {
    int             depth; /* the number of enclosing program texts */
    quote_visit_fn *visit; /* or NULL */
    void           *ctx;
};

static inline struct level quote_deeper(struct level level)
{
    level.depth++;
    return level;
}

/* The string literals of a language. */
struct literals {
    const char *comment;      /* starts a line comment */
    const char *interpolated; /* characters that need a backslash between double quotes */
    bool        has_prefixes; /* r'' and f'', and triple quotes */
    enum { BACKTICK_OTHER, BACKTICK_TEMPLATE, BACKTICK_SHELL } backtick;
};

bool quote_in_argument(char *const *words, size_t count, const char *before, struct buf *path, struct level level);
bool quote_in_stdin(char *const *words, size_t count, const char *before, struct buf *path, struct level level);
bool quote_in_shell(const char *before, struct buf *path, struct level level);
bool quote_in_code(const struct literals *literals, const char *before, struct buf *path, struct level level);

/* Returns b's bytes as a NUL-terminated string, borrowed from b. */
const char *quote_text(struct buf *b);

/* Puts `front` before and `back` after each of these characters. */
void quote_each(struct buf *path, const char *characters, const char *front, const char *back);

#endif

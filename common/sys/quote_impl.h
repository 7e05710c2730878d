/* SPDX-License-Identifier: Apache-2.0 */
/* quote_impl.h - shared by quote*.c and unquoted*.c.
 *
 * Each quote_in_* function quotes *path (or a value) for the position after the text `before`, and
 * returns false if that is impossible. */
#ifndef MILLRACE_QUOTE_IMPL_H
#define MILLRACE_QUOTE_IMPL_H

#include "common/sys/quote.h"

#define QUOTE_DEPTH_MAX 6 /* each level can double the length */

/* Where a command gets a value. All is borrowed, and has the quotes of enclosing shell lines removed. */
struct quote_place {
    char *const *words; /* before the argument with the value; all of them if is_stdin */
    size_t       count;
    const char  *before;   /* the start of that argument or input */
    bool         is_stdin; /* a here-document or here-string */
    int          depth;    /* the number of enclosing program texts */
};

typedef void quote_visit_fn(void *ctx, const struct quote_place *place);

/* Visits each command that would get a value after `before`: this one, and then those inside its program text.
 * A place in a shell line that is no argument, such as a redirection, has no words. */
void quote_trace(char *const *words, size_t count, const char *before, quote_visit_fn *visit, void *ctx);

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

/* list: words with blanks between. A star at the end of one matches any rest. */
bool quote_is_listed(const char *list, const char *word);

/* Returns b's bytes as a NUL-terminated string, borrowed from b. */
const char *quote_text(struct buf *b);

/* Puts `front` before and `back` after each of these characters. */
void quote_each(struct buf *path, const char *characters, const char *front, const char *back);

#endif

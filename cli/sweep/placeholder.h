/* SPDX-License-Identifier: Apache-2.0 */
/* placeholder.h - what a pair of braces stands for in a sweep.
 *
 *   {1}, {2}   the lists; without any, {1} is the line of the input or the number of the range
 *   {NAME}     a column of the table, also in another case
 *   {index}    the number of the range; without one, the number of the run
 *   {}         the only column, unless it is that of a table
 *
 * Each may end with a suffix of values.h, as in {1/.}, and then with :code. {in}, {out} and {state} are left for the
 * worker. {TEXT:literal} stands for {TEXT}. Other braces, and any after a $, are text. */
#ifndef MILLRACE_CLI_PLACEHOLDER_H
#define MILLRACE_CLI_PLACEHOLDER_H

#include "cli/sweep/grid.h"
#include "cli/values.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
#define LITERAL_SUFFIX ":literal"

struct placeholder {
    const char     *at;     /* the opening brace */
    size_t          len;    /* with both braces */
    int             column; /* NO_COLUMN: the braces are text */
    enum value_part part;
    bool            is_bare; /* has no name or number */
    bool            is_code; /* the value is neither quoted nor checked */
};

/* The context of braces. Without TAKES_EMPTY, {} is text. */
enum { TAKES_EMPTY = 1, MAY_BE_PERL = 2, IS_SHELL_LINE = 4 };

/* Sets keeps_case of the columns. Where a command has {N}, its {n} may be a variable of inline code. So may {name}
 * beside {File}, which shows that the command follows the case of the table. */
void placeholder_note_case(struct grid *g, const char *const *words, size_t count);

/* False for text, and for literal braces. */
bool placeholder_has_value(const struct placeholder *p);

/* Moves p, which is zeroed at first, to the next pair of braces. Returns false at the end. */
bool placeholder_next_braces(const char *text, struct placeholder *p);

/* Finds what these braces of `word` stand for. ERR_PARAM for an evident mistake. */
enum err placeholder_resolve(const struct grid *g, const char *word, unsigned context, struct placeholder *p,
                             struct fault *why) MUST_CHECK;

/* Both steps for the value of a parameter. A mistake is text there. */
bool placeholder_next_in_param(const struct grid *g, const char *text, struct placeholder *p);

/* These use the current values of the grid. number: of the run. The results are owned. */
char *placeholder_value(const struct grid *g, const struct placeholder *p, int64_t number);
char *placeholder_fill_param(const struct grid *g, const char *text, int64_t number);

/* Sets why to the len bytes of subject, the problem, and the placeholders that there are. Returns ERR_PARAM. */
enum err placeholder_refuse(const struct grid *g, const char *subject, size_t len, const char *problem,
                            struct fault *why);

/* The same for braces that look like a placeholder and are none. Also says how to keep them as text. */
enum err placeholder_refuse_braces(const struct grid *g, const struct placeholder *p, const char *problem,
                                   struct fault *why);

/* True if a quote of the word is open at the braces. */
bool placeholder_is_in_string(const char *word, const char *braces);

/* True for the braces of Perl's m{..} and s{..}{..}. */
bool placeholder_is_perl_operand(const char *word, const char *braces);

/* True if the len bytes are {in}, {out} or {state}. */
bool placeholder_is_for_worker(const char *braces, size_t len);

#endif

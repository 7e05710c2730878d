/* SPDX-License-Identifier: Apache-2.0 */
/* template.h - the command line of a sweep, with placeholders for the columns of its grid.
 *
 * {} is text beside a placeholder with a name or number, since find and xargs use it too. A line without placeholders
 * gets the values as further arguments. */
#ifndef MILLRACE_CLI_TEMPLATE_H
#define MILLRACE_CLI_TEMPLATE_H

#include "cli/sweep/placeholder.h"

/* Text, and the placeholder that follows it. The last piece of a word has NO_COLUMN. */
struct piece {
    const char        *text;
    size_t             len;
    struct placeholder after;
};

struct word {
    const char   *text;
    struct piece *pieces; /* owned */
    size_t        count;
    bool          is_shell_line;
};

struct template
{
    const struct grid *grid;  /* borrowed */
    struct word       *words; /* owned */
    size_t             count;
    char             **titles; /* owned: a distinct name for each column */
};

/* Sets USED_IN_COMMAND in the grid. words is borrowed. needs_values: false if the runs differ in another way, so that
 * the words may use no column. Call template_free also after an error. */
enum err template_parse(struct template *t, const char *const *words, size_t count, struct grid *grid,
                        bool needs_values, struct fault *why) MUST_CHECK;
void     template_free(struct template *t);

/* Returns the option whose value the word is, as --seed for `--seed {1}`, or NULL. */
const char *template_option_before(const struct template *t, const struct word *w);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* template.h - the command line of a sweep, with placeholders for the columns of its grid.
 *
 *   {1}, {2}   the lists; without any, {1} is the line of the input or the number of the range
 *   {NAME}     a column of the table
 *   {index}    the number of the range; without one, the number of the run
 *   {}         the only column, if the line has no other placeholder
 *
 * {in}, {out} and {state} are left for the worker. Other braces, and any after a $, are text. A line without
 * placeholders gets the values as further arguments. */
#ifndef MILLRACE_CLI_TEMPLATE_H
#define MILLRACE_CLI_TEMPLATE_H

#include "cli/sweep/grid.h"

enum { NO_COLUMN = -1, RUN_NUMBER = -2 };

/* Text, and the placeholder that follows it. The last piece of a word has NO_COLUMN. */
struct piece {
    const char *text;
    size_t      len;
    int         column;
};

struct word {
    const char   *text;
    struct piece *pieces; /* owned */
    size_t        count;
};

struct template
{
    const struct grid *grid;  /* borrowed */
    struct word       *words; /* owned */
    size_t             count;
    char             **titles; /* owned: a distinct name for each column */
};

/* words is borrowed. needs_values: false if the runs differ in another way, so that the words may use no column. Call
 * template_free also after an error. */
enum err template_parse(struct template *t, const char *const *words, size_t count, const struct grid *grid,
                        bool needs_values, struct fault *why) MUST_CHECK;
void     template_free(struct template *t);

/* Returns the number of the first list that no placeholder stands for, or 0. */
long template_unused_list(const struct template *t);

/* Returns the first placeholder in a text that is not part of the command, and its length; or NULL. */
const char *template_find_placeholder(const struct grid *grid, const char *text, size_t *len);

/* Appends such a text and a NUL, with the current values of the grid for its placeholders. number: of the run. */
void template_fill_text(const struct grid *grid, const char *text, int64_t number, struct buf *out);

/* True if the len bytes are {in}, {out} or {state}. */
bool template_is_for_worker(const char *braces, size_t len);

/* Returns the option whose value the word is, as --seed for `--seed {1}`, or NULL. */
const char *template_option_before(const struct template *t, const struct word *w);

#endif

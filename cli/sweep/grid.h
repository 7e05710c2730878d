/* SPDX-License-Identifier: Apache-2.0 */
/* grid.h - the values of a sweep: every combination of one entry from each source. The last source varies fastest.
 *
 * Start with a zeroed struct and add the sources. Then for each pass: grid_start, and grid_next before each further one
 * of the `runs` runs. */
#ifndef MILLRACE_CLI_GRID_H
#define MILLRACE_CLI_GRID_H

#include "cli/ranges.h"
#include "cli/sweep/csv.h"

enum source_kind { SOURCE_LIST, SOURCE_RANGE, SOURCE_LINES, SOURCE_TABLE };

enum { NO_COLUMN = -1, RUN_NUMBER = -2, LITERAL_BRACES = -3 };

/* Where a placeholder stands for a column. */
enum { USED_IN_COMMAND = 1, USED_IN_INPUT = 2, USED_IN_OUTPUT = 4, USED_IN_PARAM = 8 };

/* A table has a column for each cell of its first row; any other source is one column. */
struct column {
    enum source_kind kind;
    char            *name;       /* owned: of a table's column, or "" */
    const char      *value;      /* of the current run; borrowed */
    unsigned         uses;       /* USED_IN_... */
    bool             is_linked;  /* changes together with the column before it */
    bool             keeps_case; /* its name in another case is no placeholder */
};

struct grid {
    struct source *sources;
    struct column *columns;
    size_t         source_count, column_count;
    int64_t        runs;               /* INT64_MAX if there are more */
    struct csv     csv;                /* of the one source that is a table or lines */
    char           number[24];         /* the value of the one range */
    bool           has_decimal_commas; /* the table's 0,5 is read as 0.5 */
};

/* values and ranges are borrowed. */
void grid_add_list(struct grid *g, const char *const *values, int64_t count);
void grid_add_range(struct grid *g, const struct ranges *ranges);

/* Reads and checks all of fd. kind: any but SOURCE_RANGE. */
enum err grid_add_file(struct grid *g, enum source_kind kind, enum csv_form form, int fd, const char *name,
                       struct fault *why) MUST_CHECK;

/* Pairs the entries of the last source with those of the one before. ERR_PARAM if they do not match. */
enum err grid_link(struct grid *g, struct fault *why) MUST_CHECK;

/* Returns the nth column of this kind, counted from 1, or NO_COLUMN. */
int grid_nth_column(const struct grid *g, enum source_kind kind, long n);

enum err grid_start(struct grid *g, struct fault *why) MUST_CHECK;
enum err grid_next(struct grid *g, struct fault *why) MUST_CHECK;
void     grid_free(struct grid *g);

#endif

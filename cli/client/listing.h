/* SPDX-License-Identifier: Apache-2.0 */
/* listing.h - prints the gateway's JSON objects as tables, from a list of columns. An empty cell is shown as "-". */
#ifndef MILLRACE_CLI_LISTING_H
#define MILLRACE_CLI_LISTING_H

#include "cli/client/jobs.h"

/* Appends the text of a cell. value: the column's member of the object, NULL if that is absent. */
typedef void cell_fn(const json_t *value, struct buf *out);

/* A list of columns ends with a NULL head. */
struct column {
    const char *head;
    const char *member; /* NULL: put gets the whole object */
    cell_fn    *put;
};

cell_fn cell_text;    /* a string; an array as its items with blanks between; an object as NAME=VALUE pairs */
cell_fn cell_number;  /* right-aligned; a fraction has one decimal */
cell_fn cell_time;    /* without the fraction of a second */
cell_fn cell_flag;    /* "yes" or "no" */
cell_fn cell_command; /* of a job or a line of a batch: its command line, or else its parameters; shortened if long */

/* Prints an array of objects with a row for each, below the heads. */
void listing_table(const struct column *columns, const json_t *objects);

/* Prints one object with a line for each column that is not empty. */
void listing_fields(const struct column *columns, const json_t *object);

/* A list that the gateway gives in one answer, or in pages. */
struct listing {
    const char          *member; /* the array in an answer, and what messages call its objects: "jobs" */
    const struct column *columns;
    int64_t              limit; /* of a list in pages: the most objects to print. 0: it has no pages */
    void (*complete)(struct cli *cli, json_t *objects); /* adds members for the columns; may be NULL */
};

/* clang-format off */
#define LISTING_LIMIT 100
#define LISTING_LIMIT_ROW {"limit", 'l', OPTION_COUNT, "N", "at most so many (100)", 1, 1e9, NULL}
/* clang-format on */

/* Gets path, which may have a query, and prints the list: a table, or with --json an object on each line. Reports on
 * stderr if the limit has cut it short. */
enum outcome listing_print(struct cli *cli, const struct listing *list, const char *path);

/* Gets path, and prints the answer: by view, or with --json on one line. */
enum outcome listing_show(struct cli *cli, const char *path,
                          void (*view)(const struct line *line, const json_t *answer));

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* output.h - writes the results of a group: to standard output, into a folder, or as rows of a CSV table. */
#ifndef MILLRACE_CLI_OUTPUT_H
#define MILLRACE_CLI_OUTPUT_H

#include "cli/client/jobs.h"

/* The first rows of a verb's option table. The verb's own options start at OUTPUT_COUNT. */
enum { OUTPUT_FOLDER, OUTPUT_CSV, OUTPUT_COUNT };

/* clang-format off */
#define OUTPUT_ROWS \
    [OUTPUT_FOLDER] = {"out", 'o', OPTION_FILE, "FOLDER", "write each result into a file there, named by its number", \
                       0, 0, NULL}, \
    [OUTPUT_CSV] = {"csv", 0, OPTION_FLAG, NULL, "print one CSV table, with the arguments as columns", 0, 0, NULL}
/* clang-format on */

struct output_options {
    const char *folder; /* NULL: results go to standard output */
    bool        is_csv;
};

struct output {
    struct cli           *cli;
    struct output_options options;
    int                   digits;  /* of a file's name */
    json_t               *columns; /* owned: the values of the first row of the CSV; NULL before that */
    int64_t               bytes;   /* of all results so far */
    int64_t               files;   /* that were written */
    int64_t               binary;  /* results that the CSV could not hold */
    int64_t               objects; /* results that are in a bucket */
    struct buf            result, row;
};

/* Reads OUTPUT_ROWS and creates the folder. Reports any error. */
enum outcome output_read_options(struct cli *cli, struct output_options *out);

/* count: the highest number that output_write will get. */
void output_init(struct output *out, struct cli *cli, const struct output_options *options, int64_t count);
void output_fini(struct output *out);

/* Writes the job of one line of the group's results. Downloads a result that the line leaves out. A result
 * in a bucket is written as its address, but never into a file. Reports any error. */
enum outcome output_write(struct output *out, int64_t number, const json_t *line);

/* Complains if the folder has numbered files that were not written now, because they look like results. */
void output_warn_of_others(const struct output *out);

/* Returns why the line has no result, or NULL if it has one. Borrowed from line. */
const char *output_problem(const json_t *line);

#endif

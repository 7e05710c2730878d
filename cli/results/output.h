/* SPDX-License-Identifier: Apache-2.0 */
/* output.h - writes the results of a group: to standard output, into a folder, or as rows of a CSV table. */
#ifndef MILLRACE_CLI_OUTPUT_H
#define MILLRACE_CLI_OUTPUT_H

#include "cli/results/files/unpack.h"
#include "cli/results/numbered.h"

/* The first rows of a verb's option table. The verb's own options start at OUTPUT_COUNT. */
enum { OUTPUT_FOLDER, OUTPUT_CSV, OUTPUT_TAG, OUTPUT_COLLECT, OUTPUT_COUNT };

/* clang-format off */
#define OUTPUT_ROWS \
    [OUTPUT_FOLDER] = {"out", 'o', OPTION_FILE, "FOLDER", "write each result into a file there, named by its number", \
                       0, 0, NULL}, \
    [OUTPUT_CSV] = {"csv", 0, OPTION_FLAG, NULL, "print one CSV table, with the arguments as columns", 0, 0, NULL}, \
    [OUTPUT_TAG] = {"tag", 0, OPTION_FLAG, NULL, "put the values of its run and a tab before each line", 0, 0, NULL}, \
    [OUTPUT_COLLECT] = COLLECT_ROW
/* clang-format on */

struct output_options {
    const char *folder;  /* NULL: results go to standard output */
    const char *collect; /* the folder for the files of the runs, with placeholders; NULL: none */
    bool        is_csv, is_tagged;
};

struct output {
    struct cli           *cli;
    bool                  is_terminal; /* standard output */
    struct output_options options;
    json_t               *group; /* owned */
    struct numbered       numbered;
    struct unpack         unpack;
    json_t               *columns; /* owned: the values of the first row of the CSV; NULL before that */
    int64_t               bytes;   /* of all results so far */
    int64_t               guarded; /* results that got an apostrophe in the CSV */
    int64_t               binary;  /* results that the CSV could not hold */
    int64_t               objects; /* results that are in a bucket */
    struct buf            inlined, result, row;
};

/* Reads OUTPUT_ROWS and creates the folder of --out. Reports any error. */
enum outcome output_read_options(struct cli *cli, struct output_options *out);

/* count: the highest number that output_write will get. */
void output_init(struct output *out, struct cli *cli, const struct output_options *options, const json_t *group,
                 int64_t count);
void output_fini(struct output *out);

/* Returns the size of the result if output_write needs all of it and the line leaves it out; else 0. */
int64_t output_download_bytes(const struct output *out, const json_t *line);

/* Writes the job of one line of the group's results. Downloads a result that the line leaves out, unless it is given as
 * `downloaded`. A result in a bucket is written as its address, but never into a file. Reports any error. */
enum outcome output_write(struct output *out, int64_t number, const json_t *line, const struct buf *downloaded);

/* Prints what the user should know about the results that were written. */
void output_advise(const struct output *out);

/* Returns why the line has no result, or NULL if it has one. Borrowed from line. */
const char *output_problem(const json_t *line);

#endif

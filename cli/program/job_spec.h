/* SPDX-License-Identifier: Apache-2.0 */
/* job_spec.h - a job as `submit` and `schedule new` take it: [KIND] [NAME=VALUE...] [-- PROGRAM ARGUMENT...]. */
#ifndef MILLRACE_CLI_JOB_SPEC_H
#define MILLRACE_CLI_JOB_SPEC_H

#include <jansson.h>

#include "cli/program/send.h"

/* The first rows of the verb's option table. Its own options start at SPEC_COUNT. */
enum { SPEC_FILE, SPEC_TYPE, SPEC_BLOB, SPEC_OUT, SPEC_PROGRAM, SPEC_COUNT = SPEC_PROGRAM + PROGRAM_COUNT };

/* clang-format off */
#define SPEC_ROWS \
    [SPEC_FILE] = {"file", 'f', OPTION_FILE, "FILE", "the job's input; - for stdin, or s3://BUCKET/KEY", 0, 0, NULL}, \
    [SPEC_TYPE] = {"type", 't', OPTION_TEXT, "TYPE", \
                   "content type of the input (application/json for *.json, else application/octet-stream)", \
                   0, 0, NULL}, \
    [SPEC_BLOB] = {"blob", 0, OPTION_TEXT, "ID", "an uploaded file as the job's input", 0, 0, NULL}, \
    [SPEC_OUT] = {"out", 'o', OPTION_TEXT, "OBJECT", "s3://BUCKET/KEY, where the job writes its result", 0, 0, NULL}, \
    PROGRAM_ROWS(SPEC_PROGRAM)
/* clang-format on */

struct job_spec {
    const char *kind;  /* borrowed */
    char      **pairs; /* owned: the parameters as NAME=VALUE, not yet checked */
    int         count;
};

/* Reads the command line, and sends the program. Prints any error. Call job_spec_free in any case. */
enum outcome job_spec_read(struct cli *cli, struct job_spec *spec);
void         job_spec_free(struct job_spec *spec);

/* Builds the job as a line of a batch, with its input, for verbatim_put. Prints any error. *job is owned in any case.
 */
enum outcome job_spec_line(const struct line *line, const struct job_spec *spec, json_t **job);

/* The local file of --file; NULL if there is none, or if it is an object, which is among the parameters. */
const char *job_spec_file(const struct line *line);

/* The content type of the input file. */
const char *job_spec_type(const struct line *line, const char *file);

/* Sends the program of the command line, unless it runs in place, and refuses it if its job would lack something.
 * placeholder: what the verb has in place of a sweep's {1}, or NULL. Prints any error. */
enum outcome job_spec_send(struct cli *cli, struct sent_program *program, const char *placeholder);

/* After the gateway has refused the job: if the word after "--" was read as a KIND, says how to run it as a program. */
void job_spec_explain_refusal(const struct line *line);

#endif

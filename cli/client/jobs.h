/* SPDX-License-Identifier: Apache-2.0 */
/* jobs.h - calls about jobs that several verbs make, and how a record is shown. */
#ifndef MILLRACE_CLI_JOBS_H
#define MILLRACE_CLI_JOBS_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/client/http.h"
#include "common/member.h"

/* Makes the call and reads the JSON object of its answer into *out (owned by the caller; NULL unless EXIT_OK).
 * Complains where it cannot be had. In any case t is freed. */
enum outcome call_json(struct cli *cli, struct transfer *t, json_t **out);
enum outcome call_read(struct cli *cli, struct transfer *t, json_t **out); /* the same after http_do */
enum outcome call_get(struct cli *cli, json_t **out, const char *path, ...) PRINTF_LIKE(3, 4); /* the same of a GET */

/* call_json of "METHOD /jobs/ID" and what stands behind the id. */
enum outcome job_call(struct cli *cli, const char *method, const char *id, const char *behind, json_t **out);

/* The same of a GET that answers in JSON only where that is asked for. */
enum outcome job_call_json(struct cli *cli, const char *id, const char *behind, json_t **out);

/* job_call that prints the record it is answered with: whole with --json, else its state. */
enum outcome job_change(struct cli *cli, const char *method, const char *id, const char *behind);

/* Adds a parameter, NAME=VALUE, to the submit of a job of this kind. Returns false if pair has another form. */
bool job_put_param(struct transfer *t, const char *kind, const char *pair);

/* call_json of a submit: it gets an Idempotency-Key of its own unless it has one, so that it can be repeated. With
 * progress_bytes, and stderr a terminal, shows there how much of so many bytes is sent. */
enum outcome job_submit(struct cli *cli, struct transfer *t, uint64_t progress_bytes, json_t **out);

/* Waits until the job has ended, as long as it takes. *out: its record. EXIT_JOB when it did not complete. */
enum outcome job_wait(struct cli *cli, const char *id, json_t **out);

/* job_wait for verbs that want the result: complains where there will be none, and when interrupted says that the job
 * goes on. */
enum outcome job_complete(struct cli *cli, const char *id, json_t **out);

/* What to ask for so that the file becomes what its name says: for *.npy, *.csv and *.tsv, in letters of any case;
 * NULL: the name says nothing. */
const char *accept_of(const char *file);

/* Fetches the job's result into the file, all of it or nothing; NULL: to stdout. accept: NULL for the kind's default.
 */
enum outcome job_result(struct cli *cli, const char *id, const char *accept, const char *file);

/* Passes a part of the job, "/result" or "/files", to the sink. It is no error if the sink stops early. */
enum outcome job_stream(struct cli *cli, const char *id, const char *part, const struct sink *sink);

/* job_result for a job whose record is known. If the job wrote an object, shows that instead (job_objects.h). */
enum outcome job_deliver(struct cli *cli, const json_t *record, const char *accept, const char *file);

typedef enum outcome job_fn(struct cli *cli, const char *id);

/* For verbs that do one thing to each job: calls each for every operand, goes on after one that fails, and returns
 * the worst outcome. An interrupt ends it, and an output that nobody reads any more. */
enum outcome for_each_operand(struct cli *cli, int first, job_fn *each);

/* ---- showing ---------------------------------------------------------------- */

/* Prints a word or sentence that others made; control characters become '?'. */
void print_text(const char *text);
void print_line(const char *text); /* and a newline */

/* Prints a record, or what else the gateway answered, as one line of JSON. */
void print_json(const json_t *doc);

/* Prints a record for people: a line each for what it says. */
void print_record(const json_t *record);

/* Prints the `warning` of a job or of a line of results to stderr, unless the command has printed one. */
void print_job_warning(const json_t *record);

/* Prints "ID STATE", and of a failed job why. */
void print_state(const json_t *record);

/* The one-line cause in an `error` object; its detail if it has none. */
const char *error_cause(const json_t *error);

/* Prints the program's last lines from an `error` object, unless they only repeat the cause. */
#define OUTPUT_INDENT 4
void print_error_output(FILE *to, const json_t *error, int indent);

#endif

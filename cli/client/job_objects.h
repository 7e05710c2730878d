/* SPDX-License-Identifier: Apache-2.0 */
/* job_objects.h - s3:// addresses where a verb takes a job's input file or output file. */
#ifndef MILLRACE_CLI_JOB_OBJECTS_H
#define MILLRACE_CLI_JOB_OBJECTS_H

#include <jansson.h>

#include "cli/client/http.h"

/* The job options. Their prefix tells them from a command's own parameters. */
#define INPUT_OBJECT "job.input_object"
#define OUTPUT_OBJECT "job.output_object"

/* True if the name, which may be NULL, is an s3:// address. */
bool is_object(const char *file);

/* True if a parameter of this name sets that one of the options above, provided that its value is an address. */
bool job_is_object_param(const char *name, const char *option);

/* The address that the params of a line have for that option, also in a list; or NULL. Borrowed. */
const char *job_find_object(json_t *params, const char *option);

/* Reports an error if the `size` jobs of the array `line` would all write one object. */
enum outcome job_check_array_output(const json_t *line, int64_t size);

/* Makes a file, "-" for stdin, or an object the input of a submit. NULL: none. file is borrowed as t's members are. */
void job_set_input(struct transfer *t, const char *file);

/* If file, which may be NULL, is an object, has the job write its result there. */
void job_set_output(struct transfer *t, const char *file);

/* The address of the object that a completed job wrote, or NULL. record: also a line of a group's results. Borrowed. */
const char *job_written(const json_t *record);

/* In place of a download, for a job that wrote an object: prints its address, or with --json its description. file:
 * where the user wants the result; NULL for stdout. Anything but that object is an error, which is reported. */
enum outcome job_show_written(struct cli *cli, const json_t *record, const char *file);

#endif

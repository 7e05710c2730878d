/* SPDX-License-Identifier: Apache-2.0 */
/* values.h - fills the placeholders of a text, such as runs/{seed} or {1/.}, with the `values` that a job has stored.
 */
#ifndef MILLRACE_CLI_VALUES_H
#define MILLRACE_CLI_VALUES_H

#include <jansson.h>
#include <stdbool.h>

#include "common/buf.h"

/* What a placeholder takes of its value, as in GNU parallel: {1}, {1/.}, {1//}, {1/} and {1.}. */
enum value_part { PART_WHOLE, PART_STEM, PART_FOLDER, PART_BASE, PART_NO_EXTENSION };

/* name: the *len bytes between the braces. Takes the suffix that selects a part off *len. */
enum value_part values_cut_suffix(const char *name, size_t *len);

/* The result is owned. */
char *values_part(const char *value, enum value_part part);

/* All is borrowed. */
struct job_values {
    const json_t *values;  /* the job's object of that name, or NULL */
    int64_t       index;   /* its place in the group; 0: it has none */
    const char   *command; /* the group's description, which tells that {1} is stored as "seed"; may be "" */
};

/* True if values_fill would replace or refuse a part of the text. Braces after a $ or around JSON are text. */
bool values_has_placeholder(const char *text);

/* Appends the text and a NUL, with {NAME}, {1}, {index}, {} and their parts replaced. Values are neither quoted nor
 * checked. ERR_PARAM: a placeholder stands for nothing; the detail lists the job's placeholders. */
enum err values_fill(const char *text, const struct job_values *job, struct buf *out, struct fault *why) MUST_CHECK;

#endif

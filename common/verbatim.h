/* SPDX-License-Identifier: Apache-2.0 */
/* verbatim.h - JSON whose numbers stay as they were written.
 *
 * Jansson keeps the value of a number only: it prints 0.1 as 0.10000000000000001 and 1.10 as 1.1000000000000001, and it
 * refuses integers beyond 64 bits. In a document loaded here, each such number is a string: a NUL and then its text. No
 * other string has a NUL. Use verbatim_typeof in place of json_typeof, and verbatim_put in place of json_dumps.
 */
#ifndef MILLRACE_VERBATIM_H
#define MILLRACE_VERBATIM_H

#include <jansson.h>

#include "common/buf.h"

/* Like json_loadb with JSON_REJECT_DUPLICATES. Returns an owned document, or NULL and sets error. */
json_t *verbatim_load(const char *text, size_t len, json_error_t *error);

/* JSON_REAL for a number that is kept as text. value is not NULL. */
json_type verbatim_typeof(const json_t *value);

/* Appends any value as compact JSON. A NUL follows it, not counted in len. */
void verbatim_put(const json_t *value, struct buf *out);

#endif

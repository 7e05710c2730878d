/* SPDX-License-Identifier: Apache-2.0 */
/* batch_parser.h - parses NDJSON into job specs: a line is one job or, with "array", one for each number of a range
 * (docs/reference/api.md). A line is parsed only when its job is asked for. */
#ifndef MILLRACE_BATCH_PARSER_H
#define MILLRACE_BATCH_PARSER_H

#include "api/submit/submit.h"

struct batch_parser;

struct batch_parser *batch_parser_new(size_t line_max);         /* in bytes */
void                 batch_parser_free(struct batch_parser *p); /* accepts NULL */

void batch_parser_feed(struct batch_parser *p, const char *bytes, size_t len);
void batch_parser_end(struct batch_parser *p); /* the last line needs no newline */

/* Whether batch_parser_next may be called. */
bool batch_parser_has_next(const struct batch_parser *p);

/* out is valid until the next call; the caller sets its key and group. An error (ERR_JSON, ERR_PARAM, ERR_BODY,
 * ERR_TOO_LARGE) takes the place of one job. */
enum err batch_parser_next(struct batch_parser *p, struct job_spec *out, struct fault *why) MUST_CHECK;

/* Frees what no further job needs; the last job spec is no longer valid. Returns the bytes that it still holds. */
size_t batch_parser_trim(struct batch_parser *p);

#endif

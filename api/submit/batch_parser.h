/* SPDX-License-Identifier: Apache-2.0 */
/* batch_parser.h - parses NDJSON into job specs: a line is one job or, with "array", one for each number of a range
 * (docs/guide/http.md). A line is parsed only when its job is asked for. */
#ifndef MILLRACE_BATCH_PARSER_H
#define MILLRACE_BATCH_PARSER_H

#include "api/submit/submit.h"

struct orders;

struct orders *orders_new(size_t line_max);   /* in bytes */
void           orders_free(struct orders *p); /* accepts NULL */

void orders_feed(struct orders *p, const char *bytes, size_t len);
void orders_end(struct orders *p); /* the last line needs no newline */

/* Whether orders_next may be called. */
bool orders_are_waiting(const struct orders *p);

/* out is valid until the next call; the caller sets its key and group. An error (ERR_JSON, ERR_PARAM, ERR_BODY,
 * ERR_TOO_LARGE) takes the place of one job. */
enum err orders_next(struct orders *p, struct job_spec *out, struct fault *why) MUST_CHECK;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* batch_parser.h - the body of a call that brings many jobs: a JSON object a line, which is one job or, with "array",
 * one for each number of a range. docs/guide/http.md describes the members. No loop, no servers.
 *
 * Lines are read when they are asked for. So what is held is the text that came and was not asked for, and one line.
 */
#ifndef MILLRACE_BATCH_PARSER_H
#define MILLRACE_BATCH_PARSER_H

#include "api/submit/submit.h"

struct orders;

/* line_max: bytes of a line. */
struct orders *orders_new(size_t line_max);
void           orders_free(struct orders *o); /* accepts NULL */

void orders_feed(struct orders *o, const char *bytes, size_t len);
void orders_end(struct orders *o); /* no more comes: what is there without a line end is a line */

/* Whether there is something to be had of orders_next. */
bool orders_are_waiting(const struct orders *o);

/* The next job. out is valid until the next call; its key and group are the caller's to fill in. ERR_JSON, ERR_PARAM,
 * ERR_TOO_LARGE: in its place there is a line that is none. */
enum err orders_next(struct orders *o, struct job_spec *out, struct fault *why) MUST_CHECK;

#endif

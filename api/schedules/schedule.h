/* SPDX-License-Identifier: Apache-2.0 */
/* schedule.h - one schedule: its JSON document, job and due times. No I/O. Times are ms since 1970. */
#ifndef MILLRACE_SCHEDULE_H
#define MILLRACE_SCHEDULE_H

#include <jansson.h>
#include <stdbool.h>

#include "common/buf.h"

struct job_spec;
struct schedule;

/* Parses a client's document (docs/reference/api.md), without checking its job. ERR_JSON, ERR_PARAM. */
enum err schedule_parse(const char *text, size_t len, struct schedule **out, struct fault *why) MUST_CHECK;
void     schedule_free(struct schedule *s); /* accepts NULL */

/* For a new schedule only. ERR_PARAM: its cron or zone is misleading, or it would never be due after now_ms. */
enum err schedule_check(const struct schedule *s, int64_t now_ms, struct fault *why) MUST_CHECK;

/* Appends the document as one line. */
void schedule_put_text(const struct schedule *s, struct buf *out);

/* Fills in the job, without a key. out is valid until the next call or schedule_free. Errors: as batch_parser_next. */
enum err schedule_job(struct schedule *s, struct job_spec *out, struct fault *why) MUST_CHECK;

/* Returns the first due time after after_ms, or -1 if there is none. */
int64_t schedule_next(const struct schedule *s, int64_t after_ms);

bool schedule_skips_overlap(const struct schedule *s);

/* Applies the policy `missed`: returns whether due_ms still gets a job, and sets the next due time. */
bool schedule_should_run(const struct schedule *s, int64_t due_ms, int64_t now_ms, int64_t *next_ms);

/* Below, fields is a stored schedule, as common/store/lua/job/schedule.lua returns it. */

/* Like schedule_parse, for the stored document. */
enum err schedule_load(const json_t *fields, struct schedule **out, struct fault *why) MUST_CHECK;

/* Appends the schedule as clients see it. prefix: the path prefix of its links. */
void schedule_to_json(const char *prefix, const char *id, const json_t *fields, struct buf *out);

#endif

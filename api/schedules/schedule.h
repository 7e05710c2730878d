/* SPDX-License-Identifier: Apache-2.0 */
/* schedule.h - what a client wants to have done again and again, as its JSON document says it. No loop, no servers. */
#ifndef MILLRACE_SCHEDULE_H
#define MILLRACE_SCHEDULE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "common/buf.h"

struct job_spec;
struct schedule;

/* {"cron":..,"job":{..}} with "zone", "name", "overlap" and "missed": docs/guide/schedules.md. The job is not looked
 * at. ERR_JSON, ERR_PARAM. */
enum err schedule_read(const char *text, size_t len, struct schedule **out, struct fault *why) MUST_CHECK;
void     schedule_free(struct schedule *s); /* accepts NULL */

/* What a new schedule must pass, and a stored one need not. ERR_PARAM: its cron or zone does not mean what it seems to,
 * or it would never be due after now_ms. */
enum err schedule_check(const struct schedule *s, int64_t now_ms, struct fault *why) MUST_CHECK;

/* Appends the document in one line. */
void schedule_put_text(const struct schedule *s, struct buf *out);

/* Its job, without a key. out is valid until the next call or schedule_free. Errors: those of batch_parser_next. */
enum err schedule_order(struct schedule *s, struct job_spec *out, struct fault *why) MUST_CHECK;

/* When it is due next, behind this time (both ms since 1970); -1: never. */
int64_t schedule_next(const struct schedule *s, int64_t after_ms);

/* Whether no job is to be made while the last one is under way. */
bool schedule_is_single(const struct schedule *s);

/* It was due at due_ms, and now it is now_ms. Returns whether a job is to be made of that, and in *next_ms when it is
 * due next. */
bool schedule_is_on(const struct schedule *s, int64_t due_ms, int64_t now_ms, int64_t *next_ms);

/* One of the fields that the store has of a schedule; "" if it is absent. Borrowed. */
const char *schedule_field(const json_t *fields, const char *name);

/* Appends what clients see of it. fields: as the store has them (common/store/lua/job/schedule.lua). */
void schedule_to_json(const char *prefix, const char *id, const json_t *fields, struct buf *out);

#endif

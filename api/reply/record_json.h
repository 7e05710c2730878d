/* SPDX-License-Identifier: Apache-2.0 */
/* record_json.h - a job's record as JSON, for responses and callbacks. */
#ifndef MILLRACE_REPLY_RECORD_JSON_H
#define MILLRACE_REPLY_RECORD_JSON_H

#include <stddef.h>
#include <stdint.h>

struct buf;
struct gateway;
struct record;
struct request;

/* Appends ,"NAME":"RFC 3339 time", or nothing if wall (ms since 1970) is 0. */
void json_put_time(struct buf *out, const char *name, int64_t wall);

/* Returns the pool in which a job is or ended, or "" if its kind or the fleet has no pools. */
const char *record_pool(const struct gateway *gw, const struct record *record);

/* Appends the record as clients see it. prefix: the path prefix of its links (request_prefix). */
void record_to_json(const struct gateway *gw, const char *prefix, const struct record *record, struct buf *out);

/* The same with `error.output`, for a response about this one job. */
void record_with_output_to_json(const struct request *request, const struct record *record, struct buf *out);

/* Appends an array of records. An expired record appears as {"id","state":"expired"}. */
void records_to_json(const struct request *r, const struct record *records, size_t count, struct buf *out);

#endif

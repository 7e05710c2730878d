/* SPDX-License-Identifier: Apache-2.0 */
/* query.h - the query parameters of a call, taken strictly: what nobody knows, what
 * is said twice and what is no number is refused by name. */
#ifndef MILLRACE_QUERY_H
#define MILLRACE_QUERY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/amount.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/job/job.h"

struct request;

/* Copies the id that a parameter names, its letters small; false: it is none, and out is "". */
bool query_id(const char *text, char out[JOB_ID_BYTES]);

/* Refuses a parameter that the row of the route does not have (at most 32), and one that is given twice and is no list. */
enum err query_only(struct request *r, struct fault *why) MUST_CHECK;

/* The parameter of this name, an integer in the row of the route, within its bounds; absent: its fallback. */
enum err query_number(struct request *r, const char *name, int64_t *out, struct fault *why) MUST_CHECK;

/* The same for a duration, whose bounds and result are in this unit. */
enum err query_duration(struct request *r, const char *name, enum unit unit, int64_t *out,
                        struct fault *why) MUST_CHECK;

/* The place of the parameter `after` in a list that is sorted by times and ids, as query_put_cursor wrote it; absent: 0
 * and
 * "". */
enum err query_cursor(struct request *r, int64_t *after, char after_id[JOB_ID_BYTES], struct fault *why) MUST_CHECK;

/* Appends where a list goes on, as JSON; has_more false: null. */
void query_put_cursor(struct buf *out, bool has_more, int64_t after, const char *after_id);

/* "A:B", counted from 0, of the parameter of this name: at least one and at most as many as the row of the route has
 * for `most`. Absent: 0 and 0. */
enum err query_range(struct request *r, const char *name, int64_t *from, int64_t *to, struct fault *why) MUST_CHECK;

/* Copies a header into out, if r has it. ERR_REQUEST: it has size bytes or more, or is not printable ASCII. */
enum err request_copy_header(const struct request *r, const char *name, char *out, size_t size,
                             struct fault *why) MUST_CHECK;

typedef enum err query_param_fn(void *ctx, const char *name, const char *value, struct fault *why);

/* For set=-: calls fn with "set" and each NAME=VALUE of the header Millrace-Set, until it fails. Proxies log URLs, and
 * the header alone would not do: if a proxy removed it, the job would run without the variables. */
enum err request_each_variable(const struct request *r, query_param_fn *fn, void *ctx, struct fault *why) MUST_CHECK;

#endif

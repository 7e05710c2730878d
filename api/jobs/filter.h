/* SPDX-License-Identifier: Apache-2.0 */
/* filter.h - the query parameters that select jobs, for lists, counts and bulk operations. */
#ifndef MILLRACE_FILTER_H
#define MILLRACE_FILTER_H

#include <stdbool.h>

#include "common/buf.h"

struct request;

/* Appends the request's conditions as JSON for common/store/lua/lib/find.lua, followed by an uncounted NUL. A caller
 * that sees only its own jobs gets a condition on the sender. *count: the conditions in the query. An empty value is
 * ignored if may_be_empty is set, else rejected: it may be an unset shell variable. ERR_PARAM, ERR_NOT_ALLOWED. */
enum err filter_read(struct request *r, bool may_be_empty, struct buf *out, int *count, struct fault *why) MUST_CHECK;

#endif

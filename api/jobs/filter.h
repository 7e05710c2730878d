/* SPDX-License-Identifier: Apache-2.0 */
/* filter.h - which jobs a call is about: the same parameters for the list and for acts on many. */
#ifndef MILLRACE_FILTER_H
#define MILLRACE_FILTER_H

#include <stdbool.h>

#include "common/buf.h"
#include "common/err.h"

struct request;

/* Appends the conditions among the request's parameters as JSON, which common/store/lua/lib/find.lua reads, and that the
 * jobs are the caller's where he sees no others. *count: how many parameters there are. One without a value stands for
 * any where may_be_empty is set, else it is refused: a shell's variable may have been unset. ERR_PARAM,
 * ERR_NOT_ALLOWED. */
enum err filter_read(struct request *r, bool may_be_empty, struct buf *out, int *count, struct fault *why) MUST_CHECK;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* replace.h - the parameter `program` of a bulk retry. */
#ifndef MILLRACE_JOBS_REPLACE_H
#define MILLRACE_JOBS_REPLACE_H

#include "api/http/http.h"

/* For a program that program_find has found: adds the member `change` (common/store/lua/lib/replace.lua) to filter, a
 * JSON object that is not empty. act: the id of the bulk operation. */
enum err replace_add_change(const struct request *r, const char *act, struct buf *filter, struct fault *why) MUST_CHECK;

#endif

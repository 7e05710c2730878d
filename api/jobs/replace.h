/* SPDX-License-Identifier: Apache-2.0 */
/* replace.h - the parameters of a bulk retry that give the jobs other files, packages, variables or limits. */
#ifndef MILLRACE_JOBS_REPLACE_H
#define MILLRACE_JOBS_REPLACE_H

#include <jansson.h>

#include "api/http/http.h"

/* True if the request has such a parameter. */
bool replace_is_asked(const struct request *r);

/* change: borrowed; what common/store/lua/lib/replace.lua takes, without `act`. Its member `set` may have secrets. */
typedef void replace_fn(struct request *r, json_t *change);

/* Checks the parameters, and calls done, perhaps at once; or answers the request with an error. */
void replace_prepare(struct request *r, replace_fn *done);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* results.h - GET /groups/ID/results: what the jobs of a group gave, one after the other in the order in which they
 * ended or were submitted, as lines of JSON or as a tar. */
#ifndef MILLRACE_GROUPS_RESULTS_H
#define MILLRACE_GROUPS_RESULTS_H

#include "api/http/http.h"

extern const struct handler group_results_handler;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* counts.h - GET /jobs/counts?kind=&..: how many jobs fit a filter, by state and by error code. */
#ifndef MILLRACE_JOBS_COUNTS_H
#define MILLRACE_JOBS_COUNTS_H

#include "api/http/http.h"

extern const struct handler job_counts_handler;

#endif

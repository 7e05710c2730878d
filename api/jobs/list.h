/* SPDX-License-Identifier: Apache-2.0 */
/* list.h - GET /jobs?state=&kind=&..&limit=&after=: records, the newest first. */
#ifndef MILLRACE_JOBS_LIST_H
#define MILLRACE_JOBS_LIST_H

#include "api/http/http.h"

extern const struct handler job_list_handler;

#endif

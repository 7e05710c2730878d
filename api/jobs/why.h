/* SPDX-License-Identifier: Apache-2.0 */
/* why.h - GET /jobs/ID/why: one sentence on what a job waits for, or how it ended, and the data behind it. */
#ifndef MILLRACE_JOBS_WHY_H
#define MILLRACE_JOBS_WHY_H

#include "api/http/http.h"

extern const struct handler why_handler;

#endif

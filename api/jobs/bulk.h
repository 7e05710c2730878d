/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.h - POST /jobs/retry, DELETE /jobs, POST /jobs/forget: the same done with all jobs that a filter takes. */
#ifndef MILLRACE_JOBS_BULK_H
#define MILLRACE_JOBS_BULK_H

#include "api/gateway.h"

extern const struct handler jobs_retry_handler, jobs_cancel_handler, jobs_forget_handler;
extern const struct handler act_get_handler;

/* The same of these. */
void answer_no_act(struct request *r, const char *id);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.h - the handlers of bulk operations. */
#ifndef MILLRACE_JOBS_BULK_H
#define MILLRACE_JOBS_BULK_H

extern const struct handler jobs_retry_handler, jobs_cancel_handler, jobs_forget_handler, act_get_handler;

#endif

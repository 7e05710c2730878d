/* SPDX-License-Identifier: Apache-2.0 */
/* jobs.h - the handlers that read, cancel and retry one job. */
#ifndef MILLRACE_JOBS_H
#define MILLRACE_JOBS_H

extern const struct handler job_get_handler, job_cancel_handler, job_retry_handler;

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* counts.h - the handler of GET /jobs/counts. */
#ifndef MILLRACE_JOBS_COUNTS_H
#define MILLRACE_JOBS_COUNTS_H

extern const struct handler job_counts_handler;

#endif

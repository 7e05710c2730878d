/* SPDX-License-Identifier: Apache-2.0 */
/* list.h - the handler of GET /jobs. */
#ifndef MILLRACE_JOBS_LIST_H
#define MILLRACE_JOBS_LIST_H

extern const struct handler job_list_handler;

#endif

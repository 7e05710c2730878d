/* SPDX-License-Identifier: Apache-2.0 */
/* failing_hosts.h - the handler of GET /jobs/failing-hosts. */
#ifndef MILLRACE_JOBS_FAILING_HOSTS_H
#define MILLRACE_JOBS_FAILING_HOSTS_H

extern const struct handler failing_hosts_handler;

#endif

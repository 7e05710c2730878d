/* SPDX-License-Identifier: Apache-2.0 */
/* pool_check.h - the service that compares the pools in use with those that the gateway declares. */
#ifndef MILLRACE_POOL_CHECK_H
#define MILLRACE_POOL_CHECK_H

/* For the jobs of a pool that is not declared. */
#define POOL_JOBS_REMEDY                                                                                               \
    "add the pool to MILLRACE_POOLS again, let workers of that pool finish the jobs, or cancel them"

struct gateway;

void pool_check_start(struct gateway *gw);
void pool_check_stop(struct gateway *gw);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* pids.h - makes process ids differ between pid namespaces, which all count from 1.
 *
 * Programs seed their random numbers and name their files with their pid. If every sandbox or container gave them the
 * same one, the replicates that start in one second would be copies of each other. */
#ifndef MILLRACE_PIDS_H
#define MILLRACE_PIDS_H

#include <sys/types.h>

/* For the first process of new user and pid namespaces, while it sees the host's /proc. Each value of `outer`, a pid on
 * the host, gives the later processes another range of pids. If /proc/sys is read-only and the kernel refuses a new
 * /proc, the range is random. */
void pids_start_range(pid_t outer);

/* If the caller is among the first processes of its namespace, as in a container, skips a random number of pids. */
void pids_vary_in_container(void);

#endif

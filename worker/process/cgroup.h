/* SPDX-License-Identifier: Apache-2.0 */
/* cgroup.h - the limits of this process's control group and its ancestors, for cgroup v1 and v2.
 *
 * root is put before every path that is read: "" except in tests. launcher/fleet/machine.py reads the same files.
 */
#ifndef MILLRACE_WORKER_CGROUP_H
#define MILLRACE_WORKER_CGROUP_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

struct cgroup_limit {
    int64_t amount;           /* the smallest; -1: no group has a limit */
    char    folder[PATH_MAX]; /* of the outermost group with that amount */
    bool    is_v2;
};

struct cgroup_limit cgroup_cpu_limit(const char *root);    /* in thousandths of a CPU */
struct cgroup_limit cgroup_memory_limit(const char *root); /* in bytes; v1 has a huge number for no limit */

/* Returns the bytes of the machine's memory, or the limit if that is lower. */
int64_t cgroup_usable_memory(const char *root);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* cgroup.h - the limits of this process's control group and its ancestors, for cgroup v1 and v2.
 *
 * root is put before every path that is read: "" except in tests. launcher/fleet/machine.py reads the same files.
 */
#ifndef MILLRACE_CGROUP_H
#define MILLRACE_CGROUP_H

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

/* Returns the bytes of the machine's memory, or the limit or memory.high if that is lower. */
int64_t cgroup_usable_memory(const char *root);

/* Returns how many processes the kernel has killed for lack of memory: in the nearest group that counts them, or else
 * on the host. The first call finds that group. Not thread-safe. */
int64_t cgroup_oom_kills(void);

/* Returns the number after `name` at the start of a line: -1 if it is missing, 0 for a word such as "max". */
int64_t cgroup_read(const char *folder, const char *file, const char *name);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* cpus.c - combines the affinity mask and the quota of the cgroup. */
#include "worker/process/cpus.h"

#include <sched.h>

#include "common/sys/cgroup.h"

int cpus_by_affinity(void)
{
    cpu_set_t mask;

    if (sched_getaffinity(0, sizeof mask, &mask) != 0)
        return 1; /* more than 1024 CPUs: then MILLRACE_SLOTS has to say it */
    return CPU_COUNT(&mask) > 0 ? CPU_COUNT(&mask) : 1;
}

int cpus_usable(const char *root)
{
    int  cpus = cpus_by_affinity();
    long milli = cgroup_cpu_limit(root).amount;

    if (milli >= 0 && milli / 1000 < cpus)
        cpus = (int)(milli / 1000);
    return cpus > 0 ? cpus : 1;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* rules-probe pools LIST | size TEXT | cgroups ROOT - prints what the daemons make of an input that the launcher reads
 * too. Prints nothing if they refuse it. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/amount.h"
#include "common/job/pool.h"
#include "common/sys/cgroup.h"

int main(int argc, char **argv)
{
    struct pools pools;
    struct fault why;
    int64_t      bytes;

    if (argc != 3)
        return 2;
    if (!strcmp(argv[1], "cgroups"))
        printf("%" PRId64 " %" PRId64 "\n", cgroup_cpu_limit(argv[2]).amount, cgroup_usable_memory(argv[2]));
    if (!strcmp(argv[1], "size") && amount_read(argv[2], UNIT_BYTES, &bytes))
        printf("%" PRId64 "\n", bytes);
    if (!strcmp(argv[1], "pools") && !pools_read(argv[2], &pools, &why))
        for (const struct pool *p = pools.each; p < pools.each + pools.count; p++)
            printf("%s:%" PRId64 ":%" PRId64 "\n", p->name, p->slots, p->slots * p->slot_bytes);
    return 0;
}

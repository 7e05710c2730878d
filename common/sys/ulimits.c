/* SPDX-License-Identifier: Apache-2.0 */
/* ulimits.c - reads and sets soft limits. */
#include "common/sys/ulimits.h"

#include <sys/resource.h>

static int64_t soft_limit(int resource)
{
    struct rlimit r;

    if (getrlimit(resource, &r))
        return 0;
    return r.rlim_cur == RLIM_INFINITY ? -1 : (int64_t)r.rlim_cur;
}

static void set_soft_limit(int resource, int64_t value)
{
    struct rlimit r;

    if (!value || getrlimit(resource, &r))
        return;
    r.rlim_cur = value < 0 || (rlim_t)value > r.rlim_max ? r.rlim_max : (rlim_t)value;
    (void)setrlimit(resource, &r); /* otherwise the worker's stays */
}

struct ulimits ulimits_read(void) { return (struct ulimits){soft_limit(RLIMIT_STACK), soft_limit(RLIMIT_NOFILE)}; }

void ulimits_apply(struct ulimits limits)
{
    set_soft_limit(RLIMIT_STACK, limits.stack_bytes);
    set_soft_limit(RLIMIT_NOFILE, limits.open_files);
}

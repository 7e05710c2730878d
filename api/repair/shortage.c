/* SPDX-License-Identifier: Apache-2.0 */
/* shortage.c - the thresholds of docs/reference/retention.md. */
#include "api/repair/shortage.h"

#define FREE_SHARE 10       /* with less than 1/10 free, the memory is short */
#define REDIS_SHARE_MAX 4   /* Redis may need as much again to rewrite its file, and jobs need the rest */
#define REDIS_SHARE_MIN 100 /* below 1/100 of the memory, deleting results would not end a shortage */

bool shortage_of_memory(bool has_maxmemory, int64_t redis, int64_t usable, int64_t available)
{
    bool is_low = available >= 0 && available < usable / FREE_SHARE;

    return !has_maxmemory && usable > 0 && redis > usable / (is_low ? REDIS_SHARE_MIN : REDIS_SHARE_MAX);
}

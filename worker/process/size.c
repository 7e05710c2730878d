/* SPDX-License-Identifier: Apache-2.0 */
/* size.c - compares the settings with the machine. An excess is no error: jobs rarely all reach their limits. */
#include "worker/process/size.h"

#include <sys/resource.h>

#include "common/config.h"
#include "common/log.h"
#include "common/sys/cgroup.h"

#define OWN_FILES 576     /* 256 for transfers of blobs, 64 for spawn.c */
#define FILES_PER_SLOT 24 /* for its executors, and the blobs of its job */

static int64_t offered_bytes(const struct settings *s, int slots)
{
    return s->memory_total ? s->memory_total : s->memory_max * slots;
}

int64_t size_slot_bytes(const struct settings *s, int slots)
{
    return (offered_bytes(s, slots) + slots - 1) / slots; /* rounded up, so that a job can ask for the total */
}

int64_t size_tile_bytes(const struct settings *s)
{
    return s->memory_total && s->memory_total < s->memory_max ? s->memory_total : s->memory_max;
}

static void warn_if_above(const char *resource, int64_t offered, int64_t usable, const char *setting)
{
    if (offered > usable)
        log_event(EVENT_WORKER_OVERSIZED, LOG_TEXT("resource", resource), LOG_INT("offered", offered),
                  LOG_INT("usable", usable), LOG_TEXT("setting", setting));
}

void size_warn_of_excess(const struct settings *s, int slots, int cpus)
{
    warn_if_above("cores", slots, cpus, "MILLRACE_SLOTS");
    warn_if_above("memory", offered_bytes(s, slots), cgroup_usable_memory(""), "MILLRACE_MEMORY_TOTAL");
}

void size_raise_file_limit(int slots)
{
    rlim_t        wanted = OWN_FILES + (rlim_t)slots * FILES_PER_SLOT;
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur >= wanted)
        return;
    limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

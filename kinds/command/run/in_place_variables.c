/* SPDX-License-Identifier: Apache-2.0 */
/* in_place_variables.c - the client's variables, corrected for this host and this run. */
#include <stdlib.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/environment.h"
#include "kinds/command/run/in_place.h"

#define TMPDIR "TMPDIR="

static bool applies_here(const char *pair, bool has_allocation)
{
    if (starts_with(pair, TMPDIR "/"))
        return !access(pair + strlen(TMPDIR), W_OK);
    return !has_allocation || !environment_is_allocation(pair);
}

static void put_hostname(char ***list)
{
    struct utsname host;

    if (!uname(&host))
        environment_put(list, xprintf("HOSTNAME=%s", host.nodename));
}

char **in_place_variables(const struct task *task, char *const *client, bool has_hostname, const char *numbers)
{
    bool        has_allocation = getenv("SLURM_JOB_ID") != NULL;
    char       *gpus = environment_gpus(NULL); /* the client's value is about the client's host */
    const char *job = strrchr(numbers, '.');
    char      **list = xcalloc(strings_count(client) + 1, sizeof *list), **next = list;

    for (; *client; client++)
        if (applies_here(*client, has_allocation))
            *next++ = xstrdup(*client);
    if (gpus)
        environment_put(&list, gpus);
    if (has_hostname)
        put_hostname(&list);
    for (char **own = environ; has_allocation && *own; own++)
        if (environment_is_allocation(*own))
            environment_put(&list, xstrdup(*own));
    if (job) { /* scripts name their scratch folders after SLURM_JOB_ID, so the runs must not share the worker's */
        environment_put(&list, xprintf("SLURM_ARRAY_TASK_ID=%.*s", (int)strcspn(numbers + 1, "."), numbers + 1));
        environment_put(&list, xprintf("SLURM_JOB_ID=%s", job + 1));
        environment_put(&list, xprintf("SLURM_JOBID=%s", job + 1));
    }
    if (job || has_allocation)
        environment_put(&list, xprintf("SLURM_CPUS_PER_TASK=%d", task->cores ? task->cores : 1));
    environment_put(&list, xprintf("MILLRACE_ATTEMPT=%lld", (long long)task->permit->attempt));
    return list;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.c - recognises and masks the messages of jobs in place. No string in the params can contain the texts that
 * are searched, because JSON escapes its quotes. */
#include "common/job/in_place.h"

#include <stdlib.h>
#include <time.h>

#include "common/job/msg.h"
#include "common/str.h"

#define CORES_MAX "1024"
#define CORES_MARK "\"job.cores\":\""
#define ENV_MEMBER "\"env\":\"" IN_PLACE_ENVIRONMENT "\""

bool msg_is_in_place(const struct msg *m) { return !strcmp(m->kind, "run") && strstr(m->params, ENV_MEMBER); }

struct msg *msg_mask_cores(const struct msg *m)
{
    struct msg *masked = msg_dup(m);
    const char *env = strstr(m->params, ENV_MEMBER), *cores = m->options[JOB_OPTION_cores];

    free(masked->params);
    free(masked->options[JOB_OPTION_cores]);
    masked->params = xprintf("%.*s" CORES_MARK "%s\",%s", (int)(env - m->params), m->params, cores ? cores : "", env);
    masked->options[JOB_OPTION_cores] = xstrdup(CORES_MAX);
    return masked;
}

void msg_unmask_cores(struct msg *m)
{
    char *mark = strstr(m->params, CORES_MARK), *cores, *end;

    if (!mark)
        return;
    cores = mark + strlen(CORES_MARK);
    end = cores + strspn(cores, "0123456789");
    if (!starts_with(end, "\"," ENV_MEMBER))
        return;
    *end = '\0';
    free(m->options[JOB_OPTION_cores]);
    m->options[JOB_OPTION_cores] =
        !*cores || job_option_check(JOB_OPTION_cores, cores, &(struct fault){0}) ? NULL : xstrdup(cores);
    memmove(mark, end + 2, strlen(end + 2) + 1);
}

int64_t in_place_now_ms(int clock)
{
    struct timespec now = {0};

    (void)clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

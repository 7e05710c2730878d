/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.c - recognises the messages of jobs in place. No string in the params can contain the text that is
 * searched, because JSON escapes its quotes. */
#include "common/job/in_place.h"

#include <string.h>
#include <time.h>

#include "common/job/msg.h"

#define ENV_MEMBER "\"env\":\"" IN_PLACE_ENVIRONMENT "\""

bool msg_is_in_place(const struct msg *m) { return !strcmp(m->kind, "run") && strstr(m->params, ENV_MEMBER); }

int64_t in_place_now_ms(int clock)
{
    struct timespec now = {0};

    (void)clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

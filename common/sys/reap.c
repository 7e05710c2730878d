/* SPDX-License-Identifier: Apache-2.0 */
/* reap.c - see reap.h. */
#include "common/sys/reap.h"

#include <errno.h>
#include <sys/wait.h>

void reap_child(pid_t pid, int *status)
{
    while (pid > 0 && waitpid(pid, status, 0) < 0 && errno == EINTR)
        continue;
}

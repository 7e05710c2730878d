/* SPDX-License-Identifier: Apache-2.0 */
/* permit.c - reads the permit from shared memory, so that a worker or executor that is stopped delays nothing. */
#include "kinds/command/run/guard/permit.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHECK_MS 1000 /* less than the shortest lease, by which another attempt starts later */

enum err permit_take(const struct in_place *p, struct fault *why)
{
    if (p)
        atomic_store(&p->permit->guard, getpid());
    return permit_check(p, why);
}

int64_t permit_left_ms(const struct in_place *p)
{
    return p ? atomic_load(&p->permit->until_ms) - in_place_now_ms(p->permit->clock) : INT64_MAX;
}

enum err permit_check(const struct in_place *p, struct fault *why)
{
    if (!p || (!atomic_load(&p->permit->is_revoked) && permit_left_ms(p) > IN_PLACE_GRACE_MS))
        return ERR_OK;
    return fault_set(why, ERR_EXECUTOR,
                     "the run was killed, because its worker did not renew its lease for "
                     "MILLRACE_IN_PLACE_LEASE_SECONDS");
}

int permit_poll_ms(const struct in_place *p)
{
    int64_t due_ms = permit_left_ms(p) - IN_PLACE_GRACE_MS;

    return p ? (int)MIN(MAX(due_ms, 0), CHECK_MS) : -1;
}

void permit_release(const struct in_place *p, bool is_abandoned)
{
    int own = getpid(), fd;

    if (!p)
        return;
    atomic_compare_exchange_strong(&p->permit->guard, &own, 0); /* after a takeover, the next job may have begun */
    fd = is_abandoned ? open(p->end_path, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR) : -1;
    if (fd >= 0) /* without the file, the next attempt only starts later */
        close(fd);
}

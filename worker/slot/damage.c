/* SPDX-License-Identifier: Apache-2.0 */
/* damage.c - restores TMPDIR, and counts how often a job has met a damaged cache. */
#include "worker/slot/damage.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/tempdir.h"
#include "worker/slot/attempt.h"
#include "worker/slot/slot.h"

#define EXCUSES_MAX 5 /* or a job that takes longer than a cleaner's interval would never end */

void damage_init(struct damage *d)
{
    struct stat s;

    d->tempdir_mode = !stat(tempdir(), &s) && s.st_uid == geteuid() ? s.st_mode & ALLPERMS : 0;
}

bool damage_restore_tempdir(const struct damage *d)
{
    if (!d->tempdir_mode || !access(tempdir(), F_OK) || errno != ENOENT || mkdir(tempdir(), S_IRWXU))
        return false;
    (void)!chmod(tempdir(), d->tempdir_mode);
    log_event(EVENT_CACHE_DAMAGED, LOG_TEXT("reason", "TMPDIR was removed"));
    return true;
}

bool damage_excuses(struct slot *s)
{
    struct damage *d = &s->worker->damage;
    const char    *id = s->delivery->msg->id, *reason = s->done.why.detail;
    int            excuses = 0;

    log_event(EVENT_CACHE_DAMAGED, SLOT_JOB(s),
              LOG_BYTES("reason", reason, strnlen(reason, sizeof s->done.why.detail)));
    for (size_t i = 0; i < DAMAGE_REMEMBERED; i++)
        excuses += strcmp(d->jobs[i], id) == 0;
    if (excuses >= EXCUSES_MAX)
        return false;
    snprintf(d->jobs[d->count++ % DAMAGE_REMEMBERED], JOB_ID_BYTES, "%s", id);
    return true;
}

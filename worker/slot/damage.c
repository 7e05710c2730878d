/* SPDX-License-Identifier: Apache-2.0 */
/* damage.c - restores TMPDIR, and requeues a job that has met a damaged cache. */
#include "worker/slot/damage.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/tempdir.h"
#include "worker/slot/attempt.h"
#include "worker/slot/rerun.h"
#include "worker/slot/slot.h"

void damage_init(struct worker *w)
{
    struct stat s;

    w->tempdir_mode = !stat(tempdir(), &s) && s.st_uid == geteuid() ? s.st_mode & ALLPERMS : 0;
}

bool damage_restore_tempdir(const struct worker *w)
{
    if (!w->tempdir_mode || !access(tempdir(), F_OK) || errno != ENOENT || mkdir(tempdir(), S_IRWXU))
        return false;
    (void)!chmod(tempdir(), w->tempdir_mode);
    log_event(EVENT_CACHE_DAMAGED, LOG_TEXT("reason", "TMPDIR was removed"));
    return true;
}

bool damage_excuses(struct slot *s)
{
    const char *reason = s->done.why.detail;

    log_event(EVENT_CACHE_DAMAGED, SLOT_JOB(s),
              LOG_BYTES("reason", reason, strnlen(reason, sizeof s->done.why.detail)));
    if (!rerun_is_allowed(s, RERUN_FAULT))
        return false;
    rerun_count(s, s);
    return true;
}

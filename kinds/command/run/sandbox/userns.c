/* SPDX-License-Identifier: Apache-2.0 */
/* userns.c - writes the id maps in /proc. */
#include "kinds/command/run/sandbox/userns.h"

#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

static bool write_text(int folder, const char *name, const char *text)
{
    int  fd = openat(folder, name, O_WRONLY | O_CLOEXEC);
    bool is_written = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);

    if (fd >= 0)
        close(fd);
    return is_written;
}

/* Takes self. */
static bool write_maps(int self, uid_t uid, gid_t gid)
{
    char users[64], groups[64];
    bool is_mapped;

    if (self < 0)
        return false;
    snprintf(users, sizeof users, "%d %d 1", (int)uid, (int)uid);
    snprintf(groups, sizeof groups, "%d %d 1", (int)gid, (int)gid);
    prctl(PR_SET_DUMPABLE, 1); /* otherwise root owns these files */
    is_mapped = write_text(self, "setgroups", "deny") && write_text(self, "uid_map", users) &&
                write_text(self, "gid_map", groups);
    close(self);
    return is_mapped;
}

bool userns_map(uid_t uid, gid_t gid) { return write_maps(userns_open_self(), uid, gid); }

int userns_open_self(void) { return open("/proc/self", O_PATH | O_CLOEXEC); }

bool userns_unshare(int self)
{
    uid_t uid = geteuid();
    gid_t gid = getegid();

    if (unshare(CLONE_NEWUSER | CLONE_NEWIPC) == 0)
        return write_maps(self, uid, gid);
    close(self);
    return false;
}

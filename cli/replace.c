/* SPDX-License-Identifier: Apache-2.0 */
/* replace.c - renames a file over another, keeping mode and owner. */
#include "cli/replace.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define MODE_BITS 07777

int replace_file(const char *source, const char *target)
{
    struct stat old, now;

    if (!lstat(target, &old) && S_ISREG(old.st_mode) && !stat(source, &now)) {
        if ((now.st_uid != old.st_uid || now.st_gid != old.st_gid) && chown(source, old.st_uid, old.st_gid) < 0) {
            /* not permitted: the current user stays the owner */
        }
        if ((now.st_mode ^ old.st_mode) & MODE_BITS && chmod(source, old.st_mode & MODE_BITS) < 0)
            return errno;
    }
    return rename(source, target) < 0 ? errno : 0;
}

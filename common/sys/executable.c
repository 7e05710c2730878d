/* SPDX-License-Identifier: Apache-2.0 */
/* executable.c - see the header. */
#include "common/sys/executable.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

static enum err refuse(const char *path, const char *cause, struct fault *why)
{
    return fault_set(why, ERR_CONFIG, "%.160s cannot be run by this user: %s", path, cause);
}

enum err executable_check(const char *path, struct fault *why)
{
    struct stat    file;
    struct statvfs disk;
    int            error = stat(path, &file) ? errno : 0;

    if (error == ENOENT || error == ENOTDIR)
        return fault_set(why, ERR_CONFIG, "%.160s is not there; install it, or correct the path", path);
    if (error == EACCES)
        return refuse(path, "permission denied for a folder above it; grant access, or move the program", why);
    if (error)
        return refuse(path, strerror(error), why);
    if (!S_ISREG(file.st_mode))
        return refuse(path, "it is not a regular file; correct the path", why);
    if (access(path, X_OK) == 0)
        return ERR_OK;
    if (statvfs(path, &disk) == 0 && (disk.f_flag & ST_NOEXEC))
        return refuse(path, "its file system is mounted noexec; move the program", why);
    return refuse(path, "permission denied; make it executable with chmod", why);
}

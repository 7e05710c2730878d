/* SPDX-License-Identifier: Apache-2.0 */
/* replace.c - creates a draft, and renames it over another file, keeping mode and owner. */
#include "cli/replace.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/job/job.h"
#include "common/str.h"

#define MODE_BITS 07777
#define RANDOM_DIGITS 6

/* The owner of / stands for root, who has another id in a user namespace. */
bool replace_is_foreign_link(const char *path)
{
    struct stat link, other;

    if (lstat(path, &link) || !S_ISLNK(link.st_mode) || link.st_uid == geteuid())
        return false;
    if (!stat("/", &other) && other.st_uid == link.st_uid)
        return false;
    return stat(path, &other) || other.st_uid != link.st_uid;
}

char *replace_draft_name(const char *target)
{
    char id[JOB_ID_BYTES];

    job_id_new(id);
    return xprintf("%s.part-%s", target, id + strlen(id) - RANDOM_DIGITS);
}

mode_t replace_draft_mode(const char *target)
{
    struct stat st;

    return !lstat(target, &st) && S_ISREG(st.st_mode) ? 0600 : 0666;
}

mode_t replace_closed_rights(const char *readers)
{
    return !readers ? 0 : strcmp(readers, "group") ? S_IRWXG | S_IRWXO : S_IRWXO;
}

void replace_close_target(const char *target, mode_t closed)
{
    struct stat st;

    if (closed && !replace_is_foreign_link(target) && !stat(target, &st) && S_ISREG(st.st_mode))
        (void)chmod(target, st.st_mode & MODE_BITS & ~closed);
}

int replace_create(const char *draft, int flags, mode_t mode)
{
    int fd = open(draft, flags | O_CREAT | O_EXCL | O_CLOEXEC, mode);

    if (fd < 0 && errno == EEXIST && !unlink(draft))
        fd = open(draft, flags | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    return fd;
}

FILE *replace_create_stream(const char *draft, mode_t mode)
{
    int   fd = replace_create(draft, O_WRONLY, mode);
    FILE *file = fd < 0 ? NULL : fdopen(fd, "w");

    if (fd >= 0 && !file)
        close(fd);
    return file;
}

/* By a descriptor, because another user may have put a link in place of source. Returns 0 or an errno. */
static int copy_rights(const char *source, const struct stat *old)
{
    int         fd = open(source, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC), error = 0;
    mode_t      mode = old->st_mode & MODE_BITS;
    struct stat now;

    if (fd < 0)
        return errno;
    if (fstat(fd, &now))
        error = errno;
    else if ((now.st_uid != old->st_uid || now.st_gid != old->st_gid) && fchown(fd, old->st_uid, old->st_gid))
        mode &= ~(mode_t)(S_ISUID | S_ISGID); /* we stay the owner, and they would give others our rights */
    if (!error && (now.st_mode & MODE_BITS) != mode && fchmod(fd, mode))
        error = errno;
    close(fd);
    return error;
}

int replace_file(const char *source, const char *target)
{
    struct stat old;
    int         error = !lstat(target, &old) && S_ISREG(old.st_mode) ? copy_rights(source, &old) : 0;

    return error ? error : rename(source, target) < 0 ? errno : 0;
}

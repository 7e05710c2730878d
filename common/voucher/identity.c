/* SPDX-License-Identifier: Apache-2.0 */
/* identity.c - tells whether a path leads to the same folder on two hosts.
 *
 * A mark in the folder would be visible to the runs, and impossible where it is read-only. NFS and the cluster file
 * systems show one inode number on all hosts, so that is compared, and the time of birth if both sides know it. Both
 * can be equal on disks that were cloned, so two local file systems must also be the same one. */
#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/member.h"
#include "common/voucher/voucher.h"

#define XFS_MAGIC 0x58465342
#define ZFS_MAGIC 0x2fc12fc1

static bool is_local(int folder)
{
    static const uint32_t types[] = {EXT4_SUPER_MAGIC, XFS_MAGIC,   BTRFS_SUPER_MAGIC, ZFS_MAGIC,
                                     F2FS_SUPER_MAGIC, TMPFS_MAGIC, RAMFS_MAGIC,       OVERLAYFS_SUPER_MAGIC};
    struct statfs         s = {0};

    (void)fstatfs(folder, &s);
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if ((uint32_t)s.f_type == types[i])
            return true;
    return false;
}

static json_t *boot_id(void)
{
    char id[JOB_ID_BYTES] = "";
    int  fd = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

    if (fd >= 0) {
        (void)!read(fd, id, sizeof id - 1);
        close(fd);
    }
    return json_string(id);
}

/* In ns; 0 if it is not known. overlayfs changes it with the first write to a folder. */
static json_int_t birth_of(int folder)
{
    struct statx  s;
    struct statfs disk;

    if (fstatfs(folder, &disk) || disk.f_type == OVERLAYFS_SUPER_MAGIC ||
        statx(folder, "", AT_EMPTY_PATH, STATX_BTIME, &s) || !(s.stx_mask & STATX_BTIME))
        return 0;
    return s.stx_btime.tv_sec % UINT32_MAX * 1000000000 + s.stx_btime.tv_nsec; /* cannot overflow */
}

json_t *identity_of(int folder)
{
    struct stat    s = {0};
    struct utsname host = {0};

    (void)fstat(folder, &s);
    (void)uname(&host);
    return json_pack("{s:I, s:I, s:I, s:b, s:o*, s:o*}", "inode", (json_int_t)s.st_ino, "device", (json_int_t)s.st_dev,
                     "birth", birth_of(folder), "is_local", is_local(folder), "boot", boot_id(), "host",
                     json_string(host.nodename));
}

static bool agree(const json_t *a, const json_t *b, const char *name)
{
    return json_equal(json_object_get(a, name), json_object_get(b, name));
}

bool identity_matches(const json_t *a, const json_t *b)
{
    if (!agree(a, b, "inode") || (count_of(a, "birth") && count_of(b, "birth") && !agree(a, b, "birth")))
        return false;
    if (!json_is_true(json_object_get(a, "is_local")) || !agree(a, b, "is_local"))
        return true;
    /* A reboot may renumber the devices. */
    return agree(a, b, *text_of(a, "boot") && agree(a, b, "boot") ? "device" : "host");
}

/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot.c - a sorted list of paths with their status, and the passes over it.
 *
 * Two kinds of change could keep a ctime. One is a change within the same tick of the file system's clock, so a job
 * starts only after that tick. The other is a write through a shared mapping on tmpfs, so there the contents are
 * compared too. walls.c refuses the ioctls that change a file without a trace.
 *
 * A folder precedes its entries in the list. Each pass stops at a folder that was replaced, so no path leads through a
 * symlink of the job. */
#include "kinds/command/run/files/snapshot.h"

#include <errno.h>
#include <limits.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/checksum.h"
#include "common/sys/io.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/files/shared.h"

#define TOP "."
#define XFS_MAGIC 0x58465342 /* older headers lack it */
#define TICK_TRIES 50        /* a millisecond apart; the longest tick is 10 ms */
#define ATTRIBUTE_BYTES 4096

enum trust { TRUST_NOTHING, TRUST_ALL_BUT_CONTENTS, TRUST_CTIME };
enum finding { FOUND_SAME, FOUND_OTHER_TIMES, FOUND_CHANGED };

struct record {
    char           *path;        /* owned */
    char           *description; /* owned: of a folder, from describe_folder; else NULL */
    ino_t           inode;
    off_t           size;
    struct timespec accessed, modified, changed;
    mode_t          mode;
    bool            is_linked; /* a file with several names */
    enum finding    finding;   /* of the current snapshot_restore */
};

struct snapshot {
    struct record *records; /* owned; sorted by path */
    size_t         count;
    enum trust     trust;
};

static enum trust trust_of(const struct statfs *disk)
{
    switch ((uint32_t)disk->f_type) {
    case EXT4_SUPER_MAGIC:
    case XFS_MAGIC:
    case BTRFS_SUPER_MAGIC:
        return TRUST_CTIME;
    case TMPFS_MAGIC:
    case OVERLAYFS_SUPER_MAGIC: /* it may be on a tmpfs */
        return TRUST_ALL_BUT_CONTENTS;
    default:
        return TRUST_NOTHING;
    }
}

/* With small inodes, ext4 has only whole seconds. */
bool snapshot_is_possible(const char *path)
{
    struct statfs disk;
    struct stat   s;

    return !statfs(path, &disk) && trust_of(&disk) != TRUST_NOTHING && !stat(path, &s) && s.st_ctim.tv_nsec;
}

/* ---- records ---- */

static int64_t ns_of(struct timespec time) { return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec; }

static bool is_same_time(struct timespec a, struct timespec b)
{
    return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static bool is_same_inode(const struct record *r, const struct stat *now)
{
    return r->inode == now->st_ino && r->mode == now->st_mode;
}

static bool has_same_status(const struct record *r, const struct stat *now)
{
    return is_same_inode(r, now) && r->size == now->st_size && is_same_time(r->changed, now->st_ctim) &&
           is_same_time(r->modified, now->st_mtim);
}

static void set_status(struct record *r, const struct stat *s)
{
    r->inode = s->st_ino;
    r->size = s->st_size;
    r->accessed = s->st_atim;
    r->modified = s->st_mtim;
    r->changed = s->st_ctim;
    r->mode = s->st_mode;
    r->is_linked = !S_ISDIR(s->st_mode) && s->st_nlink > 1;
}

static int by_path(const void *a, const void *b)
{
    return strcmp(((const struct record *)a)->path, ((const struct record *)b)->path);
}

static const struct record *find(const struct snapshot *s, const char *path)
{
    return bsearch(&(struct record){.path = (char *)path}, s->records, s->count, sizeof *s->records, by_path);
}

bool snapshot_is_unchanged(const struct snapshot *s, const char *path, const struct stat *now)
{
    const struct record *r = s && (s->trust == TRUST_CTIME || !S_ISREG(now->st_mode)) ? find(s, path) : NULL;

    return r && has_same_status(r, now);
}

/* ---- folders ---- */

static bool add_extended_attributes(struct checksum *sum, int folder)
{
    char    names[ATTRIBUTE_BYTES], value[ATTRIBUTE_BYTES];
    ssize_t len = flistxattr(folder, names, sizeof names);

    for (const char *name = names; len > 0 && name < names + len; name += strlen(name) + 1) {
        ssize_t got = fgetxattr(folder, name, value, sizeof value);

        if (got < 0)
            return false;
        checksum_add(sum, name, strlen(name) + 1);
        checksum_add(sum, value, (size_t)got);
    }
    return len >= 0 || errno == ENOTSUP;
}

/* What a file system does not have stays zero. */
static bool add_attributes(struct checksum *sum, int folder)
{
    long           flags = 0, generation = 0;
    struct fsxattr more = {0};
    struct stat    s;

    if (fstat(folder, &s))
        return false;
    (void)ioctl(folder, FS_IOC_GETFLAGS, &flags);
    (void)ioctl(folder, FS_IOC_GETVERSION, &generation);
    (void)ioctl(folder, FS_IOC_FSGETXATTR, &more);

    const int64_t values[] = {s.st_uid,         s.st_gid,        s.st_size,          flags, generation, more.fsx_xflags,
                              more.fsx_extsize, more.fsx_projid, more.fsx_cowextsize};

    checksum_add(sum, values, sizeof values);
    return add_extended_attributes(sum, folder);
}

/* A checksum of all that a job can see of a folder but its mode and times. The order of the names is part of it. */
static bool describe_folder(int root, const char *path, char out[CHECKSUM_BYTES])
{
    DIR             *stream = io_open_dir(root, path);
    struct checksum *sum;
    bool             is_described;

    if (!stream)
        return false;
    sum = checksum_new();
    errno = 0;
    for (const struct dirent *entry; (entry = readdir(stream));)
        checksum_add(sum, entry->d_name, strlen(entry->d_name) + 1);
    is_described = !errno && add_attributes(sum, dirfd(stream));
    checksum_hex(sum, out);
    checksum_free(sum);
    closedir(stream);
    return is_described;
}

static bool remove_additions(const struct snapshot *s, int root, const char *folder)
{
    DIR *stream = io_open_dir(root, folder);
    bool is_top = !strcmp(folder, TOP), is_removed = stream != NULL;

    for (const struct dirent *entry; is_removed && (entry = readdir(stream));) {
        const char *name = entry->d_name;
        char        path[PATH_MAX + NAME_MAX + 2];

        if (!strcmp(name, ".") || !strcmp(name, ".."))
            continue;
        if (!is_top)
            snprintf(path, sizeof path, "%s/%s", folder, name);
        is_removed = find(s, is_top ? name : path) || folder_remove_entry(dirfd(stream), name);
    }
    if (stream)
        closedir(stream);
    return is_removed;
}

bool snapshot_prune(struct snapshot *s, int root)
{
    for (const struct record *r = s->records; r < s->records + s->count; r++) {
        struct stat now;

        if (!S_ISDIR(r->mode))
            continue;
        if (fstatat(root, r->path, &now, AT_SYMLINK_NOFOLLOW) || !is_same_inode(r, &now))
            return false;
        if (!has_same_status(r, &now) && !remove_additions(s, root, r->path))
            return false;
    }
    return true;
}

/* ---- the last pass before a job ---- */

/* Kernels with multigrain timestamps pass at the second try, since the time has been read by then. */
static bool await_later_time(int clock, int64_t ns)
{
    struct stat s;

    for (int i = 0; i < TICK_TRIES && !futimens(clock, NULL) && !fstat(clock, &s); i++) {
        if (ns_of(s.st_ctim) > ns)
            return true;
        (void)poll(NULL, 0, i ? 1 : 0);
    }
    return false;
}

static bool set_times(const struct record *r, int root)
{
    return !utimensat(root, r->path, (struct timespec[]){r->accessed, r->modified}, AT_SYMLINK_NOFOLLOW);
}

/* The status is read in a loop of its own, because the names of a linked file share their ctime. */
static bool settle(struct snapshot *s, int root, int clock)
{
    int64_t     newest_ns = 0;
    struct stat now;

    for (const struct record *r = s->records; r < s->records + s->count; r++)
        if (r->finding != FOUND_SAME && !set_times(r, root))
            return false;
    for (struct record *r = s->records; r < s->records + s->count; r++) {
        if (r->finding != FOUND_SAME) {
            if (fstatat(root, r->path, &now, AT_SYMLINK_NOFOLLOW) || now.st_mode != r->mode || now.st_size != r->size)
                return false;
            set_status(r, &now);
        }
        if (ns_of(r->changed) > newest_ns)
            newest_ns = ns_of(r->changed);
    }
    return await_later_time(clock, newest_ns);
}

/* ---- taking ---- */

struct taking {
    struct buf records;
    size_t     root_len;
    int        root;
};

static bool add_record(void *ctx, FTS *walk, FTSENT *entry)
{
    struct taking *t = ctx;
    const char    *path = entry->fts_level ? entry->fts_path + t->root_len + 1 : TOP;
    struct record  r = {0};
    char           description[CHECKSUM_BYTES];

    (void)walk;
    if (entry->fts_info == FTS_DP)
        return true;
    if (entry->fts_info == FTS_D) {
        if (!describe_folder(t->root, path, description))
            return false;
        r.description = xstrdup(description);
        r.finding = FOUND_OTHER_TIMES; /* this walk changes its atime */
    }
    r.path = xstrdup(path);
    set_status(&r, entry->fts_statp);
    buf_append(&t->records, &r, sizeof r);
    return true;
}

struct snapshot *snapshot_take(int root, int clock)
{
    struct snapshot *s = xcalloc(1, sizeof *s);
    struct taking    t = {.root = root};
    struct statfs    disk;
    char             path[32];
    bool             is_listed;

    t.root_len = (size_t)snprintf(path, sizeof path, "/proc/self/fd/%d/.", root);
    is_listed = folder_walk(path, add_record, &t) && !fstatfs(root, &disk);
    s->records = (void *)t.records.data;
    s->count = t.records.len / sizeof *s->records;
    if (is_listed) {
        s->trust = trust_of(&disk);
        qsort(s->records, s->count, sizeof *s->records, by_path);
        if (settle(s, root, clock))
            return s;
    }
    snapshot_free(s);
    return NULL;
}

void snapshot_free(struct snapshot *s)
{
    if (!s)
        return;
    for (size_t i = 0; i < s->count; i++) {
        free(s->records[i].path);
        free(s->records[i].description);
    }
    free(s->records);
    free(s);
}

/* ---- restoring ---- */

/* A mapping reaches to the end of the file's last page, and tmpfs keeps what was written there. */
static bool has_zeros_after_end(int root, const struct record *r)
{
    size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE), at = (size_t)r->size % page_bytes;
    int    file = at ? openat(root, r->path, OPEN_FILE | O_NOATIME) : -1;
    char  *page;
    bool   has_zeros;

    if (file < 0)
        return !at;
    page = mmap(NULL, page_bytes, PROT_READ, MAP_SHARED, file, r->size - (off_t)at);
    close(file);
    if (page == MAP_FAILED)
        return false;
    has_zeros = !page[at] && !memcmp(page + at, page + at + 1, page_bytes - at - 1);
    munmap(page, page_bytes);
    return has_zeros;
}

/* Folders and linked files are not made again. source: the folder of the originals. */
static bool find_changes(struct snapshot *s, int root, int source, bool *needs_source)
{
    for (struct record *r = s->records; r < s->records + s->count; r++) {
        struct stat now;
        bool        is_there = !fstatat(root, r->path, &now, AT_SYMLINK_NOFOLLOW) && is_same_inode(r, &now);
        bool        is_same = is_there && has_same_status(r, &now);

        if (is_same && S_ISREG(r->mode) && s->trust != TRUST_CTIME)
            is_same = copy_has_same_bytes(root, source, r->path, r->size) && has_zeros_after_end(root, r);
        if (S_ISDIR(r->mode) ? !is_there : r->is_linked && !is_same)
            return false;
        *needs_source |= !is_same && !S_ISDIR(r->mode);
        r->finding = !is_same ? FOUND_CHANGED : is_same_time(r->accessed, now.st_atim) ? FOUND_SAME : FOUND_OTHER_TIMES;
    }
    return true;
}

static bool replace_files(const struct snapshot *s, int root, const struct snapshot_source *source)
{
    for (const struct record *r = s->records; r < s->records + s->count; r++)
        if (r->finding == FOUND_CHANGED && !S_ISDIR(r->mode) &&
            !(folder_remove_entry(root, r->path) && copy_one(source->path, root, r->path, source->times)))
            return false;
    return true;
}

/* Reads each status again, since a replaced file changes its folder. */
static bool check_folders(struct snapshot *s, int root)
{
    for (struct record *r = s->records; r < s->records + s->count; r++) {
        char        description[CHECKSUM_BYTES];
        struct stat now;

        if (!S_ISDIR(r->mode) || (!fstatat(root, r->path, &now, AT_SYMLINK_NOFOLLOW) && has_same_status(r, &now)))
            continue;
        if (!describe_folder(root, r->path, description) || strcmp(description, r->description) != 0)
            return false;
        r->finding = FOUND_CHANGED;
    }
    return true;
}

bool snapshot_restore(struct snapshot *s, int root, int clock, const struct snapshot_source *source)
{
    int  originals = open(source->path, OPEN_FOLDER);
    bool needs_source = false, is_restorable = originals >= 0 && find_changes(s, root, originals, &needs_source);

    if (originals >= 0)
        close(originals);
    if (is_restorable && needs_source)
        is_restorable = source->is_intact(source->ctx) && replace_files(s, root, source);
    return is_restorable && check_folders(s, root) && settle(s, root, clock);
}

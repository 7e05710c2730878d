/* SPDX-License-Identifier: Apache-2.0 */
/* inventory.c - writes and checks an inventory: a header, the folders, then the files. Each is a stamp and a path with
 * its NUL. The inventory's own mtime is the start of the last check of all files. */
#include "kinds/command/run/files/inventory.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/sys/io.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/files/shared.h"

#define FILES_PER_MS 5 /* of the interval between full checks, which then take about 1% of the time */

enum section { FOLDERS, FILES, SECTIONS };

struct header {
    uint32_t count[SECTIONS], bytes[SECTIONS];
};

struct stamp {
    int64_t seconds, nanoseconds, size; /* size -1: a folder */
};

static const uint32_t always_checked_files[] = {
    [INVENTORY_QUICK] = 64, [INVENTORY_REGULAR] = 1024, [INVENTORY_FULL] = UINT32_MAX};

static struct stamp stamp_of(const struct stat *s)
{
    if (S_ISDIR(s->st_mode))
        return (struct stamp){s->st_ctim.tv_sec, s->st_ctim.tv_nsec, -1};
    return (struct stamp){s->st_mtim.tv_sec, s->st_mtim.tv_nsec, s->st_size};
}

static int64_t ms_of(struct timespec time) { return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000; }

/* ---- writing ---- */

struct writing {
    size_t        root_len;
    bool          is_movable;
    struct header header;
    struct buf    sections[SECTIONS];
};

static bool add_record(void *ctx, FTS *walk, FTSENT *entry)
{
    struct writing *w = ctx;
    enum section    section = entry->fts_info == FTS_D ? FOLDERS : FILES;
    struct stamp    stamp = stamp_of(entry->fts_statp);
    const char     *path = entry->fts_level ? entry->fts_path + w->root_len + 1 : ".";

    (void)walk;
    if (entry->fts_info == FTS_DP || (!entry->fts_level && w->is_movable))
        return true;
    buf_append(&w->sections[section], &stamp, sizeof stamp);
    buf_append(&w->sections[section], path, strlen(path) + 1);
    w->header.count[section]++;
    w->header.bytes[section] = (uint32_t)w->sections[section].len;
    return true;
}

int64_t inventory_write(int at, const char *name, const char *root, bool is_movable)
{
    struct writing w = {.root_len = strlen(root), .is_movable = is_movable};
    int            fd = openat(at, name, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
    bool           is_done = fd >= 0 && folder_walk(root, add_record, &w);

    is_done = is_done && io_write(fd, &w.header, sizeof w.header) == sizeof w.header;
    for (struct buf *section = w.sections; section < w.sections + SECTIONS; section++) {
        is_done = is_done && io_write(fd, section->data, section->len) == section->len;
        buf_free(section);
    }
    if (fd < 0 || close(fd) || !is_done)
        return -1;
    return (int64_t)w.header.count[FOLDERS] + w.header.count[FILES] - !is_movable;
}

/* ---- checking ---- */

struct checking {
    int           fd, root;
    struct header header;
    int64_t       checked_ms;  /* the inventory's mtime */
    bool          needs_files; /* the folders do not suffice */
};

static enum err refuse_inventory(struct fault *why)
{
    return fault_set(why, ERR_IO, "the list of its files is missing or incomplete");
}

static enum err read_header(struct checking *c, struct fault *why)
{
    struct stat s;

    if (c->fd < 0 || fstat(c->fd, &s) || io_read_at(c->fd, &c->header, sizeof c->header, 0) < sizeof c->header ||
        s.st_size != (off_t)sizeof c->header + c->header.bytes[FOLDERS] + c->header.bytes[FILES])
        return refuse_inventory(why);
    c->checked_ms = ms_of(s.st_mtim);
    return ERR_OK;
}

static enum err check_record(struct checking *c, const char *record, struct fault *why)
{
    struct stamp listed, found;
    const char  *path = record + sizeof listed;
    struct stat  s;
    bool         is_same;

    if (fstatat(c->root, path, &s, AT_SYMLINK_NOFOLLOW))
        return fault_set(why, ERR_IO, "%.100s: %s", path, strerror(errno));
    memcpy(&listed, record, sizeof listed);
    found = stamp_of(&s);
    is_same = memcmp(&listed, &found, sizeof found) == 0;
    if (found.size > 0 && strstr(path, "__pycache__/"))
        return ERR_OK; /* without a sandbox, Python replaces outdated bytecode */
    if (listed.size >= 0 || found.size >= 0)
        return is_same ? ERR_OK : fault_set(why, ERR_IO, "%.100s has changed", path);
    /* A removal within the same tick of the file system's clock keeps the ctime. */
    c->needs_files |= !is_same || ms_of(s.st_ctim) >= c->checked_ms;
    return ERR_OK;
}

static enum err check_section(struct checking *c, enum section section, struct fault *why)
{
    size_t   len = c->header.bytes[section], head = sizeof(struct stamp);
    off_t    offset = (off_t)sizeof c->header + (section == FILES ? c->header.bytes[FOLDERS] : 0);
    char    *records = xcalloc(len + head + 1, 1); /* the zeros end a damaged last record */
    enum err e = io_read_at(c->fd, records, len, offset) < len ? refuse_inventory(why) : ERR_OK;

    for (size_t at = 0; at < len && !e; at += head + strlen(records + at + head) + 1)
        e = check_record(c, records + at, why);
    free(records);
    return e;
}

static bool are_files_due(const struct checking *c, enum inventory_depth depth)
{
    uint32_t count = c->header.count[FILES];

    return c->needs_files || count <= always_checked_files[depth] ||
           llabs(wall_ms() - c->checked_ms) >= count / FILES_PER_MS;
}

int64_t inventory_check(int at, const char *name, int root, enum inventory_depth depth, struct fault *why)
{
    struct checking c = {.fd = openat(at, name, OPEN_FILE), .root = root};
    enum err        e = read_header(&c, why);

    if (!e)
        e = check_section(&c, FOLDERS, why);
    if (!e && are_files_due(&c, depth)) {
        if (c.needs_files || c.header.count[FILES] > always_checked_files[depth])
            (void)futimens(c.fd, NULL);
        e = check_section(&c, FILES, why);
    }
    if (c.fd >= 0)
        close(c.fd);
    return e ? -1 : (int64_t)c.header.count[FOLDERS];
}

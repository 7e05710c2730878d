/* SPDX-License-Identifier: Apache-2.0 */
/* root.c - the sandbox's root is a small tmpfs into which parts of the host are bind-mounted. The whole tree is made
 * read-only before the writable folders are mounted.
 *
 * While the root is built it is the working directory: "/usr" is the host's folder, and "usr" the sandbox's. */
#include "kinds/command/run/sandbox/root.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/mounts.h"
#include "common/sys/paths.h"
#include "kinds/command/run/sandbox/host_paths.h"

#define PATH_BYTES 4096

/* ---- read-only mounts ---- */

/* Returns where the new root has this absolute path. */
static const char *inside(const char *path) { return path + 1; }

static bool make_parents(const char *path)
{
    char parent[PATH_BYTES];

    snprintf(parent, sizeof parent, "%s", path);
    for (char *slash = strchr(parent, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(parent, 0755) && errno != EEXIST)
            return false;
        *slash = '/';
    }
    return true;
}

static bool make_entry(const char *path, bool is_folder)
{
    return (is_folder ? mkdir(path, 0755) : mknod(path, S_IFREG | 0644, 0)) == 0;
}

/* This and make_link set errno on failure; EEXIST: the path is visible. */
static bool make_mount_point(const char *path, bool is_folder)
{
    return make_entry(path, is_folder) || (errno == ENOENT && make_parents(path) && make_entry(path, is_folder));
}

static bool make_link(const char *target, const char *path)
{
    return symlink(target, path) == 0 || (errno == ENOENT && make_parents(path) && symlink(target, path) == 0);
}

static enum err bind_over(const char *from, const char *to, struct fault *why)
{
    return mount(from, inside(to), NULL, MS_BIND | MS_REC, NULL) ? sandbox_refuse(why, "mounting", to) : ERR_OK;
}

static enum err bind_at(const char *from, const char *to, struct fault *why)
{
    struct stat s;

    if (stat(from, &s))
        return sandbox_refuse(why, "checking", from);
    (void)make_mount_point(inside(to), S_ISDIR(s.st_mode));
    return bind_over(from, to, why);
}

/* A symlink stays a symlink, except in /etc, where its target may be invisible. */
static int stat_system(const char *path, struct stat *out)
{
    return starts_with(path, "/etc/") ? stat(path, out) : lstat(path, out);
}

/* Makes a host path visible in the new root. Skips paths that are missing or visible. */
static enum err expose(const char *from, struct fault *why)
{
    char        target[PATH_BYTES];
    struct stat s;
    ssize_t     len;

    if (stat_system(from, &s))
        return ERR_OK;
    len = S_ISLNK(s.st_mode) ? readlink(from, target, sizeof target - 1) : -1;
    if (len >= 0) {
        target[len] = '\0';
        return make_link(target, inside(from)) || errno == EEXIST ? ERR_OK : sandbox_refuse(why, "linking", from);
    }
    if (!make_mount_point(inside(from), S_ISDIR(s.st_mode)) && errno == EEXIST)
        return ERR_OK;
    return bind_over(from, from, why);
}

/* Mounts what a host path leads to, at its real path. Skips paths that are missing or visible. */
static enum err expose_target(const char *from, bool is_in_tmp, struct fault *why)
{
    char real[PATH_MAX];

    if (!realpath(from, real) || !real[1] || starts_with(real, "/tmp/") != is_in_tmp)
        return ERR_OK;
    if (paths_are_same_file(inside(real), real)) /* not if it was only created as the parent of a mount point */
        return ERR_OK;
    if (bind_at(real, real, why))
        return why->err;
    return is_in_tmp && mounts_protect_tree(inside(real)) ? sandbox_refuse(why, "write-protecting", real) : ERR_OK;
}

/* Recreates the symlinks on the way to a host path, unless they are visible. */
static void expose_links(const char *from, bool is_in_tmp)
{
    struct link_walk walk;

    for (link_walk_start(&walk, from); link_walk_next(&walk);)
        if (starts_with(walk.link, "/tmp/") == is_in_tmp)
            (void)make_link(walk.target, inside(walk.link));
}

/* Exposes the interpreter and box->folders. Paths below /tmp need a second call, once /tmp is mounted. */
static enum err expose_extras(const struct sandbox *box, bool is_in_tmp, struct fault *why)
{
    char *const *const lists[] = {box->installation, box->folders, box->writable};
    enum err           e = ERR_OK;

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        for (char *const *path = lists[i]; path && *path && !e; path++) {
            e = expose_target(*path, is_in_tmp, why);
            expose_links(*path, is_in_tmp);
        }
    expose_links(box->interpreter, is_in_tmp);
    return e;
}

/* Call it once the private folder is mounted. */
static enum err expose_data(const struct data_view *data, struct fault *why)
{
    char path[2 * PATH_BYTES];

    for (size_t i = 0; data && i < data->place_count; i++) {
        snprintf(path, sizeof path, "." SANDBOX_HOME "/" SANDBOX_WORK "/%s", data->places[i].path);
        if (!mount(data->places[i].source, path, NULL, MS_BIND, NULL) && !mounts_protect(path))
            continue;
        if (errno != ENOSPC)
            return sandbox_refuse(why, "mounting", data->places[i].path);
        return fault_set(why, ERR_PARAM,
                         "the data needs %zu mounts, more than the host's fs.mount-max allows; put its files into "
                         "subfolders of a few thousand each",
                         data->place_count);
    }
    return ERR_OK;
}

static enum err expose_devices(struct fault *why)
{
    static const char *const links[][2] = {
        {"/proc/self/fd", "/dev/fd"}, {"fd/0", "/dev/stdin"}, {"fd/1", "/dev/stdout"}, {"fd/2", "/dev/stderr"}};
    enum err e = ERR_OK;

    for (size_t i = 0; sandbox_devices[i] && !e; i++)
        e = bind_at(sandbox_devices[i], sandbox_devices[i], why);
    for (size_t i = 0; i < sizeof links / sizeof *links && !e; i++)
        if (symlink(links[i][0], inside(links[i][1])))
            e = sandbox_refuse(why, "linking", links[i][1]);
    return e;
}

static enum err expose_all(const struct sandbox *box, struct fault *why)
{
    enum err e = ERR_OK;

    for (const char *const *path = sandbox_system(); *path && !e; path++)
        e = expose(*path, why);
    if (!e)
        e = expose_extras(box, false, why);
    if (!e && box->packages)
        e = bind_at(box->packages, SANDBOX_PACKAGES, why);
    return e ? e : expose_devices(why);
}

/* ---- writable mounts ---- */

static enum err make_writable(const struct sandbox *box, struct fault *why)
{
    char options[64];

    snprintf(options, sizeof options, "mode=1777,size=%llu", (unsigned long long)box->memory_max);
    /* Without MS_REC, this shows the private folder's own "tmp", even if the root covers it. */
    if (mount(box->folder->path, inside(SANDBOX_HOME), NULL, MS_BIND, NULL))
        return sandbox_refuse(why, "mounting", SANDBOX_HOME);
    if (mount(inside(SANDBOX_HOME "/" FOLDER_TMP), "tmp", NULL, MS_BIND, NULL))
        return sandbox_refuse(why, "mounting", "/tmp");
    if (mount("shm", "dev/shm", "tmpfs", MS_NOSUID | MS_NODEV, options))
        return sandbox_refuse(why, "mounting", "/dev/shm");
    return ERR_OK;
}

/* Call it after expose_extras, which makes the mount points. A missing folder is an error: the program could create it
 * in its own /tmp, and lose what it writes there. */
static enum err open_writable(const struct sandbox *box, struct fault *why)
{
    char real[PATH_MAX];

    for (char *const *path = box->writable; path && *path; path++) {
        if (!realpath(*path, real))
            return sandbox_refuse(why, "opening the writable folder", *path);
        if (bind_over(real, real, why))
            return why->err;
    }
    return ERR_OK;
}

static enum err make_read_only(struct fault *why)
{
    static const char *const mount_points[] = {SANDBOX_HOME, "/tmp", "/dev/shm", "/proc"};

    for (size_t i = 0; i < sizeof mount_points / sizeof *mount_points; i++)
        (void)make_mount_point(inside(mount_points[i]), true);
    return mounts_protect_tree(".") ? sandbox_refuse(why, "write-protecting", "its root") : ERR_OK;
}

/* ---- the two steps ---- */

enum err root_build(const struct sandbox *box, struct fault *why)
{
    char root[FOLDER_PATH_BYTES + sizeof "/" FOLDER_TMP];

    snprintf(root, sizeof root, "%s/" FOLDER_TMP, box->folder->path);
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("room", root, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755") || chdir(root))
        return sandbox_refuse(why, "making", root);
    return expose_all(box, why) ? why->err : make_read_only(why);
}

enum err root_enter(const struct sandbox *box, struct fault *why)
{
    if (make_writable(box, why) || expose_extras(box, true, why) || open_writable(box, why) ||
        expose_data(box->data, why))
        return why->err;
    /* /proc is read-only because root can write to /proc/sys without capabilities. If parts of the host's /proc are
     * masked, as in a container, the kernel refuses the mount and the sandbox has no /proc. The worker has warned of
     * that at its start (proc_probe.h). */
    (void)mounts_add_proc("proc", MS_RDONLY);
    if (syscall(SYS_pivot_root, ".", ".") || umount2(".", MNT_DETACH) || chdir(SANDBOX_HOME "/" SANDBOX_WORK))
        return sandbox_refuse(why, "entering", "its root");
    return ERR_OK;
}

/* ---- the description; it must cover all that expose_all reads ---- */

/* The ctime tells a new file or link from a deleted one with the same inode number. A folder's ctime changes with its
 * entries, and is not needed: its number cannot be reused while it is mounted. */
static void describe_file(const char *path, int (*examine)(const char *path, struct stat *out), struct buf *out)
{
    struct stat s;

    if (examine(path, &s))
        return;
    if (S_ISDIR(s.st_mode))
        s.st_ctim = (struct timespec){0};
    buf_append(out, path, strlen(path) + 1);
    buf_append(out, &s.st_dev, sizeof s.st_dev);
    buf_append(out, &s.st_ino, sizeof s.st_ino);
    buf_append(out, &s.st_ctim, sizeof s.st_ctim);
}

static void describe_with_links(const char *path, struct buf *out)
{
    struct link_walk walk;

    describe_file(path, stat, out);
    for (link_walk_start(&walk, path); link_walk_next(&walk);)
        buf_printf(out, "%s%c%s%c", walk.link, '\0', walk.target, '\0');
}

void root_describe(const struct sandbox *box, struct buf *out)
{
    for (const char *const *path = sandbox_system(); *path; path++)
        describe_file(*path, stat_system, out);
    for (const char *const *path = sandbox_devices; *path; path++)
        describe_file(*path, stat, out);
    describe_with_links(box->interpreter, out);
    for (char *const *path = box->installation; path && *path; path++)
        describe_with_links(*path, out);
    for (char *const *folder = box->folders; folder && *folder; folder++)
        describe_with_links(*folder, out);
    for (char *const *folder = box->writable; folder && *folder; folder++)
        describe_with_links(*folder, out);
    if (box->packages) {
        buf_text(out, "packages");
        describe_file(box->packages, stat, out);
    }
}

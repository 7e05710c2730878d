/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox.c - the sandbox's root is a small tmpfs into which parts of the host are bind-mounted. The whole tree is made
 * read-only before the writable folders are mounted.
 *
 * While the root is built it is the working directory: "/usr" is the host's folder, and "usr" the sandbox's. */
#include "kinds/command/run/sandbox/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/capability.h>
#include <linux/securebits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/str.h"
#include "common/sys/compat.h"
#include "common/sys/mounts.h"
#include "common/sys/paths.h"
#include "common/sys/pids.h"
#include "kinds/command/run/sandbox/host_paths.h"
#include "kinds/command/run/sandbox/process.h"

#define PATH_BYTES 4096
#define SYSTEM_VALID_MS 1000 /* matching the patterns reads /etc several times, too often for jobs of milliseconds */

/* From /etc and /var, only what libraries and interpreters need, often through a symlink from /usr: private keys are
 * stored next to the certificates, and passwords in Java's "management" and Maven's settings.xml. */
static const char *const system_patterns[] = {
    "/usr",
    "/bin",
    "/sbin",
    "/lib",
    "/lib32",
    "/lib64",
    "/libx32",
    "/etc/alternatives",
    "/etc/ca-certificates",
    "/etc/crypto-policies",
    "/etc/flexiblasrc*",
    "/etc/fonts",
    "/etc/fpc*.cfg",
    "/etc/ghostscript",
    "/etc/gnucobol",
    "/etc/groff",
    "/etc/group",
    "/etc/hosts",
    "/etc/ImageMagick-*",
    "/etc/java-*/[!m]*",
    "/etc/java/*/*/conf/[!m]*",
    "/etc/java/*/*/lib/[!m]*",
    "/etc/ld.so.cache",
    "/etc/ld.so.conf",
    "/etc/ld.so.conf.d",
    "/etc/locale.alias",
    "/etc/localtime",
    "/etc/magic",
    "/etc/matplotlibrc",
    "/etc/maven/logging",
    "/etc/maven/m2.conf",
    "/etc/mime.types",
    "/etc/mono/config",
    "/etc/nsswitch.conf",
    "/etc/octave*",
    "/etc/os-release",
    "/etc/papersize",
    "/etc/passwd",
    "/etc/perl",
    "/etc/php/*/cli",
    "/etc/php/*/mods-available",
    "/etc/pki/ca-trust",
    "/etc/pki/java/cacerts",
    "/etc/pki/tls/cert.pem",
    "/etc/pki/tls/certs",
    "/etc/pki/tls/openssl.cnf",
    "/etc/pki/tls/openssl.d",
    "/etc/protocols",
    "/etc/python3*",
    "/etc/R",
    "/etc/resolv.conf",
    "/etc/services",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
    "/etc/ssl/certs",
    "/etc/ssl/openssl.cnf",
    "/etc/texlive",
    "/etc/texmf",
    "/etc/timezone",
    "/etc/X11/rgb.txt",
    "/etc/xml",
    "/var/cache/fontconfig",
    "/var/lib/ghostscript",
    "/var/lib/texmf",
    "/sys/devices/system/cpu",
};

static glob_t system_paths;

void sandbox_find_system(void)
{
    static int64_t valid_until_ms;

    if (system_paths.gl_pathv && mono_ms() < valid_until_ms)
        return;
    valid_until_ms = mono_ms() + SYSTEM_VALID_MS;
    globfree(&system_paths);
    for (size_t i = 0; i < sizeof system_patterns / sizeof *system_patterns; i++)
        if (glob(system_patterns[i], GLOB_NOMAGIC | (i ? GLOB_APPEND : 0), NULL, &system_paths) == GLOB_NOSPACE)
            abort();
}

const char *const *sandbox_system(void)
{
    sandbox_find_system();
    return (const char *const *)system_paths.gl_pathv;
}

const char *const sandbox_devices[] = {"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", NULL};

/* ---- read-only mounts ---- */

static enum err refuse(struct fault *why, const char *what, const char *path)
{
    return fault_set(why, ERR_IO, "setting up the sandbox: %s %.300s: %s", what, path, strerror(errno));
}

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
    return mount(from, inside(to), NULL, MS_BIND | MS_REC, NULL) ? refuse(why, "mounting", to) : ERR_OK;
}

static enum err bind_at(const char *from, const char *to, struct fault *why)
{
    struct stat s;

    if (stat(from, &s))
        return refuse(why, "checking", from);
    (void)make_mount_point(inside(to), S_ISDIR(s.st_mode));
    return bind_over(from, to, why);
}

/* Makes a host path visible in the new root. A symlink stays a symlink, except in /etc, where its target may be
 * invisible. Skips paths that are missing or visible. */
static enum err expose(const char *from, struct fault *why)
{
    char        target[PATH_BYTES];
    struct stat s;
    ssize_t     len;

    if (starts_with(from, "/etc/") ? stat(from, &s) : lstat(from, &s))
        return ERR_OK;
    len = S_ISLNK(s.st_mode) ? readlink(from, target, sizeof target - 1) : -1;
    if (len >= 0) {
        target[len] = '\0';
        return make_link(target, inside(from)) || errno == EEXIST ? ERR_OK : refuse(why, "linking", from);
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
    return is_in_tmp && mounts_protect_tree(inside(real)) ? refuse(why, "write-protecting", real) : ERR_OK;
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
static enum err expose_extras(const struct sandbox *box, const struct prefixes *prefixes, bool is_in_tmp,
                              struct fault *why)
{
    enum err e = expose_target(prefixes->called, is_in_tmp, why);

    if (!e && strcmp(prefixes->base, prefixes->called) != 0) {
        e = expose_target(prefixes->base, is_in_tmp, why);
        expose_links(prefixes->base, is_in_tmp);
    }
    for (char *const *folder = box->folders; folder && *folder && !e; folder++) {
        e = expose_target(*folder, is_in_tmp, why);
        expose_links(*folder, is_in_tmp);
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
            return refuse(why, "mounting", data->places[i].path);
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
            e = refuse(why, "linking", links[i][1]);
    return e;
}

static enum err expose_all(const struct sandbox *box, const struct prefixes *prefixes, struct fault *why)
{
    enum err e = ERR_OK;

    for (const char *const *path = sandbox_system(); *path && !e; path++)
        e = expose(*path, why);
    if (!e)
        e = expose_extras(box, prefixes, false, why);
    if (!e && box->packages)
        e = bind_at(box->packages, SANDBOX_PACKAGES, why);
    return e ? e : expose_devices(why);
}

/* ---- writable mounts ---- */

static enum err make_writable(const struct sandbox *box, struct fault *why)
{
    char options[64];

    snprintf(options, sizeof options, "mode=1777,size=%llu", (unsigned long long)box->memory_max);
    /* Without MS_REC, this shows the private folder's own "tmp", and not the root that covers it. */
    if (mount("..", inside(SANDBOX_HOME), NULL, MS_BIND, NULL))
        return refuse(why, "mounting", SANDBOX_HOME);
    if (mount(inside(SANDBOX_HOME "/" FOLDER_TMP), "tmp", NULL, MS_BIND, NULL))
        return refuse(why, "mounting", "/tmp");
    if (mount("shm", "dev/shm", "tmpfs", MS_NOSUID | MS_NODEV, options))
        return refuse(why, "mounting", "/dev/shm");
    return ERR_OK;
}

static enum err make_read_only(struct fault *why)
{
    static const char *const mount_points[] = {SANDBOX_HOME, "/tmp", "/dev/shm", "/proc"};

    for (size_t i = 0; i < sizeof mount_points / sizeof *mount_points; i++)
        (void)make_mount_point(inside(mount_points[i]), true);
    return mounts_protect_tree(".") ? refuse(why, "write-protecting", "its root") : ERR_OK;
}

/* ---- setup and processes ---- */

static bool write_text(const char *path, const char *text)
{
    int  fd = open(path, O_WRONLY | O_CLOEXEC);
    bool is_written = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);

    if (fd >= 0)
        close(fd);
    return is_written;
}

/* Maps our uid and gid to the same numbers in the new user namespace. */
static enum err map_user(uid_t uid, gid_t gid, struct fault *why)
{
    char users[64], groups[64];

    snprintf(users, sizeof users, "%d %d 1", (int)uid, (int)uid);
    snprintf(groups, sizeof groups, "%d %d 1", (int)gid, (int)gid);
    prctl(PR_SET_DUMPABLE, 1); /* otherwise root owns these files */
    if (write_text("/proc/self/setgroups", "deny") && write_text("/proc/self/uid_map", users) &&
        write_text("/proc/self/gid_map", groups))
        return ERR_OK;
    return refuse(why, "mapping", "the user");
}

/* Mounts the new root over the private folder's "tmp", and enters it. */
static enum err build_root(const struct sandbox *box, struct fault *why)
{
    struct prefixes prefixes = prefixes_of(box->interpreter);
    char            root[FOLDER_PATH_BYTES + sizeof "/" FOLDER_TMP];
    enum err        e;

    snprintf(root, sizeof root, "%s/" FOLDER_TMP, box->folder->path);
    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("room", root, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755") || chdir(root))
        return refuse(why, "making", root);
    e = expose_all(box, &prefixes, why);
    if (!e)
        e = make_read_only(why);
    if (!e)
        e = make_writable(box, why);
    if (!e)
        e = expose_extras(box, &prefixes, true, why);
    if (!e)
        e = expose_data(box->data, why);
    /* /proc is read-only because root can write to /proc/sys without capabilities. If parts of the host's /proc are
     * masked, as in a container, the kernel refuses the mount and the sandbox has no /proc. */
    if (!e)
        (void)mount("proc", "proc", "proc", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
    if (!e && (syscall(SYS_pivot_root, ".", ".") || umount2(".", MNT_DETACH) || chdir(SANDBOX_HOME "/" SANDBOX_WORK)))
        e = refuse(why, "entering", root);
    return e;
}

/* The init process: reports the program's wait status, and reaps until no process is left. */
static _Noreturn void run_init(pid_t program, int status_fd)
{
    int   status = 0;
    pid_t pid;

    compat_close_range((unsigned)status_fd + 1, ~0U);
    if (status_fd > 0)
        compat_close_range(0, (unsigned)status_fd - 1);
    while ((pid = waitpid(-1, &status, 0)) > 0 || errno == EINTR) {
        if (pid != program)
            continue;
        (void)!write(status_fd, &status, sizeof status);
        program = 0; /* an orphan may reuse the pid */
    }
    _exit(EXIT_SUCCESS);
}

/* Runs in the init process. On failure, writes the fault to `failed` and exits. */
static void set_up_init(const struct sandbox *box, uid_t uid, gid_t gid, pid_t guard, int failed)
{
    struct fault why;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setsid();
    pids_start_range(guard);
    if (!map_user(uid, gid, &why) && !build_root(box, &why))
        return;
    (void)!write(failed, &why, sizeof why);
    _exit(EXIT_FAILURE);
}

pid_t sandbox_fork_owner(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct   sets[2];
    const unsigned                  capability = CAP_SYS_ADMIN;
    uid_t                           uid = geteuid();
    gid_t                           gid = getegid();
    struct fault                    why;
    pid_t                           pid = (pid_t)syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, NULL, NULL, NULL, NULL);

    if (pid)
        return pid;
    if (map_user(uid, gid, &why) || syscall(SYS_capget, &header, sets))
        _exit(EXIT_FAILURE);
    sets[0].inheritable |= 1U << capability;
    if (syscall(SYS_capset, &header, sets) || prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, capability, 0, 0))
        _exit(EXIT_FAILURE);
    return 0;
}

/* Joins the owner's user namespace; this works only once. */
static bool join_owner(pid_t owner)
{
    int  fd = process_open(owner, "ns/user");
    bool is_joined = fd >= 0 && setns(fd, CLONE_NEWUSER) == 0;

    if (fd >= 0)
        close(fd);
    return is_joined;
}

pid_t sandbox_open(const struct sandbox *box, pid_t owner, int alive, int failed)
{
    uid_t uid = geteuid();
    gid_t gid = getegid();
    pid_t guard = getpid(), pid = join_owner(owner) ? namespaces_fork() : -1;
    char  byte;

    if (pid)
        return pid;
    set_up_init(box, uid, gid, guard, failed);
    signal(SIGCHLD, SIG_IGN); /* reaps orphans automatically */
    alive = dup2(alive, STDIN_FILENO);
    compat_close_range(STDIN_FILENO + 1, ~0U);
    while (read(alive, &byte, 1) < 0 && errno == EINTR)
        continue;
    _exit(EXIT_SUCCESS);
}

/* Init has nothing to do before the exec, so its memory need not be copied. */
static pid_t spawn(sandbox_exec_fn *exec, const void *ctx)
{
    /* NOLINTBEGIN(clang-analyzer-*fork,bugprone-unsafe-functions,cert-*): init uses nothing that the child changes */
    pid_t pid = vfork();

    if (pid == 0) {
        exec(ctx);
        _exit(EXIT_FAILURE);
    }
    /* NOLINTEND(clang-analyzer-*fork,bugprone-unsafe-functions,cert-*) */
    return pid;
}

pid_t sandbox_start(const struct sandbox *box, sandbox_exec_fn *exec, const void *ctx, int *ended, int failed)
{
    uid_t        uid = geteuid();
    gid_t        gid = getegid();
    int          status_fd[2];
    struct fault why;
    pid_t        guard = getpid(), pid;

    if (pipe2(status_fd, O_CLOEXEC))
        return -1;
    pid = namespaces_fork();
    if (pid) {
        close(status_fd[1]);
        if (pid < 0)
            close(status_fd[0]);
        *ended = pid < 0 ? -1 : status_fd[0];
        return pid;
    }
    close(status_fd[0]);
    set_up_init(box, uid, gid, guard, failed);
    pid = spawn(exec, ctx);
    if (pid < 0) {
        refuse(&why, "forking", "the program");
        (void)!write(failed, &why, sizeof why);
        _exit(EXIT_FAILURE);
    }
    run_init(pid, status_fd[1]);
}

enum err sandbox_drop_capabilities(const struct sandbox *box, struct fault *why)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct   none[2] = {0};

    /* SECBIT_NOROOT keeps exec from giving root its capabilities back. Outside namespaces we may not set that bit, and
     * no_new_privs has the same effect. */
    if ((sandbox_has_namespaces(box) && prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED)) ||
        syscall(SYS_capset, &header, none))
        return fault_set(why, ERR_IO, "giving up capabilities: %s", strerror(errno));
    return ERR_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox.c - the root of the room is a small file system in memory, to which parts of ours are bound. All of it becomes
 * read-only before the places are bound that the program may write to. */
#include "kinds/command/run/sandbox.h"

#include <errno.h>
#include <fcntl.h>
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

#include "common/buf.h"

#define PATH_BYTES 4096

/* Of /etc and /var no more than libraries and interpreters look for, often by a link from /usr: private keys lie beside
 * the certificates, and passwords in Java's "management" and Maven's settings.xml. */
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
    "/etc/fonts",
    "/etc/fpc*.cfg",
    "/etc/ghostscript",
    "/etc/gnucobol",
    "/etc/groff",
    "/etc/group",
    "/etc/hosts",
    "/etc/ImageMagick-*",
    "/etc/java-*/[!m]*",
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
    "/etc/pki/tls/cert.pem",
    "/etc/pki/tls/certs",
    "/etc/pki/tls/openssl.cnf",
    "/etc/protocols",
    "/etc/python3*",
    "/etc/R",
    "/etc/resolv.conf",
    "/etc/services",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
    "/etc/ssl/certs",
    "/etc/ssl/openssl.cnf",
    "/etc/texmf",
    "/etc/timezone",
    "/etc/X11/rgb.txt",
    "/etc/xml",
    "/var/cache/fontconfig",
    "/var/lib/ghostscript",
    "/var/lib/texmf",
    "/sys/devices/system/cpu",
};

glob_t room_system(void)
{
    glob_t found = {0};

    for (size_t i = 0; i < sizeof system_patterns / sizeof *system_patterns; i++)
        if (glob(system_patterns[i], GLOB_NOMAGIC | (i ? GLOB_APPEND : 0), NULL, &found) == GLOB_NOSPACE)
            abort();
    return found;
}

const char *const room_devices[] = {"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", NULL};

/* ---- parts of it ------------------------------------------------------------------- */

static enum err refuse(struct fault *why, const char *what, const char *path)
{
    return fault_set(why, ERR_IO, "the room of the program: %s %.300s: %s", what, path, strerror(errno));
}

/* Makes the folders above path, which is below the root that is being made. */
static void make_parents(char *path)
{
    for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0755);
        *slash = '/';
    }
}

/* A place for what is bound there: a file or a folder, as that is one. */
static void make_place(char *path, bool is_folder)
{
    make_parents(path);
    if (is_folder)
        (void)mkdir(path, 0755);
    else
        close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644));
}

static enum err bind_at(const char *root, const char *from, const char *to, struct fault *why)
{
    char        path[PATH_BYTES];
    struct stat s;

    snprintf(path, sizeof path, "%s%s", root, to);
    if (stat(from, &s))
        return refuse(why, "looking at", from);
    make_place(path, S_ISDIR(s.st_mode));
    return mount(from, path, NULL, MS_BIND | MS_REC, NULL) ? refuse(why, "showing", to) : ERR_OK;
}

/* Shows a path as it is; a link stays one. What is not there is left out, and what is there by way of another. */
static enum err show(const char *root, const char *from, struct fault *why)
{
    char        path[PATH_BYTES], target[PATH_BYTES];
    struct stat s;
    ssize_t     len;

    snprintf(path, sizeof path, "%s%s", root, from);
    if (lstat(from, &s) || lstat(path, &s) == 0)
        return ERR_OK;
    len = readlink(from, target, sizeof target - 1);
    if (len < 0)
        return bind_at(root, from, from, why);
    target[len] = '\0';
    if (strncmp(from, "/etc/", 5) == 0) /* it may lead to what is not shown */
        return stat(from, &s) ? ERR_OK : bind_at(root, from, from, why);
    make_parents(path);
    return symlink(target, path) ? refuse(why, "linking", from) : ERR_OK;
}

/* The folder above "bin", where an interpreter has its libraries; else the one that it lies in. */
static void prefix_of(const char *interpreter, char out[PATH_BYTES])
{
    char  library[PATH_BYTES + 8];
    char *slash;

    snprintf(out, PATH_BYTES, "%s", interpreter);
    slash = strrchr(out, '/');
    *slash = '\0';
    slash = strrchr(out, '/');
    if (!slash || slash == out || strcmp(slash, "/bin") != 0)
        return;
    *slash = '\0';
    snprintf(library, sizeof library, "%s/lib", out);
    if (access(library, F_OK))
        *slash = '/';
}

struct room_prefixes room_prefixes(const struct room *r)
{
    struct room_prefixes prefixes = {0};
    char                *found = realpath(r->interpreter, NULL);

    prefix_of(r->interpreter, prefixes.called);
    if (found)
        prefix_of(found, prefixes.real);
    free(found);
    return prefixes;
}

/* What this room shows beside what all of them do. The room's own /tmp hides what lies there: that comes behind it. */
static enum err show_more(const struct room *r, const char *root, bool is_in_tmp, struct fault *why)
{
    struct mount_attr    shut = {.attr_set = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID};
    struct room_prefixes prefixes = room_prefixes(r);
    char                 path[PATH_BYTES];
    enum err             e = ERR_OK;

    for (size_t i = 0; !e; i++) {
        const char *from = i == 0 ? prefixes.called : i == 1 ? prefixes.real : r->folders ? r->folders[i - 2] : NULL;

        if (!from)
            break;
        if (!*from || (strncmp(from, "/tmp/", 5) == 0) != is_in_tmp)
            continue;
        e = show(root, from, why);
        snprintf(path, sizeof path, "%s%s", root, from);
        if (!e && is_in_tmp && mount_setattr(AT_FDCWD, path, AT_RECURSIVE, &shut, sizeof shut))
            e = refuse(why, "shutting", from);
    }
    return e;
}

static enum err show_devices(const char *root, struct fault *why)
{
    static const char *const links[][2] = {
        {"/proc/self/fd", "/dev/fd"}, {"fd/0", "/dev/stdin"}, {"fd/1", "/dev/stdout"}, {"fd/2", "/dev/stderr"}};
    char     path[PATH_BYTES];
    enum err e = ERR_OK;

    for (size_t i = 0; room_devices[i] && !e; i++)
        e = bind_at(root, room_devices[i], room_devices[i], why);
    for (size_t i = 0; i < sizeof links / sizeof *links && !e; i++) {
        snprintf(path, sizeof path, "%s%s", root, links[i][1]);
        if (symlink(links[i][0], path))
            e = refuse(why, "linking", links[i][1]);
    }
    return e;
}

static enum err show_all(const struct room *r, const char *root, struct fault *why)
{
    glob_t   system = room_system();
    enum err e = ERR_OK;

    for (size_t i = 0; i < system.gl_pathc && !e; i++)
        e = show(root, system.gl_pathv[i], why);
    globfree(&system);
    if (!e)
        e = show_more(r, root, false, why);
    return e ? e : show_devices(root, why);
}

/* ---- places to write to ------------------------------------------------------------------ */

static enum err make_writable(const struct room *r, const char *root, int home, int scratch, struct fault *why)
{
    static const char *const places[] = {"/job", "/tmp", "/dev/shm"};
    const int                folders[] = {home, scratch, -1};
    char                     path[PATH_BYTES], from[64], options[64];

    snprintf(options, sizeof options, "mode=1777,size=%llu", (unsigned long long)r->memory_max);
    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        snprintf(path, sizeof path, "%s%s", root, places[i]);
        snprintf(from, sizeof from, "/proc/self/fd/%d", folders[i]);
        if (folders[i] < 0 ? mount("shm", path, "tmpfs", MS_NOSUID | MS_NODEV, options)
                           : mount(from, path, NULL, MS_BIND, NULL))
            return refuse(why, "opening", places[i]);
    }
    return ERR_OK;
}

static enum err close_all(const char *root, struct fault *why)
{
    static const char *const places[] = {"/job", "/tmp", "/dev/shm", "/proc"};
    struct mount_attr        shut = {.attr_set = MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID};
    char                     path[PATH_BYTES];

    for (size_t i = 0; i < sizeof places / sizeof *places; i++) {
        snprintf(path, sizeof path, "%s%s", root, places[i]);
        make_place(path, true);
    }
    return mount_setattr(AT_FDCWD, root, AT_RECURSIVE, &shut, sizeof shut) ? refuse(why, "shutting", "it") : ERR_OK;
}

/* ---- the whole --------------------------------------------------------------------------- */

static bool write_text(const char *path, const char *text)
{
    int  fd = open(path, O_WRONLY | O_CLOEXEC);
    bool is_written = fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text);

    if (fd >= 0)
        close(fd);
    return is_written;
}

/* Inside we are who we are outside. */
static enum err map_user(uid_t uid, gid_t gid, struct fault *why)
{
    char users[64], groups[64];

    snprintf(users, sizeof users, "%d %d 1", (int)uid, (int)uid);
    snprintf(groups, sizeof groups, "%d %d 1", (int)gid, (int)gid);
    prctl(PR_SET_DUMPABLE, 1); /* else these files are not ours */
    if (write_text("/proc/self/setgroups", "deny") && write_text("/proc/self/uid_map", users) &&
        write_text("/proc/self/gid_map", groups))
        return ERR_OK;
    return refuse(why, "mapping", "the user");
}

/* The new root is mounted over the folder's own "tmp", which is held open and shown elsewhere. */
static enum err furnish(const struct room *r, struct fault *why)
{
    char     root[PATH_BYTES], proc[PATH_BYTES + 8];
    int      home = open(r->folder->path, O_PATH | O_CLOEXEC);
    int      scratch = openat(home, FOLDER_TMP, O_PATH | O_CLOEXEC);
    enum err e = ERR_OK;

    snprintf(root, sizeof root, "%s/" FOLDER_TMP, r->folder->path);
    snprintf(proc, sizeof proc, "%s/proc", root);
    if (scratch < 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) ||
        mount("room", root, "tmpfs", MS_NOSUID | MS_NODEV, "mode=0755"))
        return refuse(why, "making", root);
    e = show_all(r, root, why);
    if (!e)
        e = close_all(root, why);
    if (!e)
        e = make_writable(r, root, home, scratch, why);
    if (!e)
        e = show_more(r, root, true, why);
    /* Read-only: root needs no capability to write to /proc/sys. Where parts of ours are hidden, as in a container, the
     * kernel grants none: then there is none. */
    if (!e)
        (void)mount("proc", proc, "proc", MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
    if (!e && (chdir(root) || syscall(SYS_pivot_root, ".", ".") || umount2(".", MNT_DETACH) ||
               chdir(ROOM_HOME "/" ROOM_WORK)))
        e = refuse(why, "entering", root);
    close(home);
    close(scratch);
    return e;
}

/* The first process of the room: it reports the end of the program, and reaps until no process is left. */
static _Noreturn void await_program(pid_t program, int told)
{
    int   status = 0;
    pid_t pid;

    close_range((unsigned)told + 1, ~0U, 0);
    if (told > 0)
        close_range(0, (unsigned)told - 1, 0);
    while ((pid = waitpid(-1, &status, 0)) > 0 || errno == EINTR) {
        if (pid != program)
            continue;
        (void)!write(told, &status, sizeof status);
        program = 0; /* an orphan may get its number */
    }
    _exit(EXIT_SUCCESS);
}

/* In the first process: who cannot make the room says so and ends. */
static void move_in(const struct room *r, uid_t uid, gid_t gid, int failed)
{
    struct fault why;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setsid();
    if (!map_user(uid, gid, &why) && !furnish(r, &why))
        return;
    (void)!write(failed, &why, sizeof why);
    _exit(EXIT_FAILURE);
}

pid_t room_fork_owner(void)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct   sets[2];
    const unsigned                  right = CAP_SYS_ADMIN;
    uid_t                           uid = geteuid();
    gid_t                           gid = getegid();
    struct fault                    why;
    pid_t                           pid = (pid_t)syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, NULL, NULL, NULL, NULL);

    if (pid)
        return pid;
    if (map_user(uid, gid, &why) || syscall(SYS_capget, &header, sets))
        _exit(EXIT_FAILURE);
    sets[0].inheritable |= 1U << right;
    if (syscall(SYS_capset, &header, sets) || prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, right, 0, 0))
        _exit(EXIT_FAILURE);
    return 0;
}

/* Into the user namespace of that process, once. */
static bool join_owner(pid_t owner)
{
    int  fd = (int)syscall(SYS_pidfd_open, owner, 0);
    bool is_joined = fd >= 0 && setns(fd, CLONE_NEWUSER) == 0;

    if (fd >= 0)
        close(fd);
    return is_joined;
}

pid_t room_open(const struct room *r, pid_t owner, int alive, int failed)
{
    uid_t uid = geteuid();
    gid_t gid = getegid();
    pid_t pid = join_owner(owner) ? namespaces_fork() : -1;
    char  byte;

    if (pid)
        return pid;
    move_in(r, uid, gid, failed);
    signal(SIGCHLD, SIG_IGN); /* who has lost his parent is reaped */
    alive = dup2(alive, STDIN_FILENO);
    close_range(STDIN_FILENO + 1, ~0U, 0);
    while (read(alive, &byte, 1) < 0 && errno == EINTR)
        continue;
    _exit(EXIT_SUCCESS);
}

pid_t room_fork(const struct room *r, int *ended, int failed)
{
    uid_t        uid = geteuid();
    gid_t        gid = getegid();
    int          told[2];
    struct fault why;
    pid_t        pid;

    if (pipe2(told, O_CLOEXEC))
        return -1;
    pid = namespaces_fork();
    if (pid) {
        close(told[1]);
        if (pid < 0)
            close(told[0]);
        *ended = pid < 0 ? -1 : told[0];
        return pid;
    }
    close(told[0]);
    move_in(r, uid, gid, failed);
    pid = fork();
    if (pid < 0) {
        refuse(&why, "a process for", "the program");
        (void)!write(failed, &why, sizeof why);
        _exit(EXIT_FAILURE);
    }
    if (pid > 0)
        await_program(pid, told[1]);
    close(told[1]);
    return 0;
}

enum err room_settle(const struct room *r, struct fault *why)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct   none[2] = {0};

    /* Also for root, whom the exec would else give all of it again. Outside of namespaces we may not
     * set this bit, and no_new_privs has the same effect. */
    if ((room_has_namespaces(r) && prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED)) ||
        syscall(SYS_capset, &header, none))
        return fault_set(why, ERR_IO, "giving up capabilities: %s", strerror(errno));
    return ERR_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* syscall_proxy.c - checks and performs forwarded system calls. The program can change its memory and files at any
 * moment, so a path is read once, and both the check and the call use the opened file. A call with a path is handed
 * back to the kernel only if Landlock will check it. */
#include "kinds/command/run/sandbox/syscall_proxy.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/compat_seccomp.h"
#include "common/sys/paths.h"
#include "common/sys/reap.h"
#include "kinds/command/run/files/shared.h"
#include "kinds/command/run/sandbox/descriptors.h"
#include "kinds/command/run/sandbox/process.h"

#define SHM "/dev/shm/"
#define SHM_FOLDER ".shm"
#define SELF "/proc/self/"
#define PROC_BYTES 64
#define GENERATIONS_MAX 4096
#define TO_KERNEL INT_MIN /* instead of a result or -errno: let the kernel run the call unchanged */

/* A forwarded system call whose thread is blocked until we respond. */
struct call {
    const struct syscall_proxy *proxy;
    uint64_t                    id;
    pid_t                       thread;
};

/* ---- reading arguments ---- */

/* While the call is pending, its thread id cannot have been reused. */
static bool is_waiting(const struct call *c) { return ioctl(c->proxy->fd, SECCOMP_IOCTL_NOTIF_ID_VALID, &c->id) == 0; }

/* Returns the number of bytes read. */
static size_t read_memory(const struct call *c, uint64_t address, void *out, size_t len)
{
    char    path[PROC_BYTES];
    int     fd;
    ssize_t got;

    snprintf(path, sizeof path, "/proc/%d/mem", (int)c->thread);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    got = fd >= 0 && is_waiting(c) ? pread(fd, out, len, (off_t)address) : 0;
    if (fd >= 0)
        close(fd);
    return got > 0 ? (size_t)got : 0;
}

static bool read_path(const struct call *c, uint64_t address, char path[PATH_MAX])
{
    size_t len = read_memory(c, address, path, PATH_MAX);

    return memchr(path, '\0', len) != NULL;
}

static int result_of(int returned) { return returned < 0 ? -errno : returned; }

/* ---- modes, times and sizes ---- */

/* A file as the *at() system calls name it. */
struct target {
    int      folder;
    uint64_t path; /* an address in the caller; 0: the target is the descriptor `folder` */
    int      flags;
};

/* Opens the target as the caller would see it. Returns an owned O_PATH descriptor, or -errno. */
static int open_target(const struct call *c, struct target t)
{
    char given[PATH_MAX] = "", path[PATH_MAX + PROC_BYTES];
    int  thread = (int)c->thread;

    if (t.path && !read_path(c, t.path, given))
        return -EPERM;
    if (t.path && !*given && !(t.flags & AT_EMPTY_PATH))
        return -ENOENT;
    if (starts_with(given, SELF)) /* libc implements lchmod this way */
        snprintf(path, sizeof path, "/proc/%d/%s", thread, given + strlen(SELF));
    else if (*given == '/')
        snprintf(path, sizeof path, "%s", given);
    else if (t.folder == AT_FDCWD)
        snprintf(path, sizeof path, "/proc/%d/cwd/%s", thread, given);
    else
        snprintf(path, sizeof path, "/proc/%d/fd/%d%s%s", thread, t.folder, *given ? "/" : "", given);
    return result_of(open(path, O_PATH | O_CLOEXEC | (*given && (t.flags & AT_SYMLINK_NOFOLLOW) ? O_NOFOLLOW : 0)));
}

/* Checking the path is enough: Landlock lets no outside file be linked or moved into these folders. */
static bool may_change(const struct syscall_proxy *p, const char *link)
{
    char path[PATH_MAX] = "", real[PATH_MAX];

    if (readlink(link, path, sizeof path - 1) < 1)
        return false;
    for (char *const *folder = p->writable; folder && *folder; folder++)
        if (realpath(*folder, real) && paths_is_within(real, path) && strcmp(real, path) != 0)
            return true;
    return paths_is_within(p->home, path) && strcmp(p->home, path) != 0;
}

/* Data is in the private folder too, as hard links into the host's cache. Its mode does not stop us if we are root. */
static bool is_data(int fd)
{
    struct stat s;

    return fstat(fd, &s) || file_is_shared(&s);
}

struct change {
    enum { MODE, TIMES, SIZE } what;
    uint64_t value;   /* for TIMES the address of the times; 0: now */
    int      outside; /* what to return for data, or a file outside the private folder */
};

static int apply(const struct call *c, const char *link, struct change change)
{
    struct timespec times[2];

    if (change.what == MODE)
        return result_of(chmod(link, (mode_t)change.value & (ACCESSPERMS | S_ISVTX)));
    if (change.what == SIZE)
        return result_of(truncate(link, (off_t)change.value));
    if (change.value && read_memory(c, change.value, times, sizeof times) != sizeof times)
        return -EFAULT;
    return result_of(utimensat(AT_FDCWD, link, change.value ? times : NULL, 0));
}

static int change_file(const struct call *c, struct target target, struct change change)
{
    char link[PROC_BYTES];
    int  fd = open_target(c, target), result;

    if (fd < 0)
        return fd;
    snprintf(link, sizeof link, SELF "fd/%d", fd);
    result = may_change(c->proxy, link) && !is_data(fd) ? apply(c, link, change) : change.outside;
    close(fd);
    return result;
}

/* ---- /dev/shm ---- */

/* NAME if the path at `address` is /dev/shm/NAME, else NULL. */
static const char *shm_name(const struct call *c, uint64_t address, char path[PATH_MAX])
{
    if (!read_path(c, address, path) || !starts_with(path, SHM) || strchr(path + strlen(SHM), '/'))
        return NULL;
    return path + strlen(SHM);
}

/* Moves fd (taken) into the calling process. Returns its number there, or -errno. */
static int install_fd(const struct call *c, int fd, int flags)
{
    struct seccomp_notif_addfd add = {.id = c->id, .srcfd = (uint32_t)fd, .newfd_flags = (uint32_t)(flags & O_CLOEXEC)};
    int                        result;

    if (fd < 0)
        return -errno;
    result = result_of(ioctl(c->proxy->fd, SECCOMP_IOCTL_NOTIF_ADDFD, &add));
    close(fd);
    return result;
}

/* The program can link data into the folder. Returns -1 with errno. */
static int open_own(int folder, const char *name, int flags)
{
    const int passed = O_CREAT | O_EXCL | O_TMPFILE, own = O_RDWR | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC;
    int       fd = openat(folder, name, (flags & passed) | own, S_IRUSR | S_IWUSR);

    if (fd < 0 || !(is_data(fd) || ((flags & O_TRUNC) && ftruncate(fd, 0))))
        return fd;
    close(fd);
    errno = EACCES;
    return -1;
}

static int open_shm(const struct call *c, uint64_t address, int flags)
{
    char        path[PATH_MAX];
    const char *name;

    if ((flags & O_TMPFILE) == O_TMPFILE) /* the file has no name, so any folder will do */
        name = read_path(c, address, path) && strcmp(path, P_tmpdir) == 0 ? "." : NULL;
    else
        name = shm_name(c, address, path);
    return name ? install_fd(c, open_own(c->proxy->shm, name, flags), flags) : TO_KERNEL;
}

static int link_shm(const struct call *c, uint64_t from_address, uint64_t to_address)
{
    char        paths[2][PATH_MAX];
    const char *from = shm_name(c, from_address, paths[0]), *to = from ? shm_name(c, to_address, paths[1]) : NULL;

    return to ? result_of(linkat(c->proxy->shm, from, c->proxy->shm, to, 0)) : TO_KERNEL;
}

static int unlink_shm(const struct call *c, uint64_t address)
{
    char        path[PATH_MAX];
    const char *name = shm_name(c, address, path);

    return name ? result_of(unlinkat(c->proxy->shm, name, 0)) : TO_KERNEL;
}

/* ---- signals ---- */

static bool is_caller(const struct call *c, pid_t pid)
{
    char status[256], line[32];

    snprintf(line, sizeof line, "\nTgid:\t%d\n", (int)pid);
    return process_file(c->thread, "status", status, sizeof status) && strstr(status, line);
}

static bool belongs_to_job(const struct syscall_proxy *p, pid_t pid)
{
    struct process process;

    for (int i = 0; i < GENERATIONS_MAX && process_read(pid, &process) && process.parent > 1; i++) {
        if (process.parent == p->ancestors[0] || process.parent == p->ancestors[1])
            return true;
        pid = process.parent;
    }
    return false;
}

/* process: a pidfd of the target, or of the leader of the target process group. */
static int signal_by_pidfd(int process, pid_t pid, int number)
{
    int result = result_of((int)syscall(__NR_pidfd_send_signal, process, pid > 0 ? number : 0, NULL, 0));

    return result || pid > 0 ? result : result_of(kill(pid, number));
}

/* The job has its own sessions, so a process group that one of its processes leads contains no outsiders. The caller's
 * pid and group cannot be reused while it is blocked. Any other pid could, so it is pinned with a pidfd. */
static int send_signal(const struct call *c, pid_t pid, int number)
{
    int process, result;

    if (pid == -1 || pid == INT_MIN)
        return -EPERM;
    if (pid == 0 || is_caller(c, pid) || (pid < 0 && getpgid(c->thread) == -pid))
        return TO_KERNEL;
    process = (int)syscall(__NR_pidfd_open, abs(pid), 0);
    if (process >= 0 && belongs_to_job(c->proxy, abs(pid)))
        result = signal_by_pidfd(process, pid, number);
    else
        result = kill(pid, 0) && errno == ESRCH ? -ESRCH : -EPERM;
    if (process >= 0)
        close(process);
    return result;
}

/* ---- serving calls ---- */

/* Returns the call's result, -errno or TO_KERNEL. Some changes to outside files are ignored but report success, so that
 * tools that copy or unpack files do not abort. */
static int perform(const struct call *c, int number, const __u64 *arg)
{
    switch (number) {
    case SCMP_SYS(chmod):
        return change_file(c, (struct target){AT_FDCWD, arg[0], 0}, (struct change){MODE, arg[1], 0});
    case SCMP_SYS(fchmod):
        return change_file(c, (struct target){(int)arg[0], 0, 0}, (struct change){MODE, arg[1], 0});
    case SCMP_SYS(fchmodat):
        return change_file(c, (struct target){(int)arg[0], arg[1], 0}, (struct change){MODE, arg[2], 0});
    case SCMP_SYS(utimensat):
        return change_file(c, (struct target){(int)arg[0], arg[1], (int)arg[3]},
                           (struct change){TIMES, arg[2], arg[1] && !arg[2] ? -EPERM : 0});
    case SCMP_SYS(truncate):
        return change_file(c, (struct target){AT_FDCWD, arg[0], 0}, (struct change){SIZE, arg[1], -EPERM});
    case SCMP_SYS(openat):
        return open_shm(c, arg[1], (int)arg[2]);
    case SCMP_SYS(link):
        return link_shm(c, arg[0], arg[1]);
    case SCMP_SYS(linkat):
        return link_shm(c, arg[1], arg[3]);
    case SCMP_SYS(unlink):
        return unlink_shm(c, arg[0]);
    case SCMP_SYS(unlinkat):
        return unlink_shm(c, arg[1]);
    case SCMP_SYS(kill):
        return send_signal(c, (pid_t)arg[0], (int)arg[1]);
    case SCMP_SYS(tgkill):
        return is_caller(c, (pid_t)arg[0]) ? TO_KERNEL : -EPERM;
    default:
        return -ENOSYS;
    }
}

static void serve_call(const struct syscall_proxy *p)
{
    struct seccomp_notif      request = {0};
    struct seccomp_notif_resp response = {0};
    int                       result;

    if (ioctl(p->fd, SECCOMP_IOCTL_NOTIF_RECV, &request))
        return; /* a signal interrupted the caller */
    result = perform(&(struct call){p, request.id, (pid_t)request.pid}, request.data.nr, request.data.args);
    response.id = request.id;
    if (result == TO_KERNEL)
        response.flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE;
    else if (result < 0)
        response.error = result;
    else
        response.val = result;
    (void)ioctl(p->fd, SECCOMP_IOCTL_NOTIF_SEND, &response); /* fails if the caller was killed */
}

void syscall_proxy_serve(struct syscall_proxy *p, short events)
{
    int listener;

    if (p->is_listening && (events & POLLIN)) {
        serve_call(p);
        return;
    }
    listener = p->is_listening ? -1 : descriptors_receive(p->fd);
    close(p->fd);
    p->fd = listener;
    p->is_listening = true;
}

/* Tests in a child, because a filter cannot be removed. Fails if a container runtime already has a listener. */
static bool can_listen(unsigned flags)
{
    struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
    struct sock_fprog  program = {1, &allow};
    pid_t              pid = fork();
    int                status = -1;

    if (pid == 0 && prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
        _exit(EXIT_FAILURE);
    if (pid == 0)
        _exit(syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program) < 0 ? EXIT_FAILURE : EXIT_SUCCESS);
    reap_child(pid, &status);
    return status == 0;
}

static bool can_read_descendants(void)
{
    FILE *yama = fopen("/proc/sys/kernel/yama/ptrace_scope", "re");
    int   scope = yama ? fgetc(yama) : '0';

    if (yama)
        fclose(yama);
    return scope < '2';
}

unsigned syscall_proxy_flags(void)
{
    /* The first choice (Linux 5.19) keeps a signal from restarting a call that we have already performed. */
    static const unsigned choices[] = {SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV,
                                       SECCOMP_FILTER_FLAG_NEW_LISTENER};
    static unsigned       found; /* a failure may be transient, so only success is cached */

    for (size_t i = 0; i < sizeof choices / sizeof *choices && !found; i++)
        found = can_read_descendants() && can_listen(choices[i]) ? choices[i] : 0;
    return found;
}

enum err syscall_proxy_open(struct syscall_proxy *p, const struct folder *folder, struct fault *why)
{
    int pair[2];

    p->home = realpath(folder->path, NULL);
    if (p->home && mkdirat(folder->fd, SHM_FOLDER, S_IRWXU) == 0)
        p->shm = openat(folder->fd, SHM_FOLDER, O_PATH | O_CLOEXEC);
    if (p->shm < 0 || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return fault_set(why, disk_err(), "preparing the program's /dev/shm: %s", strerror(errno));
    p->fd = pair[0];
    p->program_end = pair[1];
    return ERR_OK;
}

void syscall_proxy_close(struct syscall_proxy *p)
{
    const int fds[] = {p->fd, p->program_end, p->shm};

    for (size_t i = 0; i < sizeof fds / sizeof *fds; i++)
        if (fds[i] >= 0)
            close(fds[i]);
    free(p->home);
    *p = SYSCALL_PROXY_NONE;
}

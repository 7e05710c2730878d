/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox.c - the list of what every program sees of the host, and the processes of a namespace sandbox. */
#include "kinds/command/run/sandbox/sandbox.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/capability.h>
#include <linux/securebits.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/sys/compat.h"
#include "common/sys/pids.h"
#include "kinds/command/run/sandbox/descriptors.h"
#include "kinds/command/run/sandbox/process.h"
#include "kinds/command/run/sandbox/root.h"
#include "kinds/command/run/sandbox/root_cache.h"
#include "kinds/command/run/sandbox/userns.h"

#define SYSTEM_VALID_MS 1000 /* matching the patterns reads /etc several times, too often for jobs of milliseconds */

static const char *const system_patterns[] = {
#include "common/sys/system_paths.def"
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

enum err sandbox_refuse(struct fault *why, const char *what, const char *path)
{
    return fault_set(why, ERR_IO, "setting up the sandbox: %s %.300s: %s", what, path, strerror(errno));
}

/* ---- processes ---- */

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

static enum err enter_new_root(const struct sandbox *box, uid_t uid, gid_t gid, struct fault *why)
{
    if (!userns_map(uid, gid))
        return sandbox_refuse(why, "mapping", "the user");
    return root_build(box, why) ? why->err : root_enter(box, why);
}

/* The user namespace comes last: pivot_root refuses a mount that was copied from another one. */
static enum err enter_cached_root(const struct sandbox *box, struct fault *why)
{
    int self = userns_open_self();

    if (self < 0 || setns(box->root->mounts, CLONE_NEWNS) || unshare(CLONE_NEWNS) || chdir(CACHED_ROOT_PATH))
        return sandbox_refuse(why, "copying", "its root");
    close(box->root->mounts);
    if (root_enter(box, why))
        return why->err;
    return userns_unshare(self) ? ERR_OK : sandbox_refuse(why, "making", "the user namespace");
}

/* Returns as fork does. With a cached root, init gets its other namespaces in enter_cached_root. */
static pid_t fork_init(const struct cached_root *root)
{
    pid_t pid;

    if (!root)
        return namespaces_fork();
    if (setns(root->user, CLONE_NEWUSER))
        return -1;
    close(root->user);
    pid = (pid_t)syscall(SYS_clone, CLONE_NEWPID | SIGCHLD, NULL, NULL, NULL, NULL);
    if (pid)
        close(root->mounts);
    return pid;
}

/* A failure only costs a warning. */
static void send_shm(int socket)
{
    int shm = socket < 0 ? -1 : open("/dev/shm", OPEN_FOLDER);

    if (shm < 0)
        return;
    (void)descriptors_send(socket, "", 1, &shm, 1);
    close(shm);
}

/* Runs in the init process. On failure, writes the fault to `failed` and exits. */
static void set_up_init(const struct sandbox *box, uid_t uid, gid_t gid, pid_t guard, int failed)
{
    struct fault why;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    setsid();
    pids_start_range(guard);
    if ((box->root ? enter_cached_root(box, &why) : enter_new_root(box, uid, gid, &why)) == ERR_OK) {
        send_shm(box->shm_socket);
        return;
    }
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
    pid_t                           pid = (pid_t)syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, NULL, NULL, NULL, NULL);

    if (pid)
        return pid;
    if (!userns_map(uid, gid) || syscall(SYS_capget, &header, sets))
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

static void on_sigchld(int number)
{
    int saved = errno;

    (void)number;
    while (waitpid(-1, NULL, WNOHANG) > 0)
        continue;
    errno = saved;
}

/* With SIG_IGN the kernel would reap them, but drop their CPU time. */
static void reap_orphans(void)
{
    struct sigaction action = {.sa_handler = on_sigchld};

    sigaddset(&action.sa_mask, SIGCHLD);
    sigaction(SIGCHLD, &action, NULL);
    sigprocmask(SIG_UNBLOCK, &action.sa_mask, NULL);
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
    reap_orphans();
    alive = dup2(alive, STDIN_FILENO);
    compat_close_range(STDIN_FILENO + 1, ~0U);
    while (read(alive, &byte, 1) < 0 && errno == EINTR)
        continue;
    _exit(EXIT_SUCCESS);
}

/* Init has nothing to do before the exec, so its memory need not be copied. */
static pid_t spawn(sandbox_exec_fn *exec, const void *ctx)
{
    /* NOLINTBEGIN(clang-analyzer-*fork): init uses nothing that the child changes */
    pid_t pid = vfork();

    if (pid == 0) {
        exec(ctx);
        _exit(EXIT_FAILURE);
    }
    /* NOLINTEND(clang-analyzer-*fork) */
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
    pid = fork_init(box->root);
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
        sandbox_refuse(&why, "forking", "the program");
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

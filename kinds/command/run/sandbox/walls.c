/* SPDX-License-Identifier: Apache-2.0 */
/* walls.c - the filter first, then the limits: building it takes memory. */
#include "kinds/command/run/sandbox/walls.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/fs.h>
#include <linux/sockios.h>
#include <sched.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/sys/compat_seccomp.h"
#include "common/sys/io.h"
#include "kinds/command/run/sandbox/descriptors.h"

#define PROCESSES_MAX 4096 /* of this user, threads too: ends a fork bomb before it ends the host */

/* Refused whatever their arguments. */
static const int denied[] = {
    /* other processes */
    SCMP_SYS(ptrace),
    SCMP_SYS(process_vm_readv),
    SCMP_SYS(process_vm_writev),
    SCMP_SYS(process_madvise),
    SCMP_SYS(kcmp),
    SCMP_SYS(pidfd_getfd),
    SCMP_SYS(pidfd_send_signal), /* a folder of /proc will do for it; nobody sees whose */
    /* ways around the filter */
    SCMP_SYS(io_uring_setup),
    SCMP_SYS(io_uring_enter),
    SCMP_SYS(io_uring_register),
    /* the kernel, its keys, and the ground we all stand on */
    SCMP_SYS(bpf),
    SCMP_SYS(perf_event_open),
    SCMP_SYS(userfaultfd),
    SCMP_SYS(add_key),
    SCMP_SYS(request_key),
    SCMP_SYS(keyctl),
    SCMP_SYS(unshare),
    SCMP_SYS(setns),
    SCMP_SYS(mount),
    SCMP_SYS(umount2),
    SCMP_SYS(move_mount),
    SCMP_SYS(open_tree),
    SCMP_SYS(fsopen),
    SCMP_SYS(fsmount),
    SCMP_SYS(mount_setattr),
    SCMP_SYS(pivot_root),
    SCMP_SYS(chroot),
    SCMP_SYS(open_by_handle_at),
    SCMP_SYS(init_module),
    SCMP_SYS(finit_module),
    SCMP_SYS(delete_module),
    SCMP_SYS(kexec_load),
    SCMP_SYS(kexec_file_load),
    SCMP_SYS(reboot),
    SCMP_SYS(swapon),
    SCMP_SYS(swapoff),
};

/* Namespaces that clone can make as well as unshare. */
static const scmp_datum_t namespaces[] = {CLONE_NEWUSER, CLONE_NEWNET, CLONE_NEWNS,    CLONE_NEWPID,
                                          CLONE_NEWIPC,  CLONE_NEWUTS, CLONE_NEWCGROUP};

static const scmp_datum_t low_half = 0xffffffff; /* of a register that holds a pid, or another int */

/* What reaches a process by its pid, and which argument that is. */
static const struct {
    int      call;
    unsigned argument;
} reaching[] = {
    {SCMP_SYS(kill), 0},
    {SCMP_SYS(tkill), 0},
    {SCMP_SYS(tgkill), 0},
    {SCMP_SYS(tgkill), 1},
    {SCMP_SYS(rt_sigqueueinfo), 0},
    {SCMP_SYS(rt_tgsigqueueinfo), 0},
    {SCMP_SYS(rt_tgsigqueueinfo), 1},
};

static int deny_pid(scmp_filter_ctx filter, int call, unsigned argument, pid_t pid)
{
    struct scmp_arg_cmp is_it = {argument, SCMP_CMP_MASKED_EQ, low_half, (uint32_t)pid};

    return seccomp_rule_add_array(filter, SCMP_ACT_ERRNO(EPERM), call, 1, &is_it);
}

/* No signal to it, nor to the group that it leads. */
static int deny_keeper(scmp_filter_ctx filter, pid_t pid)
{
    int rc = pid > 1 ? deny_pid(filter, SCMP_SYS(kill), 0, -pid) : 0;

    for (size_t i = 0; i < sizeof reaching / sizeof *reaching && pid && !rc; i++)
        rc = deny_pid(filter, reaching[i].call, reaching[i].argument, pid);
    return rc;
}

static int deny_all_but(scmp_filter_ctx filter, pid_t pid, bool is_assisted)
{
    int rc = 0;

    for (size_t i = 0; i < sizeof reaching / sizeof *reaching && !rc; i++) {
        int  call = reaching[i].call;
        bool is_passed = is_assisted && (call == SCMP_SYS(kill) || call == SCMP_SYS(tgkill));

        if (reaching[i].argument == 0)
            rc = seccomp_rule_add(filter, is_passed ? SCMP_ACT_NOTIFY : SCMP_ACT_ERRNO(EPERM), call, 1,
                                  SCMP_A0(SCMP_CMP_NE, (scmp_datum_t)pid));
    }
    return rc;
}

/* No signal to everybody, nor to those who end the run; no limits for others. */
static int add_signal_rules(scmp_filter_ctx filter, const struct walls *w)
{
    int rc = w->only_target ? deny_all_but(filter, w->only_target, w->listener_flags != 0)
                            : deny_pid(filter, SCMP_SYS(kill), 0, -1);

    for (size_t i = 0; i < WALLS_KEEPERS && !rc; i++)
        rc = deny_keeper(filter, w->keepers[i]);
    if (!rc) /* or whoever is named as the owner of a pipe would get any signal that is chosen here */
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(fcntl), 1,
                              SCMP_A1(SCMP_CMP_MASKED_EQ, low_half, F_SETSIG));
    return rc ? rc : seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(prlimit64), 1, SCMP_A0(SCMP_CMP_NE, 0));
}

/* No socket, but connected pairs: one of datagrams could be connected anew, or send to a daemon's address. With
 * has_network only those are refused that have an address in the file system. */
static int add_network_rules(scmp_filter_ctx filter, bool has_network)
{
    static const scmp_datum_t kind = 0xf; /* the bits of a socket's type beside its flags */
    static const scmp_datum_t sending[] = {SOCK_DGRAM, SOCK_RAW};
    int rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EACCES), SCMP_SYS(socket), has_network ? 1 : 0,
                              SCMP_A0(SCMP_CMP_MASKED_EQ, low_half, AF_UNIX));

    if (!rc)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EACCES), SCMP_SYS(socketpair), 1, SCMP_A0(SCMP_CMP_NE, AF_UNIX));
    for (size_t i = 0; i < sizeof sending / sizeof *sending && !rc; i++)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EACCES), SCMP_SYS(socketpair), 1,
                              SCMP_A1(SCMP_CMP_MASKED_EQ, kind, sending[i]));
    return rc;
}

/* ---- beside Landlock, which guards the contents and names of files alone ---------------- */

/* Newer than the headers of Debian 12; the numbers are the same on all architectures. */
enum { CALL_FCHMODAT2 = 452, CALL_SETXATTRAT = 463, CALL_REMOVEXATTRAT = 466, CALL_FILE_SETATTR = 469 };
enum { FCNTL_SETDELEG = 1040 };

/* A filter cannot see whose file is meant, so these change none. They report success: copying a file or unpacking an
 * archive would fail otherwise. */
static const int ignored[] = {
    SCMP_SYS(chown), SCMP_SYS(fchown), SCMP_SYS(lchown),    SCMP_SYS(fchownat),
    SCMP_SYS(utime), SCMP_SYS(utimes), SCMP_SYS(futimesat),
};

#define IS(argument, value)                                                                                            \
    {                                                                                                                  \
        argument, SCMP_CMP_MASKED_EQ, 0xffffffff, value                                                                \
    }
#define IS_NOT(argument, value)                                                                                        \
    {                                                                                                                  \
        argument, SCMP_CMP_NE, value, 0                                                                                \
    }
#define TRUNCATES(argument, mode)                                                                                      \
    {                                                                                                                  \
        argument, SCMP_CMP_MASKED_EQ, O_ACCMODE | O_TRUNC, (mode) | O_TRUNC                                            \
    }

static const struct refusal {
    int                 call;
    uint32_t            error;
    struct scmp_arg_cmp when; /* {0}: always */
} refusals[] = {
    /* files, without opening them for writing */
    {SCMP_SYS(open), EPERM, TRUNCATES(1, O_RDONLY)},
    {SCMP_SYS(open), EPERM, TRUNCATES(1, O_ACCMODE)},
    {SCMP_SYS(openat), EPERM, TRUNCATES(2, O_RDONLY)},
    {SCMP_SYS(openat), EPERM, TRUNCATES(2, O_ACCMODE)},
    {SCMP_SYS(openat2), ENOSYS, {0}}, /* its flags lie in memory */
    {SCMP_SYS(setxattr), ENOTSUP, {0}},
    {SCMP_SYS(lsetxattr), ENOTSUP, {0}},
    {SCMP_SYS(fsetxattr), ENOTSUP, {0}},
    {SCMP_SYS(removexattr), ENOTSUP, {0}},
    {SCMP_SYS(lremovexattr), ENOTSUP, {0}},
    {SCMP_SYS(fremovexattr), ENOTSUP, {0}},
    {CALL_SETXATTRAT, ENOSYS, {0}},
    {CALL_REMOVEXATTRAT, ENOSYS, {0}},
    {CALL_FILE_SETATTR, ENOSYS, {0}},
    {SCMP_SYS(ioctl), EPERM, IS(1, FS_IOC_SETFLAGS)},
    {SCMP_SYS(ioctl), EPERM, IS(1, FS_IOC_FSSETXATTR)},
    /* leases: the executor would wait for them in the calls of syscall_proxy.h, and not watch the limits meanwhile */
    {SCMP_SYS(fcntl), EPERM, IS(1, F_SETLEASE)},
    {SCMP_SYS(fcntl), EPERM, IS(1, FCNTL_SETDELEG)},
    /* names in the folders of others */
    {SCMP_SYS(inotify_add_watch), EPERM, {0}},
    {SCMP_SYS(fanotify_init), EPERM, {0}},
    /* what an ipc namespace would keep apart */
    {SCMP_SYS(shmget), EPERM, {0}},
    {SCMP_SYS(shmat), EPERM, {0}},
    {SCMP_SYS(shmctl), EPERM, {0}},
    {SCMP_SYS(semget), EPERM, {0}},
    {SCMP_SYS(semop), EPERM, {0}},
    {SCMP_SYS(semtimedop), EPERM, {0}},
    {SCMP_SYS(semctl), EPERM, {0}},
    {SCMP_SYS(msgget), EPERM, {0}},
    {SCMP_SYS(msgsnd), EPERM, {0}},
    {SCMP_SYS(msgrcv), EPERM, {0}},
    {SCMP_SYS(msgctl), EPERM, {0}},
    {SCMP_SYS(mq_open), EPERM, {0}},
    {SCMP_SYS(mq_unlink), EPERM, {0}},
    /* other processes: their share of the machine, and SIGIO */
    {SCMP_SYS(sched_setaffinity), EPERM, IS_NOT(0, 0)},
    {SCMP_SYS(sched_setattr), EPERM, IS_NOT(0, 0)},
    {SCMP_SYS(sched_setparam), EPERM, IS_NOT(0, 0)},
    {SCMP_SYS(sched_setscheduler), EPERM, IS_NOT(0, 0)},
    {SCMP_SYS(setpriority), EPERM, IS_NOT(0, PRIO_PROCESS)},
    {SCMP_SYS(setpriority), EPERM, IS_NOT(1, 0)},
    {SCMP_SYS(ioprio_set), EPERM, {0}},
    {SCMP_SYS(fcntl), EPERM, IS(1, F_SETOWN)},
    {SCMP_SYS(fcntl), EPERM, IS(1, F_SETOWN_EX)},
    {SCMP_SYS(ioctl), EPERM, IS(1, FIOSETOWN)},
    {SCMP_SYS(ioctl), EPERM, IS(1, SIOCSPGRP)},
};

/* Ignored, too, except for "this path, now": Python's Path.touch() makes a missing file only if that fails. */
static int add_time_rules(scmp_filter_ctx filter)
{
    const struct scmp_arg_cmp by_path = IS_NOT(1, 0), with_times = IS_NOT(2, 0);
    int rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(0), SCMP_SYS(utimensat), 1, SCMP_A1(SCMP_CMP_EQ, 0));

    if (!rc)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(0), SCMP_SYS(utimensat), 2, by_path, with_times);
    return rc ? rc
              : seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(utimensat), 2, by_path,
                                 SCMP_A2(SCMP_CMP_EQ, 0));
}

/* What becomes of the calls of syscall_proxy.h on a host where the executor cannot make them. */
static int add_unassisted_rules(scmp_filter_ctx filter)
{
    static const int of_modes[] = {SCMP_SYS(chmod), SCMP_SYS(fchmod), SCMP_SYS(fchmodat), CALL_FCHMODAT2};
    int              rc = add_time_rules(filter);

    for (size_t i = 0; i < sizeof of_modes / sizeof *of_modes && !rc; i++)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(0), of_modes[i], 0);
    return rc ? rc : seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(truncate), 0);
}

/* Each of these costs two switches between processes, so of the calls for /dev/shm only the forms are passed that
 * sem_open and shm_open use. */
static int add_assisted_rules(scmp_filter_ctx filter)
{
    static const struct {
        int                 call;
        struct scmp_arg_cmp when; /* {0}: always */
    } passed[] = {
        {SCMP_SYS(chmod), {0}},
        {SCMP_SYS(fchmod), {0}},
        {SCMP_SYS(fchmodat), {0}},
        {SCMP_SYS(utimensat), {0}},
        {SCMP_SYS(truncate), {0}},
        {SCMP_SYS(openat), {2, SCMP_CMP_MASKED_EQ, O_ACCMODE | O_EXCL, O_RDWR | O_EXCL}},
        {SCMP_SYS(openat), {2, SCMP_CMP_MASKED_EQ, O_ACCMODE | O_NOFOLLOW, O_RDWR | O_NOFOLLOW}},
        {SCMP_SYS(link), {0}},
        {SCMP_SYS(linkat), IS(0, (uint32_t)AT_FDCWD)},
        {SCMP_SYS(unlink), {0}},
        {SCMP_SYS(unlinkat), IS(0, (uint32_t)AT_FDCWD)},
    };
    int rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), CALL_FCHMODAT2, 0); /* the C library has another way */

    /* The kernel grants a second listener once the executor has died, and that one could let all of these through. */
    if (!rc)
        rc = seccomp_rule_add(
            filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(seccomp), 1,
            SCMP_A1(SCMP_CMP_MASKED_EQ, SECCOMP_FILTER_FLAG_NEW_LISTENER, SECCOMP_FILTER_FLAG_NEW_LISTENER));
    for (size_t i = 0; i < sizeof passed / sizeof *passed && !rc; i++)
        rc =
            seccomp_rule_add_array(filter, SCMP_ACT_NOTIFY, passed[i].call, passed[i].when.op ? 1 : 0, &passed[i].when);
    return rc;
}

static int add_landlock_rules(scmp_filter_ctx filter, bool is_assisted)
{
    int rc = is_assisted ? add_assisted_rules(filter) : add_unassisted_rules(filter);

    for (size_t i = 0; i < sizeof ignored / sizeof *ignored && !rc; i++)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(0), ignored[i], 0);
    for (const struct refusal *r = refusals; r < refusals + sizeof refusals / sizeof *refusals && !rc; r++)
        rc = seccomp_rule_add_array(filter, SCMP_ACT_ERRNO(r->error), r->call, r->when.op ? 1 : 0, &r->when);
    return rc;
}

/* ---- the whole ------------------------------------------------------------------------- */

/* These change an inode but not its ctime. The next job could find that in the cached root or a kept copy. */
static int add_inode_rules(scmp_filter_ctx filter)
{
    static const scmp_datum_t type_and_number = 0xffff;
    /* EXT4_IOC_MOVE_EXT, FS_IOC_ENABLE_VERITY, XFS_IOC_SWAPEXT */
    static const scmp_datum_t refused[] = {_IO('f', 15), _IO('f', 133), _IO('X', 109)};
    int                       rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(0), SCMP_SYS(fcntl), 1,
                                                    SCMP_A1(SCMP_CMP_MASKED_EQ, low_half, F_SET_RW_HINT));

    for (size_t i = 0; i < sizeof refused / sizeof *refused && !rc; i++)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOTSUP), SCMP_SYS(ioctl), 1,
                              SCMP_A1(SCMP_CMP_MASKED_EQ, type_and_number, refused[i]));
    return rc;
}

static int add_rules(scmp_filter_ctx filter, const struct walls *w)
{
    int rc = 0;

    for (size_t i = 0; i < sizeof denied / sizeof *denied && !rc; i++)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), denied[i], 0);
    for (size_t i = 0; i < sizeof namespaces / sizeof *namespaces && !rc; i++)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(EPERM), SCMP_SYS(clone), 1,
                              SCMP_A0(SCMP_CMP_MASKED_EQ, namespaces[i], namespaces[i]));
    /* its flags lie in memory, where no filter looks: the C library does with clone then */
    if (!rc)
        rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0);
    if (!rc && (w->has_namespaces || w->has_landlock))
        rc = add_inode_rules(filter);
    if (!rc)
        rc = add_signal_rules(filter, w);
    if (!rc && w->has_landlock)
        rc = add_landlock_rules(filter, w->listener_flags != 0);
    return rc || (w->has_network && !w->has_landlock) ? rc : add_network_rules(filter, w->has_network);
}

/* The filter that was compiled last, by this process or before its fork. */
static struct {
    struct walls       walls;
    size_t             bytes;                  /* 0: none */
    struct sock_filter code[BPF_MAXINSNS + 1]; /* the kernel refuses one that fills this, and may be cut off */
} compiled;

/* Compares all that add_rules reads. */
static bool have_same_rules(const struct walls *a, const struct walls *b)
{
    return a->has_network == b->has_network && a->has_namespaces == b->has_namespaces &&
           a->has_landlock == b->has_landlock && a->only_target == b->only_target &&
           a->listener_flags == b->listener_flags && memcmp(a->keepers, b->keepers, sizeof a->keepers) == 0;
}

/* libseccomp 2.5 exports only to a descriptor, with one write. A file would be subject to RLIMIT_FSIZE. */
static int store_code(scmp_filter_ctx filter, const struct walls *w)
{
    int     pair[2], rc;
    ssize_t got;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair))
        return -errno;
    rc = seccomp_export_bpf(filter, pair[0]);
    got = rc ? 0 : read(pair[1], compiled.code, sizeof compiled.code);
    compiled.walls = *w;
    compiled.bytes = got > 0 ? (size_t)got : 0;
    close(pair[0]);
    close(pair[1]);
    return rc || compiled.bytes ? rc : -EIO;
}

enum err walls_compile(const struct walls *w, struct fault *why)
{
    scmp_filter_ctx filter;
    int             rc;

    if (compiled.bytes && have_same_rules(w, &compiled.walls))
        return ERR_OK;
    filter = seccomp_init(SCMP_ACT_ALLOW);
    rc = filter ? seccomp_attr_set(filter, SCMP_FLTATR_CTL_OPTIMIZE, 2) : -ENOMEM; /* a tree: fewer steps per call */
    if (!rc)
        rc = add_rules(filter, w);
    if (!rc)
        rc = store_code(filter, w);
    seccomp_release(filter);
    return rc ? fault_set(why, ERR_IO, "seccomp: %s", strerror(-rc)) : ERR_OK;
}

enum err walls_export(const struct walls *w, int fd, struct fault *why)
{
    enum err e = walls_compile(w, why);

    if (!e && io_write(fd, compiled.code, compiled.bytes) < compiled.bytes)
        e = fault_set(why, ERR_IO, "seccomp: %s", strerror(errno));
    return e;
}

static enum err load_compiled(const struct walls *w, struct fault *why)
{
    struct sock_fprog program = {(unsigned short)(compiled.bytes / sizeof *compiled.code), compiled.code};
    int               listener = (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, w->listener_flags, &program);
    enum err          e = ERR_OK;

    if (!w->listener_flags)
        return listener < 0 ? fault_set(why, ERR_IO, "seccomp: %s", strerror(errno)) : ERR_OK;
    if (listener < 0 || !descriptors_send(w->listener_socket, "", 1, &listener, 1))
        e = fault_set(why, ERR_IO, "seccomp with a listener: %s", strerror(errno));
    if (listener >= 0)
        close(listener);
    return e;
}

/* Never above what is allowed to us. */
static enum err limit(const struct walls_limit *l, struct fault *why)
{
    __rlimit_resource_t resource = (__rlimit_resource_t)l->resource;
    struct rlimit       r;

    if (getrlimit(resource, &r) == 0) {
        r.rlim_max = l->value + l->spare < r.rlim_max ? l->value + l->spare : r.rlim_max;
        r.rlim_cur = l->value < r.rlim_max ? l->value : r.rlim_max;
        if (setrlimit(resource, &r) == 0)
            return ERR_OK;
    }
    return fault_set(why, ERR_IO, "resource limit %d: %s", l->resource, strerror(errno));
}

void walls_limits(const struct walls *w, struct walls_limit out[WALLS_LIMITS])
{
    out[0] = (struct walls_limit){RLIMIT_CORE, 0, 0};
    out[1] = (struct walls_limit){RLIMIT_NPROC, PROCESSES_MAX, 0};
    out[2] = (struct walls_limit){RLIMIT_FSIZE, w->file_max, 0};
    out[3] = (struct walls_limit){RLIMIT_DATA, w->memory_max, w->memory_spare};
}

enum err walls_enter(const struct walls *w, struct fault *why)
{
    struct walls_limit limits[WALLS_LIMITS];
    enum err           e;

    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
        return fault_set(why, ERR_IO, "PR_SET_NO_NEW_PRIVS: %s", strerror(errno));
    e = walls_compile(w, why);
    if (!e)
        e = load_compiled(w, why);
    walls_limits(w, limits);
    for (int i = 0; i < WALLS_LIMITS && !e; i++)
        e = limit(&limits[i], why);
    return e;
}

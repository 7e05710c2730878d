/* SPDX-License-Identifier: Apache-2.0 */
/* guard.c - see the header. */
#include "kinds/command/run/guard/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/sys/compat.h"
#include "common/sys/io.h"
#include "common/sys/proctree.h"
#include "kinds/command/run/files/copy.h"
#include "kinds/command/run/guard/exec.h"
#include "kinds/command/run/guard/grace.h"
#include "kinds/command/run/guard/tree.h"
#include "kinds/command/run/output/progress.h"
#include "kinds/command/run/sandbox/landlock.h"
#include "kinds/command/run/sandbox/process.h"
#include "kinds/command/run/sandbox/root_cache.h"

#define CHUNK_BYTES (256 * 1024)
#define KILL_AGAIN_MS 5
#define KILL_ROUNDS 2000
#define ORDER_FDS 7 /* that every order to a warm interpreter has */

/* Ends of pipes that the guard has. */
struct ends {
    int lifeline, report, out, errors, progress; /* out: -1 without is_stdout */
    int readers[GRACE_PIPES];                    /* the other ends of the last three; open only in place */
};

/* What the guard knows of the program. */
struct program {
    pid_t           guard;
    pid_t           pid;   /* our child: the program, or the first process of its namespaces; 0: we have none */
    int             input; /* its standard input */
    int             ended; /* has its status, where it is not our child; else -1 */
    int             alive; /* the namespaces of a fork end when it is closed; else -1 */
    struct landlock landlock;

    const struct in_place *in_place;
    struct fault          *expiry; /* set if its permit has ended it */
    struct program_need   *need;   /* in the report */
};

static void close_end(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

/* ---- the program's process ----------------------------------------------------------- */

static enum err refuse(struct fault *why, const char *what)
{
    return fault_set(why, disk_err(), "%s: %s", what, strerror(errno));
}

/* Descriptors 0 to 3 are the program's, and 4 if it is kept; all else is closed by the exec. Ours are above 3, and what
 * is at 4 comes last. */
static enum err set_descriptors(const struct guard_order *o, const struct ends *ends, int input, struct fault *why)
{
    compat_close_on_exec_from(PROGRESS_FD + 1);
    if (dup2(input, STDIN_FILENO) < 0 || dup2(o->is_stdout ? ends->out : ends->errors, STDOUT_FILENO) < 0 ||
        dup2(ends->errors, STDERR_FILENO) < 0 || dup2(ends->progress, PROGRESS_FD) < 0 ||
        fcntl(PROGRESS_FD, F_SETFD, 0) ||
        (o->jobs >= 0 && (dup2(o->jobs, GUARD_JOBS_FD) < 0 || fcntl(GUARD_JOBS_FD, F_SETFD, 0))))
        return refuse(why, "descriptors");
    return ERR_OK;
}

/* Own session, and the signals as they are when nobody has touched them. In a sandbox all ends with the first
 * process, which dies with the guard. */
static enum err set_process(pid_t guard, const struct guard_order *o, struct fault *why)
{
    sigset_t none;

    setsid();
    if (!sandbox_has_namespaces(o->sandbox) && (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != guard))
        return fault_set(why, ERR_IO, "the process that watches over the program is gone");
    for (int i = 1; i < NSIG; i++)
        signal(i, SIG_DFL);
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    if (o->in_place) {
        umask(o->in_place->umask);
        return fchdir(o->in_place->folder) ? refuse(why, "its folder") : ERR_OK;
    }
    umask(o->sandbox ? S_IWGRP | S_IWOTH : S_IRWXG | S_IRWXO); /* a sent one as in a shell: modes end up in archives */
    if (!sandbox_has_namespaces(o->sandbox) && (fchdir(o->folder->fd) || (o->sandbox && chdir(SANDBOX_WORK))))
        return refuse(why, "its folder");
    return ERR_OK;
}

static bool is_sandboxed(const struct guard_order *o) { return o->sandbox && o->sandbox->mode != SANDBOX_NONE; }

/* The walls without the pids of one run. Keepers need a rule only where nothing else protects them; in namespaces their
 * pids are those of other processes. */
static struct walls common_walls(const struct guard_order *o)
{
    struct walls walls = o->walls;

    if (is_sandboxed(o))
        memset(walls.keepers, 0, sizeof walls.keepers);
    walls.has_namespaces = sandbox_has_namespaces(o->sandbox);
    walls.has_landlock = o->sandbox && o->sandbox->mode == SANDBOX_LANDLOCK;
    return walls;
}

/* The walls of the program that has this pid. */
static struct walls walls_of(const struct guard_order *o, const struct program *p, pid_t pid)
{
    struct walls walls = common_walls(o);

    if (!is_sandboxed(o)) {
        walls.keepers[WALLS_KEEPERS - 2] = o->warm ? o->warm->pid : 0;
        walls.keepers[WALLS_KEEPERS - 1] = p->guard;
    }
    walls.only_target = walls.has_landlock && !p->landlock.confines_signals ? pid : 0;
    return walls;
}

struct start {
    const struct guard_order *order;
    const struct ends        *ends;
    const struct program     *program;
    int                       failed; /* a pipe that the exec closes; what is written there says why there was none */
};

/* ctx: a struct start. */
static _Noreturn void become_program(const void *ctx)
{
    const struct start       *start = ctx;
    const struct guard_order *o = start->order;
    const struct program     *p = start->program;
    struct walls              walls = walls_of(o, p, getpid());
    struct fault              why;
    struct program_need       need = {0};
    enum err                  e = set_process(p->guard, o, &why);
    int failed = fcntl(start->failed, F_DUPFD_CLOEXEC, GUARD_JOBS_FD + 1); /* out of the way of the dup2 calls */

    if (walls.listener_flags)
        walls.listener_socket = fcntl(walls.listener_socket, F_DUPFD_CLOEXEC, GUARD_JOBS_FD + 1);
    if (!e && walls.has_landlock)
        e = landlock_enter(&p->landlock, &why);
    if (!e)
        e = set_descriptors(o, start->ends, p->input, &why);
    if (!e && o->in_place)
        ulimits_apply(o->in_place->limits);
    else if (!e)
        e = walls_enter(&walls, &why);
    if (!e && o->sandbox)
        e = sandbox_drop_capabilities(o->sandbox, &why);
    if (!e && (o->sandbox || o->in_place)) {
        exec_program(o->argv, o->envp, o->in_place != NULL, &need, &why);
    } else if (!e) {
        execve(o->argv[0], o->argv, o->envp);
        fault_set(&why, ERR_IO, "the program %.200s cannot be started: %s", o->argv[0], strerror(errno));
    }
    (void)!writev(failed, (struct iovec[]){{&why, sizeof why}, {&need, sizeof need}}, 2);
    _exit(EXIT_FAILURE);
}

/* ---- the guard's process --------------------------------------------------------------- */

/* Leaves nothing open but what is used here: the executor's socket and the result are not the guard's. */
static void close_others(const struct guard_order *o, const struct ends *ends)
{
    const struct cached_root *root = o->sandbox ? o->sandbox->root : NULL;

    const int fixed[] = {
        ends->lifeline,
        ends->report,
        ends->errors,
        ends->out,
        ends->progress,
        o->jobs,
        o->folder->fd,
        o->in_place ? o->in_place->folder : -1,
        o->in_place ? ends->readers[0] : -1,
        o->in_place ? ends->readers[1] : -1,
        o->in_place ? ends->readers[2] : -1,
        o->warm ? o->warm->socket : -1,
        o->sandbox ? o->sandbox->shm_socket : -1,
        root ? root->user : -1,
        root ? root->mounts : -1,
        o->walls.listener_flags ? o->walls.listener_socket : -1,
    };
    int      kept[sizeof fixed / sizeof *fixed + INPUT_BLOBS_MAX], count = sizeof fixed / sizeof *fixed;
    unsigned from = STDERR_FILENO + 1;

    memcpy(kept, fixed, sizeof fixed);
    /* Several files may come from one descriptor, one after the other. */
    for (size_t i = 0; i < o->file_count; i++)
        if (o->files[i].fd >= 0 && o->files[i].fd != kept[count - 1])
            kept[count++] = o->files[i].fd;
    for (;;) { /* the gaps between them, in rising order */
        int next = -1;

        for (int i = 0; i < count; i++)
            if (kept[i] >= (int)from && (next < 0 || kept[i] < next))
                next = kept[i];
        if (next < 0 || (unsigned)next > from)
            compat_close_range(from, next < 0 ? ~0U : (unsigned)next - 1);
        if (next < 0)
            return;
        from = (unsigned)next + 1;
    }
}

/* Its own room to write: the executor's is that of its result. And should somebody have stopped us, the executor's end
 * has us go on. */
static void set_guard(void)
{
    struct rlimit files;
    sigset_t      child;

    prctl(PR_SET_NAME, "millrace-guard");
    prctl(PR_SET_PDEATHSIG, SIGCONT);
    signal(SIGTERM, SIG_IGN); /* else a program could run the executor's handler, in its namespace's first process */
    setsid();
    tree_adopt();
    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    sigprocmask(SIG_BLOCK, &child, NULL);
    if (getrlimit(RLIMIT_FSIZE, &files) == 0) {
        files.rlim_cur = files.rlim_max;
        setrlimit(RLIMIT_FSIZE, &files);
    }
}

static enum err write_all(int fd, const char *bytes, size_t len, struct fault *why)
{
    return io_write(fd, bytes, len) < len ? refuse(why, "writing the input to the private folder") : ERR_OK;
}

/* Whether the executor has given the run up, or ended. */
static bool is_cut(int lifeline)
{
    struct pollfd end = {.fd = lifeline};

    return poll(&end, 1, 0) > 0;
}

static enum err refuse_cut(struct fault *why) { return fault_set(why, ERR_IO, "the run was given up"); }

/* A copy: the program may do with it what it likes. */
static enum err copy_blob(int fd, const struct guard_file *file, int lifeline, struct fault *why)
{
    char    *chunk = xmalloc(CHUNK_BYTES);
    enum err e = ERR_OK;

    for (uint64_t at = 0; at < file->size && !e; at += CHUNK_BYTES) {
        size_t len = file->size - at < CHUNK_BYTES ? (size_t)(file->size - at) : CHUNK_BYTES;

        if (io_read_at(file->fd, chunk, len, (off_t)(file->offset + at)) < len)
            e = fault_set(why, ERR_IO, "reading the input: %s", errno ? strerror(errno) : "it is too short");
        else if (is_cut(lifeline))
            e = refuse_cut(why);
        else
            e = write_all(fd, chunk, len, why);
    }
    free(chunk);
    return e;
}

/* mode: 0 leaves it private. */
static enum err write_file(int in, const struct guard_file *file, mode_t mode, int lifeline, struct fault *why)
{
    int      fd = openat(in, file->name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    enum err e = fd < 0 ? refuse(why, "making the input in the private folder") : ERR_OK;

    if (!e && mode)
        (void)fchmod(fd, mode);
    if (!e)
        e = file->fd < 0 ? write_all(fd, file->bytes, (size_t)file->size, why) : copy_blob(fd, file, lifeline, why);
    close_end(&fd);
    return e;
}

/* *input: the first file, open for reading from its start, or /dev/null. */
static enum err write_input(const struct guard_order *o, int lifeline, int *input, struct fault *why)
{
    int      in = openat(o->folder->fd, FOLDER_IN, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum err e = in < 0 ? refuse(why, "the private folder") : ERR_OK;

    for (size_t i = 0; i < o->file_count && !e; i++) /* a copy of a private input would be collected as private */
        e = write_file(in, &o->files[i], o->sandbox ? 0644 : 0, lifeline, why);
    if (!e) {
        *input =
            o->is_stdin ? openat(in, o->files->name, O_RDONLY | O_CLOEXEC) : open("/dev/null", O_RDONLY | O_CLOEXEC);
        e = *input < 0 ? refuse(why, "the program's standard input") : ERR_OK;
    }
    close_end(&in);
    return e;
}

static enum err copy_program(const struct guard_order *o, struct fault *why)
{
    int      work = openat(o->folder->fd, SANDBOX_WORK, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    enum err e =
        work < 0 ? refuse(why, "the private folder") : copy_folder(o->sandbox->program, work, o->copy_times, why);

    close_end(&work);
    return e;
}

/* What the fork of a warm interpreter is to know of the program, as a line of JSON. */
static void write_job(const struct guard_order *o, struct buf *out)
{
    struct walls_limit limits[WALLS_LIMITS];

    walls_limits(&o->walls, limits);
    buf_text(out, "{\"work\":\"" SANDBOX_WORK "\",\"home\":");
    buf_json(out, sandbox_has_namespaces(o->sandbox) ? SANDBOX_HOME : o->folder->path);
    buf_printf(out, ",\"seccomp\":[%d,%u]", SYS_seccomp, o->walls.listener_flags);
    buf_printf(out, ",\"blas\":[%d,%llu]", o->walls.blas_threads, (unsigned long long)BLAS_THREAD_BYTES);
    buf_text(out, ",\"limits\":[");
    for (int i = 0; i < WALLS_LIMITS; i++)
        buf_printf(out, "%s[%d,%llu,%llu]", i ? "," : "", limits[i].resource, (unsigned long long)limits[i].value,
                   (unsigned long long)limits[i].spare);
    buf_text(out, "],\"argv\":[");
    for (char *const *arg = o->argv; *arg; arg++) {
        buf_text(out, arg > o->argv ? "," : "");
        buf_json(out, *arg);
    }
    buf_text(out, "],\"environment\":[");
    for (char *const *variable = o->envp; *variable; variable++) {
        buf_text(out, variable > o->envp ? "," : "");
        buf_json(out, *variable);
    }
    buf_text(out, "]}\n");
}

/* Reads what was written to the pipe until its last other end was closed. */
static enum err await_word(int pipe[2], struct fault *why)
{
    close_end(&pipe[1]);
    return read(pipe[0], why, sizeof *why) == (ssize_t)sizeof *why ? why->err : ERR_OK;
}

/* The fork sends its pid over this pair of sockets, and gets its job and its filter; one that has failed before sends
 * none. The interpreter itself must not see the arguments: later forks would find them in its memory. */
static enum err send_job(const struct guard_order *o, const struct program *p, int pair[2], struct fault *why)
{
    struct walls walls;
    struct buf   line = {0};
    pid_t        pid;
    bool         is_sent;

    close_end(&pair[1]);
    if (read(pair[0], &pid, sizeof pid) != (ssize_t)sizeof pid)
        return ERR_OK;
    walls = walls_of(o, p, pid);
    write_job(o, &line);
    is_sent = send(pair[0], line.data, line.len, MSG_NOSIGNAL) == (ssize_t)line.len;
    buf_free(&line);
    return is_sent ? walls_export(&walls, pair[0], why) : refuse(why, "a warm interpreter");
}

/* Sends the order to the interpreter. sandbox: the descriptor that its fork enters with (warm.py); -1: none. */
static enum err order_program(const struct guard_order *o, const struct ends *ends, struct program *p, int sandbox,
                              struct fault *why)
{
    struct buf text = {0};
    int        failed[2] = {-1, -1}, told[2] = {-1, -1}, rules[2] = {-1, -1};
    int        count = ORDER_FDS + (sandbox >= 0) + (o->walls.listener_flags != 0);
    enum err   e = ERR_OK;

    if (pipe2(failed, O_CLOEXEC) || pipe2(told, O_CLOEXEC) || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, rules))
        e = refuse(why, "a warm interpreter");
    buf_printf(&text, "{\"io\":%d,\"fault\":%zu,\"apart\":%d,\"kept\":%d}", ERR_IO, sizeof(struct fault),
               (int)o->sandbox->mode, o->jobs >= 0);
    if (!e) {
        int out = o->is_stdout ? ends->out : ends->errors;
        int fds[ORDER_FDS + 3] = {p->input,  out,     ends->errors, ends->progress,          rules[1],
                                  failed[1], told[1], sandbox,      o->walls.listener_socket};

        fds[count] = o->jobs;
        e = warm_request(o->warm, text.data, text.len, fds, count + (o->jobs >= 0), why);
    }
    if (!e)
        e = send_job(o, p, rules, why);
    close_end(&rules[0]);
    if (!e)
        e = await_word(failed, why);
    p->ended = told[0];
    close_end(&told[1]);
    close_end(&failed[0]);
    close_end(&failed[1]);
    close_end(&rules[1]);
    buf_free(&text);
    return e;
}

/* Makes the room, and has a fork of the interpreter join it. */
static enum err start_warm(const struct guard_order *o, const struct ends *ends, struct program *p, struct fault *why)
{
    int      alive[2] = {-1, -1}, failed[2] = {-1, -1}, namespaces = -1;
    enum err e = ERR_OK;

    if (!sandbox_has_namespaces(o->sandbox))
        return order_program(o, ends, p, p->landlock.ruleset, why);
    if (pipe2(alive, O_CLOEXEC) || pipe2(failed, O_CLOEXEC))
        e = refuse(why, "a pipe");
    if (!e) {
        p->pid = sandbox_open(o->sandbox, o->warm->pid, alive[0], failed[1]);
        e = p->pid < 0 ? refuse(why, "a process for the program") : await_word(failed, why);
    }
    if (!e) {
        namespaces = process_open(p->pid, "ns");
        e = namespaces < 0 ? refuse(why, "the program's namespaces") : order_program(o, ends, p, namespaces, why);
    }
    close_end(&namespaces);
    close_end(&alive[0]);
    p->alive = alive[1];
    close_end(&failed[0]);
    close_end(&failed[1]);
    return e;
}

/* The pipe ends without a word when the exec has succeeded. */
static enum err start_anew(const struct guard_order *o, const struct ends *ends, struct program *p, struct fault *why)
{
    struct start start = {.order = o, .ends = ends, .program = p};
    int          failed[2];
    enum err     e;

    if (pipe2(failed, O_CLOEXEC))
        return refuse(why, "a pipe");
    start.failed = failed[1];
    p->pid = sandbox_has_namespaces(o->sandbox)
                 ? sandbox_start(o->sandbox, become_program, &start, &p->ended, failed[1])
                 : fork();
    if (p->pid == 0)
        become_program(&start);
    e = p->pid < 0 ? refuse(why, "a process for the program") : await_word(failed, why);
    if (e && !fcntl(failed[0], F_SETFL, O_NONBLOCK)) /* only become_program adds a need, in the same write */
        (void)!read(failed[0], p->need, sizeof *p->need);
    close_end(&failed[0]);
    close_end(&failed[1]);
    return e;
}

static enum err start_program(const struct guard_order *o, const struct ends *ends, struct program *p,
                              struct fault *why)
{
    enum err e = write_input(o, ends->lifeline, &p->input, why);

    if (!e && o->sandbox && o->sandbox->program)
        e = copy_program(o, why);
    if (!e && o->sandbox && o->sandbox->data)
        e = data_show(o->sandbox->data, openat(o->folder->fd, SANDBOX_WORK, OPEN_FOLDER), why);
    if (!e)
        e = permit_take(o->in_place, why);
    if (!e && is_cut(ends->lifeline)) /* then the input may be that of the next job already */
        e = refuse_cut(why);
    if (!e && o->sandbox && o->sandbox->mode == SANDBOX_LANDLOCK)
        e = landlock_make(o->sandbox, &p->landlock, why);
    if (!e)
        e = o->warm ? start_warm(o, ends, p, why) : start_anew(o, ends, p, why);
    close_end(&p->input);
    close_end(&p->landlock.ruleset);
    return e;
}

/* Reaps all that have ended but the program; true: that one has, too, with this status. */
static bool reap_until(pid_t program, int *status)
{
    siginfo_t ended = {0};

    while (waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 && ended.si_pid) {
        if (ended.si_pid == program) {
            *status = ended.si_code == CLD_EXITED ? W_EXITCODE(ended.si_status, 0) : W_EXITCODE(0, ended.si_status);
            return true;
        }
        waitpid(ended.si_pid, NULL, 0);
        ended.si_pid = 0;
    }
    return false;
}

/* Ends its process group, at one stroke: what forks faster than one can kill it one by one. The program is not reaped
 * before, or the number might be another's. */
static void end_group(pid_t program)
{
    kill(-program, SIGKILL);
    while (waitpid(program, NULL, 0) < 0 && errno == EINTR)
        continue;
}

/* Waits for the end of a program that is our child: true, or of the lifeline or the permit. Reaps who else ends. */
static bool await_child(const struct program *p, int lifeline, int *status)
{
    sigset_t      child;
    struct pollfd fds[2] = {{.fd = lifeline}, {.events = POLLIN}}; /* of the lifeline its end, which needs no wish */
    bool          has_ended;

    sigemptyset(&child);
    sigaddset(&child, SIGCHLD);
    fds[1].fd = signalfd(-1, &child, SFD_CLOEXEC | SFD_NONBLOCK);
    while (!(has_ended = reap_until(p->pid, status))) {
        struct signalfd_siginfo taken;

        if (permit_check(p->in_place, p->expiry) || (poll(fds, 2, permit_poll_ms(p->in_place)) > 0 && fds[0].revents))
            break;
        while (read(fds[1].fd, &taken, sizeof taken) > 0)
            continue;
    }
    close_end(&fds[1].fd);
    return has_ended;
}

static bool read_status(const struct program *p, int *status)
{
    return read(p->ended, status, sizeof *status) == (ssize_t)sizeof *status;
}

/* The same where its parent tells the status; false also if that one was killed. */
static bool await_status(const struct program *p, int lifeline, int *status)
{
    struct pollfd fds[2] = {{.fd = lifeline}, {.fd = p->ended, .events = POLLIN}};

    while (poll(fds, 2, -1) < 1)
        continue;
    return !fds[0].revents && read_status(p, status);
}

/* Sends the earlier report, and waits for guard_finish or the end of the lifeline. */
static void await_finish(const struct program *p, const struct ends *ends, pid_t top, int status)
{
    struct guard_report report = {.status = status, .top = top};
    struct pollfd       answer = {.fd = ends->lifeline, .events = POLLIN};

    if (write(ends->report, &report, sizeof report) != (ssize_t)sizeof report)
        return;
    while (poll(&answer, 1, permit_poll_ms(p->in_place)) < 1 && !permit_check(p->in_place, p->expiry))
        continue;
}

/* Follows a program that was started anew, and ends its group or its namespaces. */
static void follow_program(const struct program *p, const struct ends *ends, int *status)
{
    bool has_namespaces = p->ended >= 0;

    *status = W_EXITCODE(0, SIGKILL); /* if it dies with the first process of its namespaces */
    if (has_namespaces ? await_status(p, ends->lifeline, status) : await_child(p, ends->lifeline, status))
        await_finish(p, ends, has_namespaces ? p->pid : p->guard, *status);
    if (p->in_place && (p->expiry->err || is_cut(ends->lifeline)))
        grace_end_run(p->in_place, p->pid, ends->lifeline, ends->readers);
    else
        end_group(p->pid);
}

/* The same for a fork of the interpreter. Ends all that it has started: with the first process of its namespaces, else
 * one by one. The interpreter closes `ended` when it has reaped the last of its children.
 *
 * If it was killed they have fallen to the executor, which ends and reaps them when we fail. Namespaces cannot end
 * before that, so we wait for them only if the interpreter has told the status, or has died with the executor. */
static void follow_fork(const struct guard_order *o, const struct program *p, const struct ends *ends, int *status)
{
    struct pollfd closed = {.fd = p->ended}, killed = {.fd = o->warm->socket};
    const pid_t   executor = o->walls.keepers[1];
    bool          is_told = await_status(p, ends->lifeline, status);

    if (is_told)
        await_finish(p, ends, p->pid ? p->pid : o->warm->pid, *status);
    if (p->pid)
        kill(p->pid, SIGKILL);
    for (int wait_ms = 0; !p->pid && poll(&closed, 1, wait_ms) < 1; wait_ms = KILL_AGAIN_MS)
        tree_kill_below(o->warm->pid);
    is_told = is_told || read_status(p, status);
    if (p->pid ? !is_told && getppid() == executor : !is_told || poll(&killed, 1, 0) > 0)
        _exit(EXIT_FAILURE);
    if (p->pid)
        end_group(p->pid);
}

/* Call it when all have been reaped. An interpreter sends its fork's figure together with the status. */
static int64_t largest_resident_kib(const struct guard_order *o, const struct program *p)
{
    struct rusage children;
    int64_t       kib;

    if (o->warm)
        return read(p->ended, &kib, sizeof kib) == (ssize_t)sizeof kib ? kib : 0;
    return getrusage(RUSAGE_CHILDREN, &children) ? 0 : children.ru_maxrss;
}

static void await_end_of(int lifeline)
{
    struct pollfd fd = {.fd = lifeline};

    while (poll(&fd, 1, -1) < 1)
        continue;
}

static _Noreturn void be_guard(const struct guard_order *o, struct ends *ends)
{
    struct guard_report report = {0};
    struct folder       folder = *o->folder;
    struct program program = {.guard = getpid(), .input = -1, .ended = -1, .alive = -1, .landlock = {.ruleset = -1}};

    program.in_place = o->in_place;
    program.expiry = &report.fault;
    program.need = &report.need;
    close_others(o, ends);
    set_guard();
    if (!start_program(o, ends, &program, &report.fault))
        report.fault.err = ERR_OK;
    close_end(&ends->out);
    close_end(&ends->errors);
    close_end(&ends->progress);
    close_end(&(int){o->jobs});
    if (!report.fault.err && o->warm)
        follow_fork(o, &program, ends, &report.status);
    else if (!report.fault.err)
        follow_program(&program, ends, &report.status);
    close_end(&program.alive);
    tree_kill();
    permit_release(o->in_place, report.fault.err == ERR_EXECUTOR || is_cut(ends->lifeline));
    if (!report.fault.err && !is_cut(ends->lifeline))
        report.resident_kib = largest_resident_kib(o, &program);
    if (!is_cut(ends->lifeline) && write(ends->report, &report, sizeof report) == (ssize_t)sizeof report)
        await_end_of(ends->lifeline); /* the executor takes what lies in the folder */
    if (o->sandbox && o->sandbox->data)
        data_end(o->sandbox->data);
    folder_remove(&folder);
    _exit(EXIT_SUCCESS);
}

/* ---- in the executor ------------------------------------------------------------------------ */

static bool make_pipes(struct guard *g, struct ends *ends, bool is_stdout)
{
    int  lifeline[2] = {-1, -1}, report[2] = {-1, -1}, out[2] = {-1, -1}, errors[2] = {-1, -1}, progress[2] = {-1, -1};
    bool is_made = pipe2(lifeline, O_CLOEXEC) == 0 && pipe2(report, O_CLOEXEC) == 0 && pipe2(errors, O_CLOEXEC) == 0 &&
                   pipe2(progress, O_CLOEXEC) == 0 && (!is_stdout || pipe2(out, O_CLOEXEC) == 0);

    *g = (struct guard){
        .lifeline = lifeline[1], .report = report[0], .out = out[0], .errors = errors[0], .progress = progress[0]};
    *ends = (struct ends){.lifeline = lifeline[0],
                          .report = report[1],
                          .out = out[1],
                          .errors = errors[1],
                          .progress = progress[1],
                          .readers = {out[0], errors[0], progress[0]}};
    return is_made;
}

static void close_ours(struct guard *g)
{
    close_end(&g->lifeline);
    close_end(&g->report);
    close_end(&g->out);
    close_end(&g->errors);
    close_end(&g->progress);
}

enum err guard_start(struct guard *g, const struct guard_order *order, struct fault *why)
{
    struct walls walls = common_walls(order);
    struct ends  ends;
    enum err     e = ERR_OK;

    if (!make_pipes(g, &ends, order->is_stdout))
        e = refuse(why, "pipes for the program");
    if (!e && is_sandboxed(order))
        e = walls_compile(&walls, why);
    if (!e) {
        g->pid = fork();
        if (g->pid == 0)
            be_guard(order, &ends);
        if (g->pid < 0)
            e = refuse(why, "a process to watch over the program");
    }
    close_end(&ends.lifeline);
    close_end(&ends.report);
    close_end(&ends.out);
    close_end(&ends.errors);
    close_end(&ends.progress);
    if (e)
        close_ours(g);
    return e;
}

bool guard_read_report(struct guard *g, struct guard_report *report)
{
    ssize_t got;

    do
        got = read(g->report, report, sizeof *report);
    while (got < 0 && errno == EINTR);
    return got == (ssize_t)sizeof *report;
}

void guard_finish(const struct guard *g)
{
    (void)!write(g->lifeline, "", 1); /* if the guard is dead, the missing report shows it */
}

/* Returns 0 if it has none. */
static pid_t first_child(pid_t parent)
{
    struct buf pids = {0};
    int        pid = 0;

    proctree_children(&pids, parent);
    if (pids.len)
        memcpy(&pid, pids.data, sizeof pid);
    buf_free(&pids);
    return pid;
}

/* Gives up on a parent that somebody has stopped. */
static void kill_until_reaped(pid_t parent)
{
    for (int i = 0; i < KILL_ROUNDS && first_child(parent); i++) {
        tree_kill_below(parent);
        (void)poll(NULL, 0, KILL_AGAIN_MS);
    }
}

/* The kernel adds the CPU time of processes that die with their namespace to no parent, so init must reap them. */
void guard_kill_program(const struct guard *g, const struct sandbox *sandbox, const struct warm *warm)
{
    if (warm)
        kill_until_reaped(warm->pid);
    if (sandbox_has_namespaces(sandbox))
        kill_until_reaped(first_child(g->pid));
    else
        tree_kill_below(g->pid);
}

struct buf guard_list_program(const struct guard *g, const struct sandbox *sandbox, const struct warm *warm)
{
    struct buf pids = {};

    if (warm)
        tree_list_below(&pids, warm->pid);
    tree_list_below(&pids, sandbox_has_namespaces(sandbox) ? first_child(g->pid) : g->pid);
    return pids;
}

void guard_end(struct guard *g, struct folder *folder)
{
    int   status = 0;
    pid_t pid;

    close_ours(g);
    kill(g->pid, SIGCONT); /* somebody may have stopped it */
    do
        pid = waitpid(g->pid, &status, 0);
    while (pid < 0 && errno == EINTR);
    if (pid == g->pid && WIFEXITED(status) && WEXITSTATUS(status) == EXIT_SUCCESS) {
        folder_leave(folder);
        return;
    }
    tree_kill(); /* what the guard would have done */
    folder_remove(folder);
}

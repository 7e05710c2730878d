/* SPDX-License-Identifier: Apache-2.0 */
/* kept.c - supervises the kept process during and between its jobs. An executor runs one job at a time, so the state is
 * a static. What the process prints between jobs belongs to no job, and is dropped. */
#include "kinds/command/run/kept.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "kinds/command/run/files/platform.h"
#include "kinds/command/run/guard/handover.h"
#include "kinds/command/run/launch_impl.h"
#include "kinds/command/run/output/answer.h"
#include "kinds/command/run/sandbox/descriptors.h"

#define PAUSE_MS 1000  /* after so long without a job, its cache entries are checked as for a new process */
#define CLOSED_MS 5000 /* a process that has closed its socket may take this long to exit */
#define MODULES_MS 50  /* between checks of the modules, which would slow down a stream of short jobs */
#define CHUNK_BYTES (256 * 1024)
#define COPIES_SHARE 2 /* copies of inputs may take 1/2 of the job's memory limit */

static struct kept {
    bool            is_alive;
    struct buf      identity; /* of the jobs that it may serve */
    struct run      run;
    struct launch   launch; /* this and the next two: what run reads after the start */
    struct command  command;
    struct sandbox  sandbox;
    struct cached   cached[JOB_CACHED];
    struct handover inputs;
    int             socket;
    int64_t         closed_ms; /* monotonic: when it closed its end; 0: it has not */
    int64_t         idle_ms;   /* monotonic: the end of its last job */
    int64_t         first_ms;  /* the duration of its first job, with the start */

    struct installed installed;  /* unless it is a fork of the warm interpreter, which has its own */
    int64_t          modules_ms; /* monotonic: their next check */
} kept;

static void end(void)
{
    if (!kept.is_alive)
        return;
    close(kept.socket);
    launch_end(&kept.run);
    for (int i = 0; i < JOB_CACHED; i++)
        cache_close(&kept.cached[i]);
    handover_close(&kept.inputs);
    installed_fini(&kept.installed);
    buf_free(&kept.identity);
    free(kept.command.name);
    kept = (struct kept){0};
}

/* The result is owned. No part contains a NUL, so different jobs have different identities. */
static struct buf identity_of(const struct kept_job *job)
{
    const struct task *task = job->task;
    struct buf         text = {0};
    const char        *arg;

    buf_printf(&text, "%s%c%s%c%s%c%s%c%s%c%d %llu %llu", task->process->sender, 0, task->process->token, 0,
               job->sent->program ? job->sent->program : "", 0, job->sent->packages ? job->sent->packages : "", 0,
               job->environment->name, 0, task->cores, (unsigned long long)task->memory,
               (unsigned long long)task->memory_ceiling);
    for (size_t at = 0; (arg = args_next(task->args, "arg", &at));)
        buf_printf(&text, "%carg %s", 0, arg);
    for (size_t at = 0; (arg = args_next(task->args, "set", &at));)
        buf_printf(&text, "%cset %s", 0, arg);
    for (size_t at = 0; (arg = args_next(task->args, "locale", &at));)
        buf_printf(&text, "%clocale %s", 0, arg);
    for (int i = 0; i < job->sent->data.count; i++) /* unlike its address, this has an object's version */
        buf_printf(&text, "%cdata %s", 0, job->data[i].path);
    return text;
}

/* ---- supervision ---- */

enum { ON_SOCKET, ON_REPORT, ON_OUTPUT, ON_PROGRESS, ON_PROXY, ON_OTHER, ON_COUNT };

/* Waits until the next memory check at most, and handles output, progress and proxied calls. The caller handles the
 * other events in fds. ERR_MEMORY. */
static enum err watch(struct pollfd fds[ON_COUNT], int other)
{
    struct run *r = &kept.run;
    const int   all[ON_COUNT] = {
          kept.closed_ms ? -1 : kept.socket, r->guard.report, r->guard.errors, r->guard.progress, r->proxy.fd, other};
    int64_t left_ms = r->memory_check_ms - mono_ms();

    for (int i = 0; i < ON_COUNT; i++)
        fds[i] = (struct pollfd){.fd = all[i], .events = POLLIN};
    (void)poll(fds, ON_COUNT, left_ms > 0 ? (int)left_ms : 0);
    if (fds[ON_OUTPUT].revents)
        (void)launch_read_errors(r);
    if (fds[ON_PROGRESS].revents)
        (void)launch_read_progress(r);
    if (fds[ON_PROXY].revents)
        syscall_proxy_serve(&r->proxy, fds[ON_PROXY].revents);
    return memory_check(r);
}

/* Reads what the pipe holds now, and not what a background thread keeps adding. */
static void drain(int fd, size_t (*read_some)(struct run *r))
{
    int left = 0;

    if (fd < 0 || ioctl(fd, FIONREAD, &left))
        return;
    for (size_t got = 1; left > 0 && got; left -= (int)got)
        got = read_some(&kept.run);
}

static bool wait_idle(int fd)
{
    static _Atomic double progress;
    static struct task    no_job = {.progress = &progress};
    struct pollfd         fds[ON_COUNT];

    kept.run.task = &no_job;
    while (!watch(fds, fd) && !fds[ON_SOCKET].revents && !fds[ON_REPORT].revents) {
        if (fds[ON_OTHER].revents)
            return true;
    }
    end();
    return false;
}

const struct task_keeper kept_keeper = {wait_idle, end};

/* ---- one job ---- */

static enum err open_inputs(const struct kept_job *job, int fds[DESCRIPTORS_MAX])
{
    struct task *task = job->task;
    char        *blobs[INPUT_BLOBS_MAX];
    int          count = *task->refs ? input_blobs(task->refs, blobs) : 0;
    enum err     e = ERR_OK;

    for (size_t i = 0; i < job->sent->count && !e; i++) {
        const struct sent_file *file = &job->sent->files[i];
        bool                    is_named = file->size < 0 && file->blob < count; /* a body does not come again */

        e = handover_open(&kept.inputs, &job->files[i], is_named ? blobs[file->blob] : NULL, &kept.run.folder, &fds[i],
                          &task->why);
    }
    while (count > 0)
        free(blobs[--count]);
    return e;
}

static enum err send_job(const struct kept_job *job)
{
    struct task *task = job->task;
    struct buf   line = {0};
    int          fds[DESCRIPTORS_MAX];
    enum err     e;

    if (job->sent->count > DESCRIPTORS_MAX)
        return fault_set(&task->why, ERR_PARAM,
                         "a job with process= has at most %d input files; put them into an archive", DESCRIPTORS_MAX);
    e = open_inputs(job, fds);
    buf_text(&line, "{\"job\":");
    buf_json(&line, task->process->job);
    buf_printf(&line, ",\"attempt\":%lld,\"files\":[", (long long)task->process->attempt);
    for (size_t i = 0; i < job->sent->count; i++) {
        buf_text(&line, i ? "," : "");
        buf_json(&line, job->files[i].name);
    }
    buf_text(&line, "]}\n");
    /* If the process is gone, the guard's report says why. */
    if (!e && !descriptors_send(kept.socket, line.data, line.len, fds, (int)job->sent->count) && errno != EPIPE &&
        errno != ECONNRESET)
        e = fault_set(&task->why, ERR_IO, "sending the job to the program, which must read each job from %s: %s",
                      LAUNCH_JOBS_VARIABLE, strerror(errno));
    handover_end_job(&kept.inputs);
    buf_free(&line);
    return e;
}

static enum err read_answer(struct answer *answer)
{
    static char bytes[CHUNK_BYTES];
    ssize_t     got = read(kept.socket, bytes, sizeof bytes);

    if (got > 0)
        return answer_add(answer, bytes, (size_t)got);
    if (!got || (errno != EINTR && errno != EAGAIN))
        kept.closed_ms = mono_ms();
    return ERR_OK;
}

static enum err fail_unanswered(const char *what)
{
    return failure_explain(&kept.run, ERR_COMMAND,
                           "%.40s %s without a complete answer; with process= it must answer each job on %s",
                           kept.command.name, what, LAUNCH_JOBS_VARIABLE);
}

/* The guard has a report, so the program has ended or did not start. */
static enum err explain_exit(void)
{
    struct run         *r = &kept.run;
    struct guard_report report;
    enum err            e = launch_read_report(r, &report);

    drain(r->guard.errors, launch_read_errors);
    if (!e)
        e = failure_of_status(r, &report);
    return e ? e : fail_unanswered("exited");
}

/* *has_died: the error is the end of the process, or its memory. */
static enum err await_answer(struct answer *answer, bool *has_died)
{
    struct pollfd fds[ON_COUNT];
    enum err      e = ERR_OK;

    while (!e && !answer_is_complete(answer)) {
        if (stop_overdue_s(&kept.run)) {
            shutdown(kept.socket, SHUT_RDWR); /* or it could block in an answer */
            stop_program(&kept.run);
            return fault_set(&kept.run.task->why, ERR_TIMEOUT, REPORT_TIME_LIMIT, stop_overdue_s(&kept.run));
        }
        e = integrity_during(&kept.run) ? ERR_IO : watch(fds, -1);
        if (!e && fds[ON_SOCKET].revents) { /* first, because it may exit right after its answer */
            e = read_answer(answer);
            continue;
        }
        if (!e && fds[ON_REPORT].revents)
            e = explain_exit();
        if (!e && kept.closed_ms && mono_ms() - kept.closed_ms >= CLOSED_MS)
            e = fail_unanswered("closed its socket");
        *has_died = e != ERR_OK;
    }
    return e;
}

/* begun_ms: monotonic. */
static enum err serve(const struct kept_job *job, int64_t begun_ms, bool *has_died)
{
    struct task  *task = job->task;
    struct run   *r = &kept.run;
    struct answer answer = {0};
    enum err      e;

    r->task = task;
    r->tail.len = 0;
    r->progress = (struct progress){0};
    outlet_open(&answer.outlet, task);
    stop_allow(r, true);
    e = send_job(job);
    if (!e)
        e = await_answer(&answer, has_died);
    stop_allow(r, e == ERR_TIMEOUT);
    drain(r->guard.errors, launch_read_errors);
    drain(r->guard.progress, launch_read_progress);
    if (!e && answer.error)
        e = failure_of_answer(r, answer.error, &answer.failure);
    buf_free(&answer.failure);
    e = failure_end_report(r, integrity_after(r, e));
    if (e)
        outlet_drop(&answer.outlet);
    else
        outlet_close(&answer.outlet, "");
    if (e || answer.is_last || task->report.disk.is_suspect) { /* the worker checks the disk without its files */
        end();
        return e;
    }
    /* An interpreter imports during its first job, so the start costs what that job took longer than this one. */
    kept.idle_ms = mono_ms();
    task->start_ms = kept.first_ms ? kept.first_ms - (kept.idle_ms - begun_ms) : kept.idle_ms - begun_ms;
    if (!kept.first_ms)
        kept.first_ms = task->start_ms + 1;
    task->is_kept = true;
    return ERR_OK;
}

/* The worker sets this limit for each other job, and leaves it alone while a process is kept. */
static void allow_writing(void)
{
    struct rlimit files;

    if (getrlimit(RLIMIT_FSIZE, &files))
        return;
    files.rlim_cur = files.rlim_max;
    (void)setrlimit(RLIMIT_FSIZE, &files);
}

/* After an upgrade, new processes in other slots would compute with another version than this one. */
static bool has_old_modules(void)
{
    if (mono_ms() < kept.modules_ms)
        return false;
    kept.modules_ms = mono_ms() + MODULES_MS;
    return installed_has_changed(kept.run.warm ? &kept.run.warm->installed : &kept.installed);
}

enum err kept_reuse(const struct kept_job *job, bool *needs_new)
{
    struct task *task = job->task;
    struct buf   identity = identity_of(job);
    bool     fits = identity.len == kept.identity.len && memcmp(identity.data, kept.identity.data, identity.len) == 0;
    enum err e;

    buf_free(&identity);
    *needs_new = !fits || has_old_modules();
    if (*needs_new) {
        end();
        allow_writing();
        return ERR_OK;
    }
    if (mono_ms() - kept.idle_ms >= PAUSE_MS && integrity_before(task, kept.cached, true))
        return ERR_IO;
    atomic_store_explicit(task->ready_ms, mono_ms(), memory_order_relaxed);
    e = serve(job, mono_ms(), needs_new);
    if (!*needs_new || task->is_damaged)
        return e;
    task->status = 0;
    task->report = (struct program_report){0};
    atomic_store_explicit(task->progress, 0.0, memory_order_relaxed);
    if (task->output_fd >= 0 && ftruncate(task->output_fd, 0))
        return fault_set(&task->why, ERR_IO, "discarding an incomplete result: %s", strerror(errno));
    return ERR_OK;
}

enum err kept_start(const struct kept_job *job, const struct launch *launch, struct cached cached[JOB_CACHED])
{
    int64_t  begun_ms = mono_ms();
    int      pair[2];
    bool     has_died;
    enum err e;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return fault_set(&job->task->why, ERR_IO, "a socket for the program: %s", strerror(errno));
    (void)fcntl(pair[0], F_SETFL, O_NONBLOCK);
    installed_begin(&kept.installed);
    e = launch_start(&kept.run, job->task, launch, pair[1]);
    close(pair[1]);
    if (e) {
        close(pair[0]);
        return e;
    }
    if (!kept.run.warm && !job->sent->packages)
        platform_add_installed(job->environment, &kept.installed);
    kept.is_alive = true;
    kept.socket = pair[0];
    kept.identity = identity_of(job);
    kept.inputs.bytes_max = kept.run.memory_max / COPIES_SHARE;
    for (int i = 0; i < JOB_CACHED; i++) {
        kept.cached[i] = cached[i];
        cached[i].lock = -1;
    }
    kept.command = *launch->command;
    kept.command.name = xstrdup(kept.command.name);
    kept.command.environment = NULL; /* borrowed, and needed only for the start */
    kept.sandbox = (struct sandbox){.mode = launch->sandbox->mode};
    kept.launch = (struct launch){.command = &kept.command, .sandbox = &kept.sandbox, .cached = kept.cached};
    kept.run.launch = &kept.launch;
    kept.run.command = &kept.command;
    return serve(job, begun_ms, &has_died);
}

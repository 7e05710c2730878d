/* SPDX-License-Identifier: Apache-2.0 */
/* launch.c - one run of a program, from the private folder to the result.
 *
 *   create the folder -> start guard and program -> read output until all have ended -> exit status -> result
 *
 * We wait for processes that outlive the program while they still produce its result (leftovers.h). The guard kills
 * them in every case (guard.h). The program's stderr (and stdout, unless it is the result) is read continuously and
 * only its tail is kept, so it cannot fill a pipe or the memory. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/str.h"
#include "common/sys/environment.h"
#include "common/sys/ringbuf.h"
#include "kinds/command/run/files/shared.h"
#include "kinds/command/run/kept_copy.h"
#include "kinds/command/run/launch_impl.h"
#include "kinds/command/run/output/signs.h"
#include "kinds/command/run/sandbox/installation.h"
#include "kinds/command/run/sandbox/root_cache.h"
#include "kinds/command/spec/fill.h"

#define READ_BYTES (64UL * 1024)
#define LEFTOVERS_MS 50 /* between two checks of leftover processes; the first ones come faster */
#define WRITERS_MS (2000L * LEFTOVERS_IDLE_S)
#define END_THEM "; end the script with `wait`, or stop its background processes"
#define PATH_DEFAULT "/usr/local/bin:/usr/bin:/bin"
#define LANG_DEFAULT "C.UTF-8"
#define LANDLOCK_VARIABLES 4

/* BLAS and OpenMP read their thread count from these variables. By default they start one thread per CPU of the host,
 * and on a large host the buffers of those threads alone exceed a job's memory. */
#define THREAD_VARIABLES 3
static const char *const thread_variables[THREAD_VARIABLES] = {"OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS",
                                                               "MKL_NUM_THREADS"};

/* ---- starting the program ---- */

/* Returns the variable's value, or NULL. */
static const char *find_listed(char *const *environment, const char *name)
{
    size_t len = strlen(name);

    for (char *const *e = environment; e && *e; e++)
        if (strncmp(*e, name, len) == 0 && (*e)[len] == '=')
            return *e + len + 1;
    return NULL;
}

static bool has_landlock(const struct run *r)
{
    return r->launch->sandbox && r->launch->sandbox->mode == SANDBOX_LANDLOCK;
}

/* Adds variables for programs that would fail under Landlock: git on an unreadable /etc/gitconfig, Java and zsh on
 * /tmp, because they ignore TMPDIR. Returns the position after the added entries. */
static char **add_landlock_variables(char **at, char *const *listed, const char *home)
{
    char              java[FOLDER_PATH_BYTES + 32], zsh[FOLDER_PATH_BYTES + 32];
    const char *const rows[LANDLOCK_VARIABLES][2] = {
        {WARM_JOBLIB_PROCESSES, "0"}, {"GIT_CONFIG_NOSYSTEM", "1"}, {"JAVA_TOOL_OPTIONS", java}, {"TMPPREFIX", zsh}};

    snprintf(java, sizeof java, "-Djava.io.tmpdir=\"%s/" FOLDER_TMP "\"", home);
    snprintf(zsh, sizeof zsh, "%s/" FOLDER_TMP "/zsh", home);
    for (int i = 0; i < LANDLOCK_VARIABLES; i++)
        if (!find_listed(listed, rows[i][0]))
            *at++ = xprintf("%s=%s", rows[i][0], rows[i][1]);
    return at;
}

/* The result is owned. */
static char *make_path(const struct run *r)
{
    const char *listed = find_listed(r->command->environment, "PATH"), *venv = r->launch->venv;
    const char *ours = r->launch->path ? r->launch->path : getenv("PATH");
    const char *path = listed ? listed : ours && *ours ? ours : PATH_DEFAULT;

    return venv ? xprintf("PATH=%s/bin:%s", venv, path) : xprintf("PATH=%s", path);
}

/* The result is owned. */
static char *list_writable(char *const *folders)
{
    struct buf text = {};

    buf_text(&text, "MILLRACE_WRITABLE=");
    for (char *const *folder = folders; *folder; folder++)
        buf_printf(&text, "%s%s", folder > folders ? ":" : "", *folder);
    return buf_detach(&text);
}

/* The result is owned. Only PATH, LANG and the GPUs are inherited from the executor. */
static char **make_environment(const struct run *r, const char *home)
{
    char *const *listed = r->command->environment;
    const char  *lang = getenv("LANG");
    size_t       count = strings_count(listed);
    int          threads = r->task->cores ? r->task->cores : 1;
    char        *gpus = environment_gpus(listed);
    char       **environment, **at;

    at = environment = xcalloc(count + 10 + LANDLOCK_VARIABLES + THREAD_VARIABLES, sizeof *environment);
    *at++ = xprintf("HOME=%s", home);
    *at++ = xprintf("TMPDIR=%s/" FOLDER_TMP, home);
    *at++ = xprintf("MILLRACE_STATE=%s/" FOLDER_STATE, home);
    if (r->task->process)
        *at++ = xprintf(LAUNCH_JOBS_VARIABLE "=%d", GUARD_JOBS_FD);
    if (r->task->memory_ceiling)
        *at++ = xprintf("MILLRACE_MEMORY_MIB=%llu", (unsigned long long)r->memory_max >> 20);
    if (r->launch->sandbox && r->launch->sandbox->writable)
        *at++ = list_writable(r->launch->sandbox->writable);
    *at++ = make_path(r);
    if (r->launch->venv)
        *at++ = xprintf("VIRTUAL_ENV=%s", r->launch->venv);
    if (!find_listed(listed, "LANG"))
        *at++ = xprintf("LANG=%s", lang && *lang ? lang : LANG_DEFAULT);
    for (int i = 0; i < THREAD_VARIABLES; i++)
        if (!find_listed(listed, thread_variables[i]))
            *at++ = xprintf("%s=%d", thread_variables[i], threads);
    if (has_landlock(r))
        at = add_landlock_variables(at, listed, home);
    for (size_t i = 0; i < count; i++)
        if (!starts_with(listed[i], "PATH="))
            *at++ = xstrdup(listed[i]);
    if (gpus)
        environment_put(&environment, gpus);
    return environment;
}

/* The same for a run in place. OpenBLAS and MKL fall back to OMP_NUM_THREADS, which a script may set itself. */
static char **copy_environment(const struct run *r)
{
    char *const *own = r->launch->in_place->variables;
    char       **environment = xcalloc(strings_count(own) + 3, sizeof *environment), **at = environment;

    if (!find_listed(own, "OMP_NUM_THREADS"))
        *at++ = xprintf("OMP_NUM_THREADS=%d", r->task->cores ? r->task->cores : 1);
    if (r->task->memory_ceiling)
        *at++ = xprintf("MILLRACE_MEMORY_MIB=%llu", (unsigned long long)r->memory_max >> 20);
    while (*own)
        *at++ = xstrdup(*own++);
    return environment;
}

/* Substitutes paths for {in}, {out} and {state}. The result is owned. */
static char **make_argv(const struct run *r, const char *home)
{
    bool   is_file = r->command->input == INPUT_FILE;
    char  *in = xprintf("%s/" FOLDER_IN "%s%s", home, is_file ? "/" : "", is_file ? r->launch->files->name : "");
    char  *out = xprintf("%s/" FOLDER_OUT "%s", home, r->command->output == OUTPUT_FILE ? "/" LAUNCH_RESULT : "");
    char  *state = xprintf("%s/" FOLDER_STATE, home);
    char **argv = r->launch->argv(r->launch, r->task->args, &(struct places){in, out, state});

    free(in);
    free(out);
    free(state);
    return argv;
}

static enum err make_folder(struct run *r, const char *path)
{
    if (mkdirat(r->folder.fd, path, S_IRWXU) && errno != EEXIST)
        return fault_set(&r->task->why, disk_err(), "the private folder: making a folder: %s", strerror(errno));
    return ERR_OK;
}

/* A copy by `cp -r` has the same mode, and would be collected as private. The folder above them keeps others out. An
 * earlier attempt may have made {out} a file or link. */
static void open_folders(const struct run *r)
{
    static const char *const names[] = {FOLDER_IN, FOLDER_STATE, FOLDER_TMP, SANDBOX_WORK,
                                        (FOLDER_OUT "/" LAUNCH_RESULT)};

    for (size_t i = 0; i < countof(names); i++) {
        int folder = openat(r->folder.fd, names[i], OPEN_FOLDER);

        if (folder < 0)
            continue;
        (void)fchmod(folder, 0755);
        close(folder);
    }
}

static enum err approve_state(void *ctx) { return integrity_after(ctx, ERR_OK); }

static enum err prepare_folder(struct run *r)
{
    const struct launch *l = r->launch;
    struct state_extra   written = {l->collects ? collecting_save : collecting_save_name, collecting_restore, r,
                                  l->collects};
    enum err             e = l->sandbox ? make_folder(r, SANDBOX_WORK) : ERR_OK;

    if (!e)
        e = state_restore(&r->state, r->task->checkpoint_files, &r->folder,
                          l->collects || l->keeps ? written : (struct state_extra){0}, &r->task->why);
    r->state.approval = (struct state_approval){approve_state, r};
    if (!e && l->makes_result_folder)
        e = make_folder(r, FOLDER_OUT "/" LAUNCH_RESULT);
    if (!e && l->collects)
        open_folders(r);
    return e;
}

/* sandbox: that of the order. */
static enum err start_guard(struct run *r, const struct guard_order *order, struct sandbox *sandbox)
{
    bool     has_shm = r->launch->is_sent && sandbox_has_namespaces(order->sandbox) && order->jobs < 0;
    int      pair[2];
    enum err e;

    sandbox->shm_socket = -1;
    if (!has_shm || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
        return guard_start(&r->guard, order, &r->task->why);
    sandbox->shm_socket = pair[1];
    e = guard_start(&r->guard, order, &r->task->why);
    close(pair[1]);
    if (e)
        close(pair[0]);
    else
        r->shm_socket = pair[0];
    return e;
}

static enum err start(struct run *r, int jobs)
{
    const struct launch  *l = r->launch;
    const struct command *c = r->command;
    const char           *home = sandbox_has_namespaces(l->sandbox) ? SANDBOX_HOME : r->folder.path;
    char                **argv = make_argv(r, home);
    char                **environment = l->in_place ? copy_environment(r) : make_environment(r, home);
    struct sandbox        sandbox = l->sandbox ? *l->sandbox : (struct sandbox){0};
    struct guard_order    order = {
           .folder = &r->folder,
           .files = l->files,
           .file_count = l->file_count,
           .sandbox = l->sandbox ? &sandbox : NULL,
           .in_place = l->in_place,
           .copy_times = r->origin.copy_times,
           .is_stdin = c->input == INPUT_STDIN,
           .is_stdout = c->output == OUTPUT_STDOUT || ((l->is_sent || l->in_place) && jobs < 0),
           .jobs = jobs,
           .argv = argv,
           .envp = environment,
           .walls = {.has_network = c->has_network,
                     .memory_max = memory_of_process(r),
                     .memory_spare = buffers_spare_bytes(r),
                     .blas_threads = buffers_blas_threads(r),
                     .file_max = r->task->output_max,
                     .keepers = {getppid(), getpid()},
                     .listener_flags = has_landlock(r) ? syscall_proxy_flags() : 0},
    };
    enum err e;

    r->has_data = sandbox.data != NULL;
    sandbox.folder = &r->folder;
    sandbox.memory_max = memory_of_shm(r);
    sandbox.installation = l->sandbox ? installation_paths(sandbox.interpreter) : NULL;
    if (l->environment)
        order.warm = r->warm = warm_find(l->environment, argv);
    /* A warm fork has no right to join a cached root, and nothing would expire it while a process is kept. */
    if (sandbox_has_namespaces(l->sandbox) && !r->warm && jobs < 0)
        sandbox.root = root_cache_find(&sandbox);
    else
        root_cache_drop();
    e = prepare_folder(r);
    if (!e)
        r->origin.snapshot = kept_copy_lend(&r->folder);
    if (r->origin.snapshot)
        sandbox.program = NULL; /* the guard has nothing to copy */
    if (!e && order.walls.listener_flags)
        e = syscall_proxy_open(&r->proxy, &r->folder, &r->task->why);
    r->proxy.writable = sandbox.writable;
    order.walls.listener_socket = r->proxy.program_end;
    if (!e)
        e = start_guard(r, &order, &sandbox);
    r->proxy.ancestors[0] = r->guard.pid;
    r->proxy.ancestors[1] = r->warm ? r->warm->pid : 0;
    strings_free(sandbox.installation);
    strings_free(argv);
    strings_free(environment);
    return e;
}

/* ---- while the program runs ---- */

/* Reads the available bytes. At EOF or on an error, closes *fd and sets it to -1. */
static size_t read_pipe(int *fd, char bytes[static READ_BYTES])
{
    ssize_t got = read(*fd, bytes, READ_BYTES);

    if (got > 0)
        return (size_t)got;
    if (!got || errno != EINTR) {
        close(*fd);
        *fd = -1;
    }
    return 0;
}

/* Copies output to the ring buffer for clients that follow the job. A result is copied only up to its first NUL. */
static void publish_output(struct run *r, const char *bytes, size_t len, bool is_result)
{
    const char *end = is_result && !r->is_binary ? memchr(bytes, '\0', len) : NULL;

    if (!r->task->ringbuf || (is_result && r->is_binary))
        return;
    r->is_binary |= end != NULL;
    ringbuf_write(r->task->ringbuf, r->task->ringbuf_bytes, bytes, end ? (size_t)(end - bytes) : len);
}

void launch_log_output(struct run *r, const char *bytes, size_t len)
{
    tail_add(&r->tail, bytes, len);
    /* Clients would print that line for a job that then succeeds elsewhere. If the job fails, its error has it. */
    if (!signs_refuse_calls(r->tail.bytes, r->tail.len))
        publish_output(r, bytes, len, false);
}

/* Adds output that the record of a completed job reports. */
static void log_stderr(struct run *r, const char *bytes, size_t len)
{
    launch_log_output(r, bytes, len);
    remarks_add_stderr(r, bytes, len);
}

static enum err read_stdout(struct run *r)
{
    char   bytes[READ_BYTES];
    size_t len = read_pipe(&r->guard.out, bytes);
    bool   is_result = r->command->output == OUTPUT_STDOUT;

    if (!len)
        return ERR_OK;
    if (is_result)
        publish_output(r, bytes, len, true);
    else
        launch_log_output(r, bytes, len);
    if (r->launch->collects)
        return collecting_spool(r, bytes, len);
    return is_result ? collect_write(&r->collect, bytes, len) : ERR_OK;
}

/* Earlier stdout is logged first, because the last line is taken for the cause of a failure. */
static enum err read_stderr(struct run *r)
{
    char          bytes[READ_BYTES];
    size_t        len = read_pipe(&r->guard.errors, bytes);
    struct pollfd out = {.fd = r->command->output == OUTPUT_STDOUT ? -1 : r->guard.out, .events = POLLIN};
    enum err      e = len && out.fd >= 0 && poll(&out, 1, 0) > 0 ? read_stdout(r) : ERR_OK;

    log_stderr(r, bytes, len);
    return e;
}

size_t launch_read_errors(struct run *r)
{
    char   bytes[READ_BYTES];
    size_t len = read_pipe(&r->guard.errors, bytes);

    launch_log_output(r, bytes, len);
    return len;
}

size_t launch_read_progress(struct run *r)
{
    char   bytes[READ_BYTES];
    size_t len = read_pipe(&r->guard.progress, bytes);
    double value;

    if (progress_read(&r->progress, bytes, len, &value))
        atomic_store_explicit(r->task->progress, value, memory_order_relaxed);
    return len;
}

/* Adds a line (taken) to the program's output. */
static void note(struct run *r, char *line)
{
    launch_log_output(r, line, strlen(line));
    free(line);
}

/* The same for a line that the record of a completed job reports as standard error. */
static void warn(struct run *r, char *line)
{
    log_stderr(r, line, strlen(line));
    free(line);
}

static void watch_folder(struct run *r, const char *name)
{
    struct leftovers *l = &r->leftovers;
    char              home[PATH_MAX] = SANDBOX_HOME;

    l->folder = openat(r->folder.fd, name, OPEN_FOLDER);
    if (!sandbox_has_namespaces(r->launch->sandbox))
        (void)!realpath(r->folder.path, home);
    snprintf(l->path, sizeof l->path, "%.4000s/%s/", home, name);
}

/* Called when no process can add to the result. If standard output was all that we watched, one may still write the
 * files that will be kept, as in `tool > >(gzip > a.gz)`. Nobody has asked for those, so it gets only WRITERS_MS. */
static bool await_writers(struct run *r)
{
    if (!r->launch->keeps || !r->top || r->leftovers.folder >= 0 || r->writers_ms)
        return false;
    r->has_no_files = !keeping_find(r);
    if (r->has_no_files)
        return false;
    r->leftovers = (struct leftovers){.ancestor = r->top, .work = openat(r->folder.fd, SANDBOX_WORK, OPEN_FOLDER)};
    watch_folder(r, FOLDER_OUT);
    r->writers_ms = mono_ms() + WRITERS_MS;
    return true;
}

/* Called when the program itself has exited. Its leftover processes matter only if a result or state will be read. */
static void begin_leftovers(struct run *r, const struct guard_report *report)
{
    struct leftovers *l = &r->leftovers;
    bool              has_paused = WIFEXITED(report->status) && WEXITSTATUS(report->status) == STATE_CONTINUED;
    struct stat       pipe;

    if (report->status && !has_paused)
        return;
    r->top = has_paused ? 0 : report->top;
    if (r->launch->collects)
        l->work = openat(r->folder.fd, SANDBOX_WORK, OPEN_FOLDER);
    if (has_paused || r->launch->collects || r->launch->in_place || r->command->output != OUTPUT_STDOUT)
        watch_folder(r, has_paused ? FOLDER_STATE : FOLDER_OUT);
    if (fstat(r->guard.out, &pipe) == 0) /* fails if the pipe is closed: no writer is left */
        l->pipe = pipe.st_ino;
    l->ancestor = l->pipe || l->folder >= 0 ? report->top : 0;
    if (l->ancestor)
        stop_allow(r, true);
}

static enum err check_leftovers(struct run *r)
{
    struct leftovers      *l = &r->leftovers;
    enum leftovers_verdict verdict = leftovers_check(l, r->collect.outlet.len + r->spool.len);
    int64_t                now_ms = mono_ms(), waited_ms = now_ms - l->start_ms;

    if (verdict == LEFTOVERS_STALLED)
        return failure_explain(r, ERR_COMMAND,
                               "the program had ended, but '%s' was idle and could still print" END_THEM, l->name);
    if (verdict == LEFTOVERS_TOO_MANY)
        return failure_explain(r, ERR_COMMAND, "the program had ended, but more than %d processes had not" END_THEM,
                               LEFTOVERS_MAX);
    if (verdict == LEFTOVERS_IDLE)
        warn(r, xprintf("millrace: killed '%s', an idle daemon that the program had left running\n", l->name));
    if (verdict == LEFTOVERS_NONE && await_writers(r))
        return ERR_OK;
    r->has_killed_writer = verdict == LEFTOVERS_WAIT && r->writers_ms && now_ms >= r->writers_ms;
    if (r->has_killed_writer)
        warn(r, xprintf("millrace: killed '%s', which was still running after the program had ended, so the files may "
                        "not be whole and are not kept. Stop it, or end the script with `wait`\n",
                        l->name));
    if (verdict != LEFTOVERS_WAIT || r->has_killed_writer) {
        l->ancestor = 0;
        guard_finish(&r->guard);
        return ERR_OK;
    }
    if (!r->is_wait_reported && waited_ms >= 1000) {
        note(r, xprintf("millrace: the program has ended, but '%s' is still running and may add to the result\n",
                        l->name));
        r->is_wait_reported = true;
    }
    r->leftovers_ms = now_ms + (waited_ms < LEFTOVERS_MS ? waited_ms + 1 : LEFTOVERS_MS);
    return ERR_OK;
}

/* Another attempt would repeat the program's work. It cannot help if the leftovers only sleep, have had more time than
 * the program, and have saved no state to go on from. */
static enum err fail_for_leftovers(struct run *r, int64_t limit_s)
{
    const struct leftovers *l = &r->leftovers;

    r->task->report.is_final =
        leftovers_only_sleep(l) && mono_ms() - l->start_ms > l->start_ms - r->start_ms && !r->state.is_new;
    return failure_explain(r, ERR_TIMEOUT,
                           "the program had ended, but '%s' was still running at the time limit of %" PRId64
                           " s; stop background processes at the end of the script, or raise the limit",
                           l->name, limit_s);
}

static enum err supervise(struct run *r)
{
    if (r->leftovers.ancestor && *r->leftovers.name && (stop_overdue_s(r) || mono_ms() >= r->deadline_ms))
        return fail_for_leftovers(r, stop_overdue_s(r) ? stop_overdue_s(r) : r->command->timeout_s);
    if (stop_overdue_s(r))
        return fault_set(&r->task->why, ERR_TIMEOUT, REPORT_TIME_LIMIT, stop_overdue_s(r));
    if (mono_ms() >= r->deadline_ms)
        return failure_explain(r, ERR_TIMEOUT, "the program ran longer than the %lld s of the command %s",
                               (long long)r->command->timeout_s, r->command->name);
    if (r->leftovers.ancestor && mono_ms() >= r->leftovers_ms && check_leftovers(r))
        return ERR_COMMAND;
    (void)root_cache_expire();
    return integrity_during(r) ? ERR_IO : memory_check(r);
}

struct saving {
    struct run *run;
    bool        is_running;
    enum err    err;
};

static void on_state_write(void *ctx)
{
    struct saving *s = ctx;

    if (s->is_running && !s->err)
        s->err = memory_check(s->run);
}

/* Checks a running program's memory meanwhile. ERR_MEMORY; a failure to save is retried at the next request. */
static enum err save_checkpoint(struct run *r, bool is_running)
{
    struct saving saving = {r, is_running, ERR_OK};

    r->state.observer = (struct state_observer){on_state_write, &saving};
    (void)state_save(&r->state, &(struct fault){0});
    r->state.observer = (struct state_observer){0};
    return r->task->is_damaged ? ERR_IO : saving.err;
}

static int poll_timeout_ms(const struct run *r)
{
    int64_t due_ms = r->leftovers.ancestor && r->leftovers_ms < r->deadline_ms ? r->leftovers_ms : r->deadline_ms;
    int64_t left_ms = (r->memory_check_ms < due_ms ? r->memory_check_ms : due_ms) - mono_ms();

    return left_ms > MEMORY_MS ? MEMORY_MS : left_ms > 0 ? (int)left_ms : 0;
}

enum err launch_read_report(struct run *r, struct guard_report *report)
{
    memory_publish_sleep(r, false);
    if (!guard_read_report(&r->guard, report))
        return fault_set(&r->task->why, ERR_EXECUTOR, "the process that watches over the program was killed");
    memory_add_resident(r, report->resident_kib);
    oom_victim_end(r, report);
    return ERR_OK;
}

static enum err read_report(struct run *r, struct guard_report *report, bool *is_last)
{
    enum err e = launch_read_report(r, report);

    if (e)
        return e;
    *is_last = !report->top;
    r->has_ended = *is_last;
    if (*is_last)
        return ERR_OK;
    begin_leftovers(r, report);
    if (!r->leftovers.ancestor && !await_writers(r))
        guard_finish(&r->guard);
    return ERR_OK;
}

/* Reads until all of the program's processes have ended, then drains the pipes. It does not wait for EOF, because a
 * daemon may have been handed the write end of a pipe. */
static enum err follow(struct run *r, struct guard_report *report)
{
    struct guard *g = &r->guard;
    bool          is_reported = false;
    enum err      e = ERR_OK;

    while (!e && (!is_reported || g->out >= 0 || g->errors >= 0)) {
        struct pollfd fds[] = {{.fd = g->out, .events = POLLIN},
                               {.fd = g->errors, .events = POLLIN},
                               {.fd = is_reported ? -1 : g->report, .events = POLLIN},
                               {.fd = is_reported ? -1 : g->progress, .events = POLLIN},
                               {.fd = is_reported ? -1 : r->proxy.fd, .events = POLLIN}};
        int           ready;

        e = is_reported ? ERR_OK : supervise(r);
        if (!e && state_is_due(&r->state))
            e = save_checkpoint(r, !is_reported);
        if (e)
            return e;
        ready = poll(fds, sizeof fds / sizeof *fds, is_reported ? 0 : poll_timeout_ms(r));
        if (ready < 0)
            continue; /* interrupted */
        if (ready == 0 && is_reported)
            break;
        if (fds[0].revents)
            e = read_stdout(r);
        if (!e && fds[1].revents)
            e = read_stderr(r);
        if (fds[3].revents)
            (void)launch_read_progress(r);
        if (fds[4].revents)
            syscall_proxy_serve(&r->proxy, fds[4].revents);
        if (!e && fds[2].revents)
            e = read_report(r, report, &is_reported);
    }
    return e;
}

/* ---- the outcome ---- */

/* The record names only the files of the last attempt. */
static void note_lost_at_pause(struct run *r)
{
    const struct program_report *report = &r->task->report;

    remarks_report_lost(r);
    if (report->files || report->lost)
        note(r, xprintf("millrace: the next attempt will not find files such as %s; write them to {state}%s\n",
                        report->files ? report->files_names[0] : report->lost_names[0],
                        report->files ? ", or use --collect" : ""));
}

/* A program is continued only if it asks for that and has saved new state; otherwise it would repeat the same work. */
static bool has_paused(struct run *r, const struct guard_report *report, enum err *e)
{
    if (report->fault.err || !WIFEXITED(report->status) || WEXITSTATUS(report->status) != STATE_CONTINUED)
        return false;
    if (r->launch->collects || (r->launch->keeps && keeping_find(r)))
        *e = state_save_last(&r->state, &r->task->why);
    else
        *e = state_save(&r->state, &r->task->why);
    r->task->is_continued = !*e && r->state.is_new;
    if (r->task->is_continued && (r->launch->collects || r->launch->keeps))
        note_lost_at_pause(r);
    return *e || r->task->is_continued;
}

static enum err collect_output_folder(struct run *r)
{
    int      fd = openat(r->folder.fd, FOLDER_OUT, OPEN_FOLDER);
    int      inner;
    enum err e;

    if (fd < 0)
        return fault_set(&r->task->why, ERR_COMMAND, "the output folder: %s", strerror(errno));
    inner = openat(fd, LAUNCH_RESULT, OPEN_FOLDER);
    if (inner >= 0 && r->launch->may_be_folder) { /* the program created a folder in place of the output file */
        close(fd);
        fd = inner;
        r->is_out_folder = true;
    } else if (inner >= 0) {
        close(inner);
    }
    e = r->launch->collects ? collecting_finish(r, fd) : collect_folder(&r->collect, fd, r->launch->wants_tar);
    close(fd);
    return e;
}

static enum err run_to_end(struct run *r)
{
    struct guard_report report = {0};
    enum err            e;

    stop_allow(r, !r->launch->in_place); /* the guard gives such a run its grace, within its permit */
    e = follow(r, &report);
    if (e == ERR_TIMEOUT && !r->launch->in_place)
        stop_program(r);
    stop_allow(r, e == ERR_TIMEOUT);
    if (!e && has_paused(r, &report, &e))
        return e;
    if (!e && !report.fault.err && report.status)
        failed_files_show(r);
    if (!e)
        e = failure_of_status(r, &report);
    if (!e && r->command->output != OUTPUT_STDOUT)
        e = collect_output_folder(r);
    else if (!e && r->launch->collects)
        e = collecting_finish(r, -1);
    if (!e && r->launch->keeps)
        keeping_finish(r);
    if (!e && (r->launch->collects || r->launch->keeps)) {
        remarks_report_lost(r);
        remarks_report_temporary(r);
    }
    if (!e && (r->launch->sandbox || r->launch->in_place)) /* also of a build */
        remarks_report_stderr(r);
    if (e == ERR_COMMAND || e == ERR_MEMORY || e == ERR_TIMEOUT || e == ERR_RESULT_LARGE)
        failed_files_show(r);
    if (err_class(e) == ERR_CLASS_TRANSIENT && !stop_overdue_s(r) && !r->task->is_damaged)
        (void)state_save(&r->state, &(struct fault){0}); /* the next attempt resumes from this state */
    return e;
}

static struct copy_times choose_copy_times(const struct written_origin *origin)
{
    struct copy_times times = {.start = time(NULL) - 1}; /* no write of the program can result in this mtime */

    for (int i = 0; i < origin->data_count; i++)
        times.before_data = shared_time_before(origin->data[i].path, i ? times.before_data : times.start);
    return times;
}

enum err launch_start(struct run *r, struct task *task, const struct launch *launch, int jobs)
{
    enum err e;

    *r = (struct run){.task = task,
                      .launch = launch,
                      .command = launch->command,
                      .deadline_ms = INT64_MAX,
                      .checked_ms = mono_ms(),
                      .proxy = SYSCALL_PROXY_NONE,
                      .shm_socket = -1,
                      .leftovers = {.folder = -1, .work = -1},
                      .spool = {.rest = -1}};
    r->origin.sent = launch->sandbox ? launch->sandbox->program : NULL;
    if (launch->sandbox && launch->sandbox->data) {
        r->origin.data = launch->sandbox->data->entries;
        r->origin.data_count = launch->sandbox->data->entry_count;
        r->origin.has_mounts = sandbox_has_namespaces(launch->sandbox);
    }
    r->origin.copy_times = choose_copy_times(&r->origin);
    if (kept_copy_prepare(task, launch->cached, launch->is_checked, &r->origin.copy_times))
        return ERR_IO;
    memory_begin(r);
    r->start_ms = mono_ms();
    if (r->command->timeout_s)
        r->deadline_ms = r->start_ms + r->command->timeout_s * 1000;
    sandbox_find_system();
    e = folder_make(&r->folder, &task->why);
    if (e) {
        kept_copy_drop();
        return e;
    }
    disk_fault_begin(r);
    e = start(r, jobs);
    if (e) {
        e = integrity_after(r, e);
        syscall_proxy_close(&r->proxy);
        folder_remove(&r->folder);
        kept_copy_drop();
    }
    return e;
}

void launch_end(struct run *r)
{
    guard_end(&r->guard, &r->folder);
    kept_copy_prune();
    memory_publish_usage();
    syscall_proxy_close(&r->proxy);
    if (r->leftovers.folder >= 0)
        close(r->leftovers.folder);
    if (r->leftovers.work >= 0)
        close(r->leftovers.work);
    if (r->spool.rest >= 0)
        close(r->spool.rest);
    if (r->shm_socket >= 0)
        close(r->shm_socket);
    buf_free(&r->spool.head);
    buf_free(&r->failed_files);
    buf_free(&r->victim.candidates);
    buf_free(&r->buffers.threads);
    lost_free(&r->lost);
    lost_free(&r->written);
    proctree_free(&r->guard_tree);
    proctree_free(&r->warm_tree);
}

int launch_expire(void)
{
    int copy_ms = kept_copy_expire(), root_ms = root_cache_expire();

    folder_release();
    return copy_ms < 0 || (root_ms >= 0 && root_ms < copy_ms) ? root_ms : copy_ms;
}

enum err launch_run(struct task *task, const struct launch *launch)
{
    struct run r;
    enum err   e = launch_start(&r, task, launch, -1);

    task->report.is_unstarted = e != ERR_OK;
    if (e)
        return e;
    collect_open(&r.collect, task);
    if (launch->sandbox || launch->in_place) /* other programs have the umask 077, so their modes mean nothing */
        r.collect.closed = &task->report.closed;
    e = failure_end_report(&r, integrity_after(&r, run_to_end(&r)));
    if (e || task->is_continued)
        collect_drop(&r.collect);
    else
        collect_close(&r.collect, r.command->type);
    folder_hold(&r.folder, SANDBOX_WORK); /* until the worker has the answer */
    if (r.has_ended && !task->is_damaged && !task->report.disk.is_suspect)
        kept_copy_take_back(&r.folder);
    launch_end(&r);
    return e;
}

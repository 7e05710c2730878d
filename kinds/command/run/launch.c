/* SPDX-License-Identifier: Apache-2.0 */
/* launch.c - one run of a program, from the private folder to the result.
 *
 *   folder -> guard, program -> what it says is read until all have ended -> exit status -> what it made
 *
 * The guard sees to the end of it in every case (guard.h). What the program says to its standard error (and output,
 * where that is not the result) is read all the time and only the end of it kept: it cannot fill anything.
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/family.h"
#include "common/tape.h"
#include "kinds/command/run/collect.h"
#include "kinds/command/run/guard.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/spec/fill.h"
#include "kinds/command/run/progress.h"
#include "kinds/command/run/state.h"
#include "kinds/command/run/tail.h"

#define READ_BYTES (64UL * 1024)
#define MEMORY_MS 100   /* between two looks at the memory .. */
#define MEMORY_SHARE 20 /* .. of many processes so many times as long as one takes */
#define PATH_DEFAULT "/usr/local/bin:/usr/bin:/bin"
#define LANG_DEFAULT "C.UTF-8"

/* Where libraries look for the number of their threads: BLAS, OpenMP and what is made with it. */
#define THREAD_VARIABLES 3
static const char *const thread_variables[THREAD_VARIABLES] = {"OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS",
                                                               "MKL_NUM_THREADS"};

struct run {
    struct task          *task;
    const struct launch  *launch;
    const struct command *command;
    struct folder         folder;
    const struct warm    *warm; /* NULL: none runs it */
    struct guard          guard;
    struct collect        collect;
    struct tail           tail;
    struct progress       progress;
    struct state          state;
    bool                  is_binary;  /* what it writes to its standard output, as its result */
    int64_t               until_ms;   /* mono; INT64_MAX: the worker's limit alone */
    uint64_t              memory_max; /* bytes of all its processes together */
    int64_t               look_ms;    /* mono: at the memory again */
};

/* ---- what the program is given ---------------------------------------------------- */

static char *join(const char *name, const char *value)
{
    char *text;

    if (asprintf(&text, "%s=%s", name, value) < 0)
        abort();
    return text;
}

static bool is_listed(char *const *environment, const char *name)
{
    size_t len = strlen(name);

    for (char *const *e = environment; e && *e; e++)
        if (strncmp(*e, name, len) == 0 && (*e)[len] == '=')
            return true;
    return false;
}

/* Nothing of ours but a path and a language; owned. */
static char **make_environment(const struct run *r, const char *home)
{
    char *const *listed = r->command->environment;
    const char  *path = r->launch->path ? r->launch->path : getenv("PATH"), *lang = getenv("LANG");
    size_t       count = 0;
    char       **environment, **at;

    while (listed && listed[count])
        count++;
    at = environment = xcalloc(count + 6 + THREAD_VARIABLES, sizeof *environment);
    *at++ = join("HOME", home);
    if (asprintf(at++, "TMPDIR=%s/" FOLDER_TMP, home) < 0 ||
        asprintf(at++, "MILLRACE_STATE=%s/" FOLDER_STATE, home) < 0)
        abort();
    if (!is_listed(listed, "PATH"))
        *at++ = join("PATH", path && *path ? path : PATH_DEFAULT);
    if (!is_listed(listed, "LANG"))
        *at++ = join("LANG", lang && *lang ? lang : LANG_DEFAULT);
    for (int i = 0; i < THREAD_VARIABLES && r->task->cores; i++)
        if (!is_listed(listed, thread_variables[i]) && asprintf(at++, "%s=%d", thread_variables[i], r->task->cores) < 0)
            abort();
    for (size_t i = 0; i < count; i++)
        *at++ = xstrdup(listed[i]);
    return environment;
}

/* With the paths that stand for {in}, {out} and {state}; owned. */
static char **make_argv(const struct run *r, const char *home)
{
    const struct launch *l = r->launch;
    bool                 is_file_in = r->command->input == INPUT_FILE, is_file_out = r->command->output == OUTPUT_FILE;
    char                *in, *out, *state, **argv;

    if (asprintf(&in, "%s/" FOLDER_IN "%s%s", home, is_file_in ? "/" : "", is_file_in ? l->files->name : "") < 0 ||
        asprintf(&out, "%s/" FOLDER_OUT "%s", home, is_file_out ? "/" LAUNCH_RESULT : "") < 0 ||
        asprintf(&state, "%s/" FOLDER_STATE, home) < 0)
        abort();
    argv = l->argv(l, r->task->args, &(struct places){in, out, state});
    free(in);
    free(out);
    free(state);
    return argv;
}

/* Of each process. What the operator says of a program holds, whatever a job asks for. */
static uint64_t process_memory(const struct run *r)
{
    uint64_t listed = r->command->memory_max, asked = r->task->memory;

    if (listed && asked)
        return listed < asked ? listed : asked;
    return listed ? listed : r->memory_max;
}

static enum err start(struct run *r)
{
    const struct command *c = r->command;
    const char           *home = room_has_namespaces(r->launch->room) ? ROOM_HOME : r->folder.path;
    char                **argv = make_argv(r, home), **environment = make_environment(r, home);
    struct room           room = r->launch->room ? *r->launch->room : (struct room){0};
    struct guard_order    order = {.folder = &r->folder,
                                   .files = r->launch->files,
                                   .file_count = r->launch->file_count,
                                   .room = r->launch->room ? &room : NULL,
                                   .is_stdin = c->input == INPUT_STDIN,
                                   .is_stdout = c->output == OUTPUT_STDOUT,
                                   .argv = argv,
                                   .envp = environment,
                                   .walls = {.has_network = c->has_network,
                                             .memory_max = process_memory(r),
                                             .file_max = r->task->output_max,
                                             .keepers = {getppid(), getpid()}}};
    enum err              e = ERR_OK;

    room.folder = &r->folder;
    room.memory_max = r->memory_max;
    if (r->launch->environment)
        order.warm = r->warm = warm_find(r->launch->environment, argv);
    if (r->launch->prepare)
        e = r->launch->prepare(r->launch, &r->folder, &r->task->why);
    if (!e)
        e = state_restore(&r->state, r->task->keeper, &r->folder, &r->task->why);
    if (!e)
        e = guard_start(&r->guard, &order, &r->task->why);
    strings_free(argv);
    strings_free(environment);
    return e;
}

/* ---- while it runs ------------------------------------------------------------------ */

/* Reads what is there, if anything; sets *fd to -1 at its end. */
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

/* For who follows the job. Of a result only what is text. */
static void show(struct run *r, const char *bytes, size_t len, bool is_result)
{
    const char *end = is_result && !r->is_binary ? memchr(bytes, '\0', len) : NULL;

    if (!r->task->tape || (is_result && r->is_binary))
        return;
    r->is_binary |= end != NULL;
    tape_write(r->task->tape, r->task->tape_room, bytes, end ? (size_t)(end - bytes) : len);
}

static enum err take_output(struct run *r, int *fd, bool is_result)
{
    char   bytes[READ_BYTES];
    size_t len = read_pipe(fd, bytes);

    show(r, bytes, len, is_result);
    if (is_result)
        return len ? collect_write(&r->collect, bytes, len) : ERR_OK;
    tail_add(&r->tail, bytes, len);
    return ERR_OK;
}

static void take_progress(struct run *r)
{
    char   bytes[READ_BYTES];
    size_t len = read_pipe(&r->guard.progress, bytes);
    double value;

    if (progress_read(&r->progress, bytes, len, &value))
        atomic_store_explicit(r->task->progress, value, memory_order_relaxed);
}

static enum err refuse_time(struct run *r)
{
    char said[TAIL_BYTES + 1];

    tail_print(&r->tail, said);
    return fault_set(&r->task->why, ERR_TIMEOUT, "the program ran longer than the %lld s of the command %s%s%s",
                     (long long)r->command->timeout_s, r->command->name, *said ? ": " : "", said);
}

/* Of each process the kernel limits the memory, of all together we: its own way would be to end the container. */
static enum err look_at_memory(struct run *r)
{
    int64_t  now_ms = mono_ms();
    uint64_t bytes;

    if (now_ms < r->look_ms)
        return ERR_OK;
    bytes = family_memory(r->guard.pid, r->memory_max);
    if (r->warm) /* the program is a child of it */
        bytes += family_memory(r->warm->pid, r->memory_max);
    r->look_ms = mono_ms() + MEMORY_MS + MEMORY_SHARE * (mono_ms() - now_ms);
    if (bytes <= r->memory_max)
        return ERR_OK;
    return fault_set(&r->task->why, ERR_MEMORY,
                     "%s was ended at %llu MiB of memory, all its processes together; it may take %llu MiB (%s)",
                     r->command->name, (unsigned long long)bytes >> 20, (unsigned long long)r->memory_max >> 20,
                     r->task->memory ? "as its job asked for"
                                     : "MILLRACE_MEMORY_MAX for each core, or memory_mib where that is more");
}

/* Reads until all of the program's processes have ended, and then what they left in the pipes: who else may hold an end
 * of those, by way of a daemon, is not waited for. */
static enum err follow(struct run *r, struct guard_report *report)
{
    struct guard *g = &r->guard;
    bool          is_reported = false;

    while (!is_reported || g->out >= 0 || g->errors >= 0) {
        struct pollfd fds[] = {{.fd = g->out, .events = POLLIN},
                               {.fd = g->errors, .events = POLLIN},
                               {.fd = is_reported ? -1 : g->report, .events = POLLIN},
                               {.fd = is_reported ? -1 : g->progress, .events = POLLIN}};
        int64_t       left_ms = r->until_ms - mono_ms();
        enum err      e = ERR_OK;
        int           ready;

        if (left_ms <= 0 && !is_reported)
            return refuse_time(r);
        e = is_reported ? ERR_OK : look_at_memory(r);
        if (e)
            return e;
        if (state_is_due(&r->state))
            (void)state_keep(&r->state, &(struct fault){0}); /* what does not work out now may do so the next time */
        ready = poll(fds, sizeof fds / sizeof *fds, is_reported ? 0 : left_ms > MEMORY_MS ? MEMORY_MS : (int)left_ms);
        if (ready < 0)
            continue; /* interrupted */
        if (ready == 0 && is_reported)
            break;
        if (fds[0].revents)
            e = take_output(r, &g->out, true);
        if (!e && fds[1].revents)
            e = take_output(r, &g->errors, false);
        if (e)
            return e;
        if (fds[3].revents)
            take_progress(r);
        if (fds[2].revents && !guard_read_report(g, report))
            return fault_set(&r->task->why, ERR_EXECUTOR, "the process that watches over the program was killed");
        is_reported |= fds[2].revents != 0;
    }
    return ERR_OK;
}

/* ---- what came of it ------------------------------------------------------------------- */

/* It wants to be continued, and has left something new for that: else it would do the same again. */
static bool has_paused(struct run *r, const struct guard_report *report, enum err *e)
{
    if (report->fault.err || !WIFEXITED(report->status) || WEXITSTATUS(report->status) != STATE_CONTINUED)
        return false;
    *e = state_keep(&r->state, &r->task->why);
    r->task->is_continued = !*e && r->state.is_new;
    return *e || r->task->is_continued;
}

static enum err judge(struct run *r, const struct guard_report *report)
{
    struct fault *why = &r->task->why;
    int           status = report->status;
    int           code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    enum err      e = r->command->is_retry[code % EXIT_CODES] ? ERR_COMMAND_AGAIN : ERR_COMMAND;
    char          said[TAIL_BYTES + 1];

    if (report->fault.err) {
        *why = report->fault;
        return why->err;
    }
    if (!code)
        return ERR_OK;
    r->task->status = status;
    tail_print(&r->tail, said);
    if (!WIFSIGNALED(status))
        return fault_set(why, e, "%s exited with status %d%s%s", r->command->name, code, *said ? ": " : "", said);
    return fault_set(why, e, "%s was ended by signal %d (SIG%s)%s%s%s", r->command->name, WTERMSIG(status),
                     sigabbrev_np(WTERMSIG(status)) ? sigabbrev_np(WTERMSIG(status)) : "?",
                     WTERMSIG(status) == SIGXFSZ ? ": a file became larger than a result may be" : "",
                     *said ? ": " : "", said);
}

static enum err take_folder(struct run *r)
{
    int      fd = openat(r->folder.fd, FOLDER_OUT, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    int      inner;
    enum err e;

    if (fd < 0)
        return fault_set(&r->task->why, ERR_COMMAND, "the output folder: %s", strerror(errno));
    inner = openat(fd, LAUNCH_RESULT, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (inner >= 0 && r->launch->may_be_folder) { /* the program made one where it might have written a file */
        close(fd);
        fd = inner;
    } else if (inner >= 0) {
        close(inner);
    }
    e = collect_folder(&r->collect, fd, r->launch->wants_tar);
    close(fd);
    return e;
}

static enum err work(struct run *r)
{
    struct guard_report report = {0};
    enum err            e = follow(r, &report);

    if (!e && has_paused(r, &report, &e))
        return e;
    if (!e)
        e = judge(r, &report);
    if (!e && r->command->output != OUTPUT_STDOUT)
        e = take_folder(r);
    if (err_class(e) == ERR_CLASS_TRANSIENT)
        (void)state_keep(&r->state, &(struct fault){0}); /* the next attempt goes on from there */
    return e;
}

enum err launch_run(struct task *task, const struct launch *launch)
{
    struct run r = {.task = task, .launch = launch, .command = launch->command, .until_ms = INT64_MAX};
    enum err   e;

    r.memory_max = r.command->memory_max > task->memory_max ? r.command->memory_max : task->memory_max;
    if (task->memory)
        r.memory_max = task->memory;
    r.look_ms = mono_ms() + MEMORY_MS;
    if (r.command->timeout_s)
        r.until_ms = mono_ms() + r.command->timeout_s * 1000;
    e = folder_make(&r.folder, &task->why);
    if (e)
        return e;
    e = start(&r);
    if (e) {
        folder_remove(&r.folder);
        return e;
    }
    collect_open(&r.collect, task);
    e = work(&r);
    if (e || task->is_continued)
        collect_drop(&r.collect);
    else
        collect_close(&r.collect, r.command->type);
    guard_end(&r.guard, &r.folder);
    return e;
}

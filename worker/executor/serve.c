/* SPDX-License-Identifier: Apache-2.0 */
/* serve.c - see the header. */
#include "worker/executor/serve.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/sys/compat.h"
#include "kinds/batch.h"
#include "kinds/checkpoint_files.h"
#include "worker/executor/jail.h"

#define PASS_PARTS 16 /* jobs of a batch that advance together */
#define PASS_PART_BYTES (batch_round(sizeof(struct batch_done)) + BATCH_ALIGN) /* with a larger result it fails */

_Noreturn void serve_die(const char *program, const char *what, const char *detail)
{
    log_open(program, LOG_INFO);
    log_event(EVENT_EXECUTOR_ENDS, LOG_TEXT("step", what), LOG_TEXT("reason", detail));
    exit(EXIT_BROKEN);
}

void serve_arguments(int argc, char **argv, const char *program, const char *help)
{
    int       type = 0;
    socklen_t len = sizeof(type);

    if (argc == 2 && strcmp(argv[1], "--version") == 0) {
        printf("%s " MILLRACE_VERSION "\n", program);
        exit(EXIT_SUCCESS);
    }
    if (argc == 2 && strcmp(argv[1], "--help") == 0) {
        printf("%s " MILLRACE_VERSION ": computes jobs for millrace-worker, which starts it.\n%s", program, help);
        exit(EXIT_SUCCESS);
    }
    if (argc > 1 || getsockopt(EXECUTOR_FD, SOL_SOCKET, SO_TYPE, &type, &len) || type != SOCK_SEQPACKET) {
        fprintf(stderr, "%s is started by millrace-worker, not by hand; see --help\n", program);
        exit(EXIT_USAGE);
    }
}

/* ---- frames ------------------------------------------------------------- */

/* The descriptors that came with a message; returns how many, or -1 when there is anything else beside it. */
static int take_descriptors(struct msghdr *msg, int fds[FRAME_FDS])
{
    struct cmsghdr *c = CMSG_FIRSTHDR(msg);
    size_t          bytes;

    if (!c)
        return 0;
    bytes = c->cmsg_len - CMSG_LEN(0);
    if ((msg->msg_flags & MSG_CTRUNC) || c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS ||
        bytes > FRAME_FDS * sizeof(int))
        return -1;
    memcpy(fds, CMSG_DATA(c), bytes);
    return (int)(bytes / sizeof(int));
}

/* One frame of exactly len bytes, and the descriptors that come with it; returns how many. Ends the process when the
 * worker is gone or sends anything else. */
static int receive(const struct server *x, void *frame, size_t len, int fds[FRAME_FDS])
{
    union {
        struct cmsghdr head;
        char           room[CMSG_SPACE(FRAME_FDS * sizeof(int))];
    } control;
    struct iovec  iov = {.iov_base = frame, .iov_len = len};
    struct msghdr msg = {
        .msg_iov = &iov, .msg_iovlen = 1, .msg_control = control.room, .msg_controllen = sizeof(control.room)};
    ssize_t got;
    int     count;

    do
        got = recvmsg(EXECUTOR_FD, &msg, MSG_CMSG_CLOEXEC);
    while (got < 0 && errno == EINTR);
    if (got == 0 || (got < 0 && errno == ECONNRESET))
        exit(EXIT_SUCCESS);
    if (got < 0)
        serve_die(x->program, "recvmsg", strerror(errno));
    if ((size_t)got != len || (msg.msg_flags & MSG_TRUNC))
        serve_die(x->program, "protocol", "a frame of the wrong size");
    count = take_descriptors(&msg, fds);
    if (count < 0)
        serve_die(x->program, "protocol", "more with a frame than descriptors");
    return count;
}

static void send_frame(const struct server *x, const void *frame, size_t len)
{
    ssize_t sent;

    do
        sent = send(EXECUTOR_FD, frame, len, MSG_NOSIGNAL);
    while (sent < 0 && errno == EINTR);
    if (sent < 0 && (errno == EPIPE || errno == ECONNRESET))
        exit(EXIT_SUCCESS);
    if (sent < 0)
        serve_die(x->program, "send", strerror(errno));
}

static _Atomic int64_t *sigterm_ms; /* in the shared memory, for worker/slot/interrupt.c */

static void note_sigterm(int number)
{
    (void)number;
    atomic_store(sigterm_ms, mono_ms());
}

void serve_greet(struct server *x, const char *program)
{
    struct fault why;
    int          fds[FRAME_FDS], fd_count;

    *x = (struct server){.program = program};
    compat_close_range(EXECUTOR_FD + 1, ~0U); /* inherited ones: posix_spawn can close them only since glibc 2.34 */
    if (jail_tie_to_parent(EXECUTOR_FD, &why))
        serve_die(program, "start", why.detail);
    jail_raise_oom_score();
    fd_count = receive(x, &x->hello, sizeof(x->hello), fds);
    if (fd_count < 1 || fd_count > HELLO_FDS_MAX || x->hello.type != FRAME_HELLO || !x->hello.threads ||
        !x->hello.positions || x->hello.positions > POSITIONS_MAX)
        serve_die(program, "protocol", "expected hello with its descriptors");
    for (int i = 0, next = 1; i < LISTS; i++)
        x->lists[i] = x->hello.lists >> i & 1 && next < fd_count ? fds[next++] : -1;
    x->map = mmap(NULL, x->hello.positions * frame_map_bytes(x->hello.inline_max, x->hello.ringbuf_bytes),
                  PROT_READ | PROT_WRITE, MAP_SHARED, fds[0], 0);
    if (x->map == MAP_FAILED)
        serve_die(program, "mmap", strerror(errno));
    close(fds[0]);
    x->shared = (struct frame_shared *)x->map;
    sigterm_ms = &x->shared->sigterm_ms;
    sigaction(SIGTERM, &(struct sigaction){.sa_handler = note_sigterm, .sa_flags = SA_RESTART}, NULL);
}

/* ---- what a program leaves ------------------------------------------------- */

static int ask_for_file(const struct server *x, enum frame_type type)
{
    struct frame_room room = {.type = type};
    int               fds[FRAME_FDS], fd_count;

    send_frame(x, &room, sizeof(room));
    fd_count = receive(x, &room, sizeof(room), fds);
    if (room.type != type || fd_count > 1)
        serve_die(x->program, "protocol", "expected a file for a result, or for the state of a program");
    return fd_count ? fds[0] : -1;
}

static int ask_for_room(void *ctx) { return ask_for_file(ctx, FRAME_ROOM); }
static int ask_for_output(void *ctx) { return ask_for_file(ctx, FRAME_OUTPUT); }

static void tell_kept(void *ctx, uint64_t bytes, const char *sum, bool is_files)
{
    struct frame_kept kept = {.type = FRAME_KEPT, .is_new = sum != NULL, .is_files = is_files, .bytes = bytes};

    if (sum)
        memcpy(kept.sum, sum, sizeof(kept.sum));
    send_frame(ctx, &kept, sizeof(kept));
}

static void tell_state(void *ctx, uint64_t bytes, const char *sum) { tell_kept(ctx, bytes, sum, false); }
static void tell_files(void *ctx, uint64_t bytes, const char *sum) { tell_kept(ctx, bytes, sum, true); }

static struct checkpoint_files describe_checkpoint(const struct server *x, const struct frame_job *job, const int *fds)
{
    struct checkpoint_files files = {.restore_fd = job->has_state ? fds[job->blob_count] : -1,
                                     .restore_bytes = job->state_bytes,
                                     .bytes_max = job->output_max,
                                     .is_requested = &x->shared->is_wished,
                                     .ctx = (void *)x,
                                     .create = ask_for_room,
                                     .commit = tell_state,
                                     .commit_files = tell_files};

    memcpy(files.restore_sum, job->state_sum, sizeof(files.restore_sum));
    return files;
}

/* ---- jobs ------------------------------------------------------------------ */

struct task serve_task(const struct server *x, const struct args *args)
{
    return (struct task){.args = args,
                         .commands = x->listed[LIST_OF_COMMANDS],
                         .environments = x->listed[LIST_OF_ENVIRONMENTS],
                         .package_limits = &x->hello.packages,
                         .refs = "",
                         .output_fd = -1,
                         .memory_max = x->hello.memory_max,
                         .threads = (int)x->hello.threads,
                         .crew = x->crew,
                         .ringbuf =
                             x->hello.ringbuf_bytes ? (void *)(x->map + frame_ringbuf_at(x->hello.inline_max)) : NULL,
                         .ringbuf_bytes = x->hello.ringbuf_bytes,
                         .progress = &x->shared->progress};
}

struct frame_shared *serve_position(const struct server *x, uint32_t position)
{
    return (void *)(x->map + position * frame_map_bytes(x->hello.inline_max, x->hello.ringbuf_bytes));
}

struct task serve_describe(const struct server *x, const struct frame_job *job, const int *fds)
{
    struct task          task = serve_task(x, &job->args);
    bool                 is_open_ended = kinds[job->kind]->is_open_ended;
    struct frame_shared *shared = serve_position(x, job->position);

    task.input = (char *)shared + frame_input_at();
    task.input_len = job->input_len;
    task.refs = job->refs;
    task.overdue_s = &shared->overdue_s;
    task.blob_count = (int)job->blob_count;
    memcpy(task.blob_fds, fds, job->blob_count * sizeof(*fds));
    memcpy(task.blob_bytes, job->blob_bytes, sizeof(task.blob_bytes));
    if (job->has_output)
        task.output_fd = fds[job->blob_count + job->has_state];
    task.output_max = job->output_max;
    task.is_synced = atomic_load_explicit(&shared->is_synced, memory_order_relaxed);
    task.progress = &shared->progress;
    task.ready_ms = &shared->ready_ms;
    task.memory_use = &shared->memory_use;
    task.can_stop = &shared->can_stop;
    task.asleep_ms = &shared->asleep_ms;
    task.permit = shared->permit.attempt ? &shared->permit : NULL;
    task.checkpoint = &shared->checkpoint;
    task.cores = (int)job->cores;
    task.memory_max *= job->cores ? job->cores : 1; /* each is a slot, and brings its memory */
    task.memory = job->memory;
    task.memory_ceiling = job->memory_ceiling;
    if (!job->has_output || is_open_ended)
        task.output = (char *)shared + frame_output_at(x->hello.inline_max);
    if (is_open_ended)
        task.room_max = x->hello.inline_max;
    else if (!job->has_output)
        task.output_max = frame_output_max(x->hello.inline_max);
    return task;
}

void serve_close_files(const struct frame_job *job, const int *fds)
{
    for (uint32_t i = 0; i < job->blob_count + job->has_state + job->has_output; i++)
        close(fds[i]);
}

void serve_answer(const struct server *x, const struct frame_job *job, const struct task *task, enum err e)
{
    struct frame_done done = {.type = FRAME_DONE, .err = e, .position = job->position, .report = task->report};

    done.output_len = task->output_len;
    if (e) {
        done.why = task->why;
        done.is_damaged = task->is_damaged;
        done.status = task->is_damaged ? 0 : task->status;
    } else if (task->is_continued) {
        done.is_continued = 1;
    } else {
        done.is_file = task->is_file;
        done.is_kept = task->is_kept;
        done.start_ms = task->start_ms > 0 ? (uint32_t)task->start_ms : 0;
        memcpy(done.media, task->type, sizeof(done.media));
        memcpy(done.sum, task->sum, sizeof(done.sum));
        memcpy(done.verified, task->verified, sizeof(done.verified));
    }
    send_frame(x, &done, sizeof(done));
}

static void run_job(struct server *x, const struct frame_job *job, const int *fds)
{
    struct task             task = serve_describe(x, job, fds);
    struct checkpoint_files checkpoint_files = describe_checkpoint(x, job, fds);
    enum err                e;

    task.sender = job->process.sender;
    if (atomic_load_explicit(&x->shared->may_create_output, memory_order_relaxed))
        task.create_output = ask_for_output;
    task.ctx = x;
    if (*job->process.token)
        task.process = &job->process;
    else
        task.checkpoint_files = &checkpoint_files;
    if (x->is_keeping && !task.process)
        x->keeper->end();
    atomic_store_explicit(task.progress, 0.0, memory_order_relaxed);
    e = task_runs[job->kind](&task);
    if (x->is_keeping && !task.is_kept)
        x->keeper->end();
    x->is_keeping = task.is_kept;
    if (!job->has_output && task.output_fd >= 0)
        close(task.output_fd);
    serve_close_files(job, fds);
    serve_answer(x, job, &task, e);
}

static void release(struct server *x)
{
    if (!x->is_keeping)
        return; /* it has ended meanwhile, and the worker has been told */
    x->keeper->end();
    x->is_keeping = false;
    send_frame(x, &(struct frame_release){FRAME_RELEASE}, sizeof(struct frame_release));
}

/* One job of a batch; returns the bytes of its answer. room: for that. */
static uint64_t run_part(uint32_t kind, struct task *task, char *out, uint64_t room)
{
    struct batch_done done = {.bytes = batch_round(sizeof(done))};

    if (room < done.bytes)
        return 0;
    task->output = out + done.bytes;
    task->output_max = room - done.bytes;
    if (task_runs[kind](task) == ERR_OK) {
        done.is_done = 1;
        done.output_len = task->output_len;
        done.bytes += batch_round(task->output_len);
        memcpy(done.verified, task->verified, sizeof(done.verified));
    }
    memcpy(out, &done, sizeof(done));
    return done.bytes;
}

/* The same for several that advance together; each has PASS_PART_BYTES. */
static uint64_t run_parts(const struct server *x, struct task *tasks, uint32_t count, char *out)
{
    for (uint32_t i = 0; i < count; i++) {
        tasks[i].output = out + i * PASS_PART_BYTES + batch_round(sizeof(struct batch_done));
        tasks[i].output_max = BATCH_ALIGN;
    }
    pass_run_all(x, tasks, count);
    for (uint32_t i = 0; i < count; i++) {
        struct batch_done done = {
            .bytes = PASS_PART_BYTES, .output_len = tasks[i].output_len, .is_done = tasks[i].output_len > 0};

        memcpy(out + i * PASS_PART_BYTES, &done, sizeof(done));
    }
    return count * PASS_PART_BYTES;
}

/* How many of the `left` jobs of a batch are computed next. room: for their answers. */
static uint32_t count_next(const struct server *x, uint32_t kind, uint32_t left, uint64_t room)
{
    uint32_t count = left < PASS_PARTS ? left : PASS_PARTS;

    return x->pass && kind == x->pass->kind && count * PASS_PART_BYTES <= room ? count : 1;
}

/* Several jobs: what there is no room for has no answer. */
static void run_batch(const struct server *x, const struct frame_job *job)
{
    static struct args args[PASS_PARTS];
    static struct task tasks[PASS_PARTS];
    struct frame_done  done = {.type = FRAME_DONE};
    const char        *in = x->map + frame_input_at();
    char              *out = x->map + frame_output_at(x->hello.inline_max);
    uint64_t           read = 0, room = frame_output_max(x->hello.inline_max);

    for (uint32_t left = job->batch, count; left > 0; left -= count) {
        count = count_next(x, job->kind, left, room - done.output_len);
        for (uint32_t i = 0; i < count; i++) {
            uint64_t took;

            tasks[i] = serve_task(x, &args[i]);
            took = batch_take(in + read, job->input_len - read, &args[i], &tasks[i].input, &tasks[i].input_len);
            if (!took)
                serve_die(x->program, "protocol", "a batch that cannot be read");
            read += took;
        }
        done.output_len += count > 1 ? run_parts(x, tasks, count, out + done.output_len)
                                     : run_part(job->kind, tasks, out + done.output_len, room - done.output_len);
    }
    send_frame(x, &done, sizeof(done));
}

static bool is_for_pass(const struct server *x, const struct frame_job *job)
{
    return x->pass && job->kind == x->pass->kind && !job->batch;
}

static bool makes_sense(const struct server *x, const struct frame_job *job, int fd_count)
{
    const struct process_order *p = &job->process;

    if (job->type == FRAME_RELEASE)
        return x->keeper && !fd_count;
    if (!memchr(p->sender, '\0', sizeof(p->sender)) || !memchr(p->token, '\0', sizeof(p->token)) ||
        !memchr(p->job, '\0', sizeof(p->job)))
        return false;
    return job->type == FRAME_JOB && job->kind < KIND_COUNT && task_runs[job->kind] &&
           job->position < (is_for_pass(x, job) ? x->hello.positions : 1) && job->input_len <= x->hello.inline_max &&
           job->blob_count <= INPUT_BLOBS_MAX && job->has_state <= 1 && job->has_output <= 1 &&
           fd_count == (int)(job->blob_count + job->has_state + job->has_output) && (!job->batch || !fd_count) &&
           memchr(job->refs, '\0', sizeof(job->refs)) && memchr(job->state_sum, '\0', sizeof(job->state_sum));
}

void serve_receive(const struct server *x, struct frame_job *job, int fds[FRAME_FDS])
{
    int fd_count = receive(x, job, sizeof(*job), fds);

    if (!makes_sense(x, job, fd_count))
        serve_die(x->program, "protocol", "expected a job");
}

/* Returns when a frame has arrived, or nothing is left to expire. */
static void expire_while_idle(const struct server *x)
{
    struct pollfd frame = {.fd = EXECUTOR_FD, .events = POLLIN};
    int           wait_ms;

    while (x->expire && (wait_ms = x->expire()) >= 0 && poll(&frame, 1, wait_ms) < 1)
        continue;
}

_Noreturn void serve_jobs(struct server *x, const char *kernel)
{
    struct frame_ready ready = {.type = FRAME_READY, .pid = (uint32_t)getpid()};
    struct frame_job   job;
    int                fds[FRAME_FDS];

    snprintf(ready.kernel, sizeof(ready.kernel), "%s", kernel);
    send_frame(x, &ready, sizeof(ready));
    for (;;) {
        if (x->is_keeping && !x->keeper->wait(EXECUTOR_FD))
            release(x);
        expire_while_idle(x);
        serve_receive(x, &job, fds);
        if (job.type == FRAME_RELEASE)
            release(x);
        else if (job.batch)
            run_batch(x, &job);
        else if (is_for_pass(x, &job))
            pass_serve(x, &job, fds);
        else
            run_job(x, &job, fds);
    }
}

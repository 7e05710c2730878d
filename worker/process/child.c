/* SPDX-License-Identifier: Apache-2.0 */
/* child.c - starts, feeds, kills and reaps the executor of a slot.
 *
 * The executor gets nothing it could betray: of our descriptors only its end
 * of the socket pair (and by it the shared memory), of our environment only a
 * few harmless names, none of our settings.
 */
#include "worker/process/child.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/str.h"
#include "common/sys/io.h"
#include "common/sys/proctree.h"

#define READY_DEADLINE_MS 10000
#define DYING_MS 1000
#define REAP_US 200
#define SWEEP_MS 10000
#define MAPPINGS_PER_BLOB 2               /* both operands may lie in the same one */
#define LOOK_JOBS 1000                    /* the size of a READY executor is looked at after so many jobs */
#define LOOK_MS 10000                     /* or so long */
#define GROWTH_BYTES (256 * 1024 * 1024L) /* more than this above the first look: it leaks */

/* Names that pass into the executor's environment. */
static const char *const passed_names[] = {"PATH",
                                           "LANG",
                                           "LC_ALL",
                                           "TZ",
                                           "TMPDIR",
                                           "LD_LIBRARY_PATH",
                                           "ASAN_OPTIONS",
                                           "UBSAN_OPTIONS",
                                           "TSAN_OPTIONS",
                                           "LSAN_OPTIONS",
                                           "CUDA_VISIBLE_DEVICES"};
#define PASSED_COUNT (sizeof passed_names / sizeof *passed_names)

/* Threads of the matrix library that have nothing to do: or they would turn in a loop for 2^26 cycles, on the CPU that
 * another thread of the executor has work for. */
#define SLEEP_AT_ONCE "OPENBLAS_THREAD_TIMEOUT=4"

static size_t position_bytes(const struct child_config *config)
{
    return frame_map_bytes(config->inline_max, config->ringbuf_bytes);
}

/* Sealed in size: an executor that shrank it could kill us by SIGBUS. Returns -1 with errno. */
static int create_memory(size_t bytes)
{
    int fd = memfd_create("millrace-job", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    if (fd < 0 || (!ftruncate(fd, (off_t)bytes) && !fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)))
        return fd;
    close(fd);
    return -1;
}

enum err child_open(struct child *c, const struct child_config *config, const struct child_events *events, void *ctx,
                    struct fault *why)
{
    size_t bytes = (size_t)config->positions * position_bytes(config);

    *c = (struct child){.config = config, .events = events, .ctx = ctx, .fd = -1, .memfd = -1};
    c->memfd = create_memory(bytes);
    if (c->memfd < 0)
        return fault_set(why, ERR_IO, "shared memory of %zu bytes: %s", bytes, strerror(errno));
    c->shared = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, c->memfd, 0);
    if (c->shared == MAP_FAILED) {
        c->shared = NULL;
        return fault_set(why, ERR_IO, "mapping %zu bytes: %s", bytes, strerror(errno));
    }
    return ERR_OK;
}

static void free_poll(uv_handle_t *poll) { free(poll); }

/* Ends our side of the socket; the loop frees the handle later. */
static void disconnect(struct child *c)
{
    if (c->poll)
        uv_close((uv_handle_t *)c->poll, free_poll);
    c->poll = NULL;
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
}

void child_close(struct child *c, int64_t deadline_ms)
{
    if (c->pid > 0) {
        kill(c->pid, SIGKILL);
        while (waitpid(c->pid, NULL, WNOHANG) == 0 && mono_ms() < deadline_ms)
            usleep(REAP_US);
    }
    c->pid = 0;
    disconnect(c);
    if (c->shared)
        munmap(c->shared, (size_t)c->config->positions * position_bytes(c->config));
    if (c->memfd >= 0)
        close(c->memfd);
    c->shared = NULL;
    c->memfd = -1;
}

/* ---- what it says ------------------------------------------------------- */

/* Resident bytes of the process, 0 when they cannot be read. */
static int64_t rss_bytes(pid_t pid)
{
    char    path[64];
    int64_t pages = 0;

    snprintf(path, sizeof path, "/proc/%d/statm", (int)pid);
    FILE *f = fopen(path, "re");
    if (f && fscanf(f, "%*d %" SCNd64, &pages) != 1)
        pages = 0;
    if (f)
        fclose(f);
    return pages * sysconf(_SC_PAGESIZE);
}

union frame {
    uint32_t           type;
    struct frame_room  room;
    struct frame_kept  kept;
    struct frame_ready ready;
    struct frame_done  done;
};

static void take_ready(struct child *c, struct frame_ready *ready)
{
    struct rlimit space;

    ready->kernel[sizeof ready->kernel - 1] = '\0';
    c->state = CHILD_READY;
    c->rss_first = rss_bytes(c->pid);
    c->space = prlimit(c->pid, RLIMIT_AS, NULL, &space) == 0 ? space.rlim_cur : RLIM_INFINITY;
    c->looked_ms = c->needed_ms = mono_ms();
    log_event(EVENT_EXECUTOR_READY, LOG_INT("executor_pid", c->pid), LOG_INT("start_ms", mono_ms() - c->start_ms));
    c->events->ready(c->ctx, c, ready->kernel);
}

static bool set_limit(struct child *c, __rlimit_resource_t resource, uint64_t value)
{
    struct rlimit now;

    if (prlimit(c->pid, resource, NULL, &now) != 0)
        return false;
    now.rlim_cur = value < now.rlim_max ? value : now.rlim_max;
    return prlimit(c->pid, resource, &now, NULL) == 0;
}

/* What has been answered stays as it is: whoever keeps the descriptor of a result writes to it no more. */
static void end_writing(struct child *c)
{
    if (c->is_lent)
        (void)set_limit(c, RLIMIT_FSIZE, 0); /* fails only where nobody is left to write */
}

static bool send_frame(struct child *c, const void *frame, size_t len, const int *fds, int fd_count);

void child_give_file(struct child *c, int fd)
{
    struct frame_room answer = {c->asked};

    c->asked = 0;
    if (answer.type && c->state == CHILD_BUSY && !send_frame(c, &answer, sizeof answer, &fd, fd >= 0))
        kill(c->pid, SIGKILL); /* its end is noticed */
}

static void take_request(struct child *c, enum frame_type type)
{
    c->asked = type;
    if (type == FRAME_ROOM)
        c->events->room(c->ctx, c);
    else
        c->events->output(c->ctx, c);
}

static bool has_job(const struct child *c) { return c && (c->state == CHILD_BUSY || c->state == CHILD_LEAVING); }

static void take_done(struct child *process, const struct frame_done *done)
{
    struct child *c = done->position == 0              ? process
                      : done->position < POSITIONS_MAX ? process->sharers[done->position]
                                                       : NULL;
    struct fault  why;

    if (!has_job(c)) {
        child_kill(process, KILL_GARBLED);
        return;
    }
    c->state = CHILD_READY;
    c->keeping = done->is_kept && *c->process.token ? KEEPING_PROCESS : KEEPING_NOTHING;
    c->process_start_ms = done->start_ms;
    process->failures = 0;
    process->jobs += c->given;
    end_writing(process);
    if (c->killed == KILL_NOT) {
        c->events->done(c->ctx, c, done);
        return;
    }
    outcome_of_end(0, c->killed, c->limit_s, &why);
    c->killed = KILL_NOT;
    c->status = 0;
    c->events->ended(c->ctx, c, &why, 0);
}

static void take_frame(struct child *c, union frame *frame, size_t len)
{
    if (c->state == CHILD_STARTING && len == sizeof frame->ready && frame->type == FRAME_READY) {
        take_ready(c, &frame->ready);
    } else if (len == sizeof frame->done && frame->type == FRAME_DONE) {
        take_done(c, &frame->done);
    } else if (c->state == CHILD_BUSY && !c->asked && len == sizeof frame->room &&
               (frame->type == FRAME_ROOM || frame->type == FRAME_OUTPUT)) {
        take_request(c, frame->type);
    } else if (c->state == CHILD_BUSY && len == sizeof frame->kept && frame->type == FRAME_KEPT) {
        c->events->kept(c->ctx, c, &frame->kept);
    } else if (c->keeping && len == sizeof(struct frame_release) && frame->type == FRAME_RELEASE) {
        c->keeping = KEEPING_NOTHING;
        c->events->released(c->ctx, c);
    } else { /* a job that is being stopped gets no file */
        child_kill(c, c->state == CHILD_LEAVING ? c->killed : KILL_GARBLED);
    }
}

/* Reads one frame if there is one. Returns false when the other end is gone. */
static bool read_frame(struct child *c)
{
    union frame frame;
    ssize_t     len = recv(c->fd, &frame, sizeof frame, MSG_DONTWAIT | MSG_TRUNC);

    if (len > 0)
        take_frame(c, &frame, (size_t)len);
    return len > 0 || (len < 0 && (errno == EAGAIN || errno == EINTR));
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    struct child *c = poll->data;

    (void)status;
    (void)events;
    if (!read_frame(c)) {
        uv_poll_stop(c->poll);
        kill(c->pid, SIGKILL); /* no effect on what is ending already: its status is fixed by then */
    }
}

/* ---- what it is told ---------------------------------------------------- */

/* One frame with its descriptors, at most FRAME_FDS. Room in the socket is certain: one frame for each position. */
static bool send_frame(struct child *c, const void *frame, size_t len, const int *fds, int fd_count)
{
    union {
        struct cmsghdr header; /* for its alignment */
        char           room[CMSG_SPACE(FRAME_FDS * sizeof(int))];
    } control = {0};
    size_t        fd_bytes = (size_t)fd_count * sizeof(int);
    struct iovec  part = {(void *)frame, len};
    struct msghdr m = {.msg_iov = &part, .msg_iovlen = 1};

    if (fd_count > 0) {
        m.msg_control = control.room;
        m.msg_controllen = CMSG_SPACE(fd_bytes);
        control.header.cmsg_level = SOL_SOCKET;
        control.header.cmsg_type = SCM_RIGHTS;
        control.header.cmsg_len = CMSG_LEN(fd_bytes);
        memcpy(CMSG_DATA(&control.header), fds, fd_bytes);
    }
    return sendmsg(c->fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT) == (ssize_t)len;
}

/* A sweep visits the folders of all running jobs, so of many executors that start together only the first does it, and
 * one whose predecessor has died. */
static bool claim_sweep(const struct child *c)
{
    int64_t *due_ms = c->config->sweep_ms;

    if (!due_ms || (!c->failures && mono_ms() < *due_ms))
        return false;
    *due_ms = mono_ms() + SWEEP_MS;
    return true;
}

/* The first frame, the shared memory and the lists lie in the socket before the process exists. */
static bool send_hello(struct child *c)
{
    struct frame_hello hello = {.type = FRAME_HELLO,
                                .threads = (uint32_t)c->config->threads,
                                .inline_max = c->config->inline_max,
                                .memory_max = c->config->memory_max,
                                .ringbuf_bytes = c->config->ringbuf_bytes,
                                .positions = (uint64_t)c->config->positions,
                                .packages = c->config->packages,
                                .sweeps = claim_sweep(c)};
    int                fds[HELLO_FDS_MAX] = {c->memfd}, count = 1;

    for (int i = 0; c->config->lists && i < LISTS; i++)
        if (c->config->lists[i] >= 0) {
            hello.lists |= UINT64_C(1) << i;
            fds[count++] = c->config->lists[i];
        }
    return send_frame(c, &hello, sizeof hello, fds, count);
}

/* ---- start ---------------------------------------------------------------- */

/* With the executor's descriptors and environment; 0 or an errno. */
static int spawn_executor(struct child *c, int theirs)
{
    char   threads[48];
    char  *argv[] = {(char *)c->config->path, NULL};
    size_t more = strings_count(c->config->more_variables);
    char **variables = xcalloc(more + PASSED_COUNT + 4, sizeof *variables);
    char **environment = variables + more;
    char  *owned[PASSED_COUNT];
    int    count = 0, error;

    for (size_t i = 0; i < more; i++)
        variables[i] = c->config->more_variables[i];
    for (size_t i = 0; i < PASSED_COUNT; i++) {
        const char *value = getenv(passed_names[i]);
        if (value && asprintf(&owned[count], "%s=%s", passed_names[i], value) >= 0) {
            environment[count] = owned[count];
            count++;
        }
    }
    snprintf(threads, sizeof threads, "OPENBLAS_NUM_THREADS=%d", c->config->threads);
    environment[count] = threads;
    environment[count + 1] = (char *)SLEEP_AT_ONCE;
    environment[count + 2] = c->config->variable[0] ? (char *)c->config->variable : NULL;
    environment[count + 3] = NULL;

    /* A session of its own: a Ctrl-C at the terminal is for the worker, which lets jobs finish. */
    error = spawn(c->config->spawner,
                  &(struct spawn_order){.path = c->config->path,
                                        .argv = argv,
                                        .variables = variables,
                                        .fds = {-1, STDERR_FILENO, STDERR_FILENO, [EXECUTOR_FD] = theirs},
                                        .has_session = true},
                  &c->pid);
    free(variables);
    while (count > 0)
        free(owned[--count]);
    return error;
}

/* After an end, or a start that failed: when to start again, if it is not to sleep. */
static int64_t plan_restart(struct child *c, bool is_abnormal, int64_t now_ms)
{
    int64_t wait_ms;

    c->failures = is_abnormal ? c->failures + 1 : 0;
    wait_ms = outcome_restart_ms(c->failures);
    c->state = c->killed == KILL_REST ? CHILD_ASLEEP : CHILD_ABSENT;
    c->start_ms = now_ms + wait_ms;
    return wait_ms;
}

static void fail_start(struct child *c, const char *step, int error, int64_t now_ms)
{
    int64_t restart_ms;

    c->pid = 0;
    disconnect(c);
    restart_ms = plan_restart(c, true, now_ms);
    log_event(EVENT_EXECUTOR_CANNOT_START, LOG_TEXT("path", c->config->path), LOG_TEXT("step", step),
              LOG_TEXT("reason", strerror(error)), LOG_INT("again_ms", restart_ms));
}

bool child_start(struct child *c, int64_t now_ms)
{
    int pair[2], error;

    if (c->state > CHILD_ABSENT || now_ms < c->start_ms)
        return true;
    c->killed = KILL_NOT;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair) != 0) {
        fail_start(c, "socketpair", errno, now_ms);
        return false;
    }
    c->fd = pair[0];
    (void)setsockopt(c->fd, SOL_SOCKET, SO_SNDBUF, &(int){2 * POSITIONS_MAX * sizeof(struct frame_job)}, sizeof(int));
    c->jobs = c->looked_jobs = 0;
    error = send_hello(c) ? spawn_executor(c, pair[1]) : errno;
    close(pair[1]);
    if (error) {
        fail_start(c, "exec", error, now_ms);
        return false;
    }
    c->state = CHILD_STARTING;
    c->start_ms = now_ms;
    c->poll = xmalloc(sizeof *c->poll);
    uv_poll_init(c->config->loop, c->poll, c->fd);
    c->poll->data = c;
    uv_poll_start(c->poll, UV_READABLE, on_readable);
    return true;
}

bool child_is_held_back(const struct child *c, int64_t now_ms)
{
    return c->state == CHILD_ABSENT && now_ms < c->start_ms;
}

bool child_is_failing(const struct child *c) { return c->failures > 0 && !child_is_up(c); }

bool child_is_at_hand(const struct child *c) { return c->state == CHILD_READY || c->state == CHILD_ASLEEP; }

bool child_is_up(const struct child *c) { return c->state == CHILD_READY || has_job(c); }

/* ---- sharers --------------------------------------------------------------- */

void child_join(struct child *c, struct child *carrier, int position, void *ctx)
{
    *c = (struct child){.config = carrier->config,
                        .events = carrier->events,
                        .ctx = ctx,
                        .state = CHILD_READY,
                        .carrier = carrier,
                        .position = position,
                        .shared = (char *)carrier->shared + (size_t)position * position_bytes(carrier->config)};
    carrier->sharers[position] = c;
    carrier->sharer_count++;
}

void child_leave(struct child *c)
{
    c->carrier->sharers[c->position] = NULL;
    c->carrier->sharer_count--;
    *c = (struct child){0};
}

pid_t child_pid(const struct child *c) { return c->carrier ? c->carrier->pid : c->pid; }

/* The process is gone. They have no position in the next one. */
static void end_sharers(const struct child *carrier, int status)
{
    for (int position = 1; position < POSITIONS_MAX; position++) {
        struct child *c = carrier->sharers[position];
        struct fault  why;

        if (!c)
            continue;
        outcome_of_end(status, c->killed, c->limit_s, &why);
        c->state = CHILD_DYING;
        c->status = status;
        c->events->ended(c->ctx, c, &why, 0);
    }
}

/* ---- jobs ----------------------------------------------------------------- */

/* What the jail leaves an executor does for inline jobs. One with blobs maps its operands, which costs addresses,
 * and writes a file; the limits are lent to it for the job, from out here, for it cannot change them itself. */
static bool lend_limits(struct child *c, const struct child_job *job)
{
    bool     may_write = job->output_fd >= 0 || job->may_create_output;
    bool     is_lent = job->blob_count > 0 || may_write;
    uint64_t mapped = 0;

    if (*job->process.token) { /* that executor has no jail, and sets its limit once for each process */
        c->is_lent = false;
        return true;
    }
    if (!is_lent && !c->is_lent)
        return true;
    for (int i = 0; i < job->blob_count; i++)
        mapped += MAPPINGS_PER_BLOB * frame_room(job->blob_bytes[i]);
    if (c->sharer_count && mapped <= c->mapped)
        return true; /* one that was sent before may not have read its input yet */
    c->is_lent = is_lent;
    c->mapped = mapped;
    return set_limit(c, RLIMIT_FSIZE, may_write ? job->output_max : 0) &&
           (c->space == RLIM_INFINITY || set_limit(c, RLIMIT_AS, c->space + mapped));
}

static struct ringbuf *ringbuf_of(const struct child *c)
{
    return (void *)((char *)c->shared + frame_ringbuf_at(c->config->inline_max));
}

void *child_input(const struct child *c) { return (char *)c->shared + frame_input_at(); }

static void set_busy(struct child *c, int64_t jobs, int64_t limit_s)
{
    c->state = CHILD_BUSY;
    c->needed_ms = mono_ms();
    c->given = jobs;
    c->asked = 0;
    c->limit_s = limit_s;
}

void child_run_batch(struct child *c, enum kind_id kind, uint32_t count, uint64_t bytes, int64_t limit_s)
{
    struct frame_job frame = {.type = FRAME_JOB, .kind = (uint32_t)kind, .input_len = bytes, .batch = count};

    set_busy(c, count, limit_s);
    if (!lend_limits(c, &(struct child_job){.output_fd = -1}) || !send_frame(c, &frame, sizeof frame, NULL, 0))
        kill(c->pid, SIGKILL); /* its end is noticed */
}

void child_run(struct child *c, const struct child_job *job)
{
    struct frame_shared *shared = c->shared;
    struct child        *process = c->carrier ? c->carrier : c;
    int                  fds[FRAME_FDS], fd_count = 0;
    struct frame_job     frame = {.type = FRAME_JOB,
                                  .kind = (uint32_t)job->kind,
                                  .input_len = job->input_len,
                                  .blob_count = (uint32_t)job->blob_count,
                                  .has_state = job->state_fd >= 0,
                                  .has_output = job->output_fd >= 0,
                                  .output_max = job->output_max,
                                  .cores = (uint32_t)job->cores,
                                  .position = (uint32_t)c->position,
                                  .memory = job->memory,
                                  .memory_ceiling = job->memory_ceiling,
                                  .args = *job->args,
                                  .process = job->process};

    for (; fd_count < job->blob_count; fd_count++) {
        frame.blob_bytes[fd_count] = job->blob_bytes[fd_count];
        fds[fd_count] = job->blob_fds[fd_count];
    }
    if (job->state_fd >= 0) {
        fds[fd_count++] = job->state_fd;
        frame.state_bytes = job->state_bytes;
        memcpy(frame.state_sum, job->state_sum, sizeof frame.state_sum);
    }
    if (job->output_fd >= 0)
        fds[fd_count++] = job->output_fd;
    strcpy(frame.refs, job->refs);
    atomic_store_explicit(&shared->progress, 0, memory_order_relaxed);
    atomic_store_explicit(&shared->is_wished, 0, memory_order_relaxed);
    atomic_store_explicit(&shared->is_dropped, 0, memory_order_relaxed);
    atomic_store_explicit(&shared->ready_ms, 0, memory_order_relaxed);
    atomic_store_explicit(&shared->is_synced, job->is_synced, memory_order_relaxed);
    atomic_store_explicit(&shared->may_create_output, job->may_create_output, memory_order_relaxed);
    atomic_store_explicit(&shared->memory_use.has_oom_kill, false, memory_order_relaxed);
    if (!c->keeping)
        atomic_store_explicit(&shared->memory_use.bytes, 0, memory_order_relaxed);
    atomic_store_explicit(&shared->asleep_ms, 0, memory_order_relaxed);
    atomic_store_explicit(&shared->overdue_s, 0, memory_order_relaxed);
    atomic_store_explicit(&shared->can_stop, false, memory_order_relaxed);
    checkpoint_write(&shared->checkpoint, job->from);
    if (c->config->ringbuf_bytes)
        ringbuf_clear(ringbuf_of(c));
    if (job->input_len > 0)
        memcpy(child_input(c), job->input, job->input_len);
    c->process = job->process;
    set_busy(c, 1, job->limit_s);
    /* An executor that is gone is noticed by its end. */
    if (!lend_limits(process, job) || !send_frame(process, &frame, sizeof frame, fds, fd_count))
        kill(process->pid, SIGKILL);
}

void child_release(struct child *c)
{
    if (c->state != CHILD_READY || c->keeping != KEEPING_PROCESS)
        return;
    c->keeping = KEEPING_ENDING;
    if (!send_frame(c, &(struct frame_job){.type = FRAME_RELEASE}, sizeof(struct frame_job), NULL, 0))
        kill(c->pid, SIGKILL); /* its end is noticed */
}

void child_wish(struct child *c)
{
    struct frame_shared *shared = c->shared;

    atomic_store(&shared->is_wished, 1);
}

void child_set_overdue(struct child *c)
{
    struct frame_shared *shared = c->shared;

    atomic_store(&shared->overdue_s, c->limit_s);
}

bool child_can_stop(const struct child *c)
{
    const struct frame_shared *shared = c->shared;

    return atomic_load(&shared->can_stop);
}

const void *child_output(const struct child *c)
{
    return (const char *)c->shared + frame_output_at(c->config->inline_max);
}

uint64_t child_output_max(const struct child *c) { return frame_output_max(c->config->inline_max); }

double child_progress(const struct child *c)
{
    const struct frame_shared *shared = c->shared;
    double                     progress = atomic_load_explicit(&shared->progress, memory_order_relaxed);

    return progress >= 0 ? fmin(progress, 1) : 0; /* also for what is no number */
}

int64_t child_ready_ms(const struct child *c)
{
    const struct frame_shared *shared = c->shared;

    return atomic_load_explicit(&shared->ready_ms, memory_order_relaxed);
}

bool child_has_slept_since(const struct child *c, int64_t ms)
{
    const struct frame_shared *shared = c->shared;
    int64_t                    asleep_ms = c->state == CHILD_BUSY ? atomic_load(&shared->asleep_ms) : 0;

    return asleep_ms > 0 && asleep_ms < ms;
}

const struct proctree_totals *child_own_usage(const struct child *c)
{
    const struct frame_shared *shared = c->shared;

    return c->config->lists && shared && proctree_is_hidden(c->pid) ? &shared->own_usage : NULL;
}

const struct memory_use *child_memory_use(const struct child *c)
{
    return &((const struct frame_shared *)c->shared)->memory_use;
}

struct in_place_permit *child_permit(const struct child *c) { return &((struct frame_shared *)c->shared)->permit; }

int64_t child_sigterm_ms(const struct child *c)
{
    const struct frame_shared *shared = c->shared;

    return shared ? atomic_load(&shared->sigterm_ms) : 0;
}

bool child_checkpoint(const struct child *c, struct checkpoint *out)
{
    const struct frame_shared *shared = c->shared;

    return checkpoint_read(&shared->checkpoint, out);
}

size_t child_printed(const struct child *c, uint64_t *from, char *out)
{
    size_t room = c->config->ringbuf_bytes;

    return room ? ringbuf_read(ringbuf_of(c), room, room / 2, from, out) : 0;
}

size_t child_last_printed(const struct child *c, size_t most, char *out)
{
    uint64_t from = 0;

    return c->config->ringbuf_bytes ? ringbuf_read(ringbuf_of(c), c->config->ringbuf_bytes, most, &from, out) : 0;
}

/* ---- end ------------------------------------------------------------------ */

void child_kill(struct child *c, enum kill_reason reason)
{
    if (c->pid == 0 || c->state == CHILD_DYING)
        return;
    c->state = CHILD_DYING;
    c->killed = reason;
    c->start_ms = mono_ms();
    disconnect(c);
    kill(c->pid, SIGKILL);
}

static void drop_job(struct child *c, enum kill_reason reason)
{
    struct frame_shared *shared = c->shared;

    c->state = CHILD_LEAVING;
    c->killed = reason;
    c->start_ms = mono_ms();
    atomic_store(&shared->is_dropped, 1);
}

void child_end_job(struct child *c, enum kill_reason reason)
{
    if (!c->carrier && !c->sharer_count)
        child_kill(c, reason);
    else if (c->state == CHILD_BUSY)
        drop_job(c, reason);
}

bool child_stop_program(struct child *c)
{
    if (c->state != CHILD_BUSY || c->asked || !child_can_stop(c))
        return false;
    child_set_overdue(c);
    drop_job(c, KILL_JOB);
    return true;
}

void child_recycle(struct child *c, int64_t now_ms)
{
    int64_t rss;

    if (c->state != CHILD_READY || c->carrier || c->sharer_count)
        return;
    if (c->jobs < c->config->recycle_jobs || c->keeping) {
        if (c->jobs - c->looked_jobs < LOOK_JOBS && now_ms - c->looked_ms < LOOK_MS)
            return;
        c->looked_jobs = c->jobs;
        c->looked_ms = now_ms;
        rss = rss_bytes(c->pid);
        if (rss - c->rss_first < GROWTH_BYTES)
            return;
        log_event(EVENT_EXECUTOR_GREW, LOG_INT("executor_pid", c->pid), LOG_INT("rss_bytes", rss),
                  LOG_INT("first_bytes", c->rss_first));
    }
    log_event(EVENT_EXECUTOR_REPLACED, LOG_INT("executor_pid", c->pid), LOG_INT("jobs", c->jobs));
    child_kill(c, KILL_RECYCLE);
}

void child_rest(struct child *c, int64_t now_ms)
{
    if (c->state != CHILD_READY || c->carrier || c->sharer_count || c->keeping ||
        now_ms - c->needed_ms < c->config->rest_ms)
        return;
    log_event(EVENT_EXECUTOR_RESTS, LOG_INT("executor_pid", c->pid), LOG_TEXT("path", c->config->path),
              LOG_INT("jobs", c->jobs));
    child_kill(c, KILL_REST);
}

static void take_end(struct child *c, int status, int64_t now_ms)
{
    struct fault why;
    bool         was_starting = c->state == CHILD_STARTING;
    bool         is_abnormal;
    int64_t      restart_ms;

    if (c->state == CHILD_BUSY)
        read_frame(c); /* it may have answered just before its end */
    outcome_of_end(status, c->killed, c->limit_s, &why);
    is_abnormal = outcome_is_abnormal(c->killed);
    c->status = c->killed == KILL_NOT ? status : 0;
    disconnect(c);
    restart_ms = plan_restart(c, is_abnormal, now_ms);
    if (is_abnormal)
        log_event(was_starting ? EVENT_EXECUTOR_BROKEN : EVENT_EXECUTOR_DIED, LOG_INT("executor_pid", c->pid),
                  LOG_TEXT("path", c->config->path), LOG_INT("again_ms", restart_ms), LOG_TEXT("reason", why.detail));
    c->pid = 0;
    c->keeping = KEEPING_NOTHING;
    end_sharers(c, status);
    c->events->ended(c->ctx, c, &why, restart_ms);
}

void child_reap(struct child *c, int64_t now_ms)
{
    int status;

    if (c->pid && waitpid(c->pid, &status, WNOHANG) == c->pid)
        take_end(c, status, now_ms);
}

/* Moves the shared memory to a copy at the same address: a system call of the old process may still write to it. */
static bool renew_memory(struct child *c)
{
    size_t bytes = (size_t)c->config->positions * position_bytes(c->config);
    int    fd = create_memory(bytes);

    if (fd < 0)
        return false;
    if (io_write_at(fd, c->shared, bytes, 0) < bytes ||
        mmap(c->shared, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0) == MAP_FAILED) {
        close(fd);
        return false;
    }
    close(c->memfd);
    c->memfd = fd;
    return true;
}

void child_abandon(struct child *c, int64_t now_ms)
{
    if (c->pid && c->state == CHILD_DYING && now_ms - c->start_ms >= DYING_MS && renew_memory(c))
        take_end(c, W_EXITCODE(0, SIGKILL), now_ms);
}

void child_tick(struct child *c, int64_t now_ms)
{
    struct fault why;

    if (c->state == CHILD_STARTING && now_ms - c->start_ms > READY_DEADLINE_MS)
        child_kill(c, KILL_SILENT);
    if (c->state == CHILD_LEAVING && now_ms - c->start_ms > READY_DEADLINE_MS && child_pid(c) > 0)
        kill(child_pid(c), SIGKILL); /* it hangs; its end is noticed */
    if (c->state == CHILD_ABSENT && !child_start(c, now_ms)) {
        fault_set(&why, ERR_EXECUTOR, "the executor cannot be started");
        c->events->ended(c->ctx, c, &why, 1);
    }
}

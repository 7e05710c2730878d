/* SPDX-License-Identifier: Apache-2.0 */
/* launch_impl.h - the parts of launch.c with which kept.c supervises a program over several jobs, memory.c limits
 * it, and failure.c, collecting.c, keeping.c and remarks.c make the outcome of a run. */
#ifndef MILLRACE_COMMAND_LAUNCH_IMPL_H
#define MILLRACE_COMMAND_LAUNCH_IMPL_H

#include <limits.h>

#include "common/buf.h"
#include "common/sys/proctree.h"
#include "kinds/command/run/files/collect.h"
#include "kinds/command/run/files/lost.h"
#include "kinds/command/run/files/state.h"
#include "kinds/command/run/guard/leftovers.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/run/output/progress.h"
#include "kinds/command/run/output/tail.h"
#include "kinds/command/run/sandbox/syscall_proxy.h"

#define LAUNCH_JOBS_VARIABLE "MILLRACE_JOBS_FD"
#define MEMORY_MS 100 /* between two checks of memory use */

/* The kernel's limits for a job that is only polled are so much higher, so that a check comes first. */
#define MEMORY_HARD_FACTOR 2

/* Bytes that start in memory and continue in a file. */
struct spool {
    struct buf head;
    int        rest; /* owned; -1: none */
    uint64_t   len;
};

/* The state of buffers.c. Times are monotonic. */
struct buffers {
    int64_t    early_until_ms; /* the end of the frequent checks after the start */
    int64_t    threads_ms;     /* the next reading of threads */
    struct buf threads;        /* the last one */
};

/* The state of oom_victim.c. */
struct oom_victim {
    int64_t    first_kills, kills; /* of the cgroup: at the start, and at the last check */
    uint64_t   largest_bytes;      /* of any process so far */
    struct buf candidates;         /* pid_t: the large processes of the last reading */
};

struct run {
    struct task          *task;
    const struct launch  *launch;
    const struct command *command;
    struct folder         folder;
    const struct warm    *warm; /* NULL: the program starts as a new process */
    struct guard          guard;
    struct collect        collect;
    struct tail           tail;
    struct progress       progress;
    struct state          state;
    bool                  is_binary;       /* the result on stdout has contained a NUL */
    int64_t               start_ms;        /* monotonic */
    int64_t               deadline_ms;     /* monotonic; INT64_MAX: only the worker's limit applies */
    uint64_t              memory_max;      /* bytes of all its processes together */
    int64_t               memory_check_ms; /* monotonic time of the next check */
    int64_t               measure_ms;      /* the same for the next one that enforces the limit */
    bool                  is_only_polled;  /* the kernel does not hold each process to memory_max */
    uint64_t              mapped_bytes;    /* the most resident pages of files seen in one process */
    struct proctree       guard_tree, warm_tree;
    struct buffers        buffers;
    struct oom_victim     victim;
    struct syscall_proxy  proxy;
    struct leftovers      leftovers;    /* ancestor 0: we are not waiting for any */
    int64_t               leftovers_ms; /* monotonic time of their next check */
    bool                  is_wait_reported;
    bool                  has_ended; /* the guard has reported the end of all its processes */
    struct written_origin origin;    /* of the working directory */
    struct spool          spool;     /* standard output, if files are collected */
    struct lost           lost;
    struct lost           written;           /* the files to keep beside the result */
    int64_t               writers_ms;        /* monotonic: the end of a wait for the sake of those files alone; or 0 */
    bool                  has_killed_writer; /* at that time */
    bool                  has_no_files;      /* the search for them was made after the last write, and found none */
    pid_t                 top;               /* of the guard's report of a program that has succeeded; else 0 */
    struct buf            failed_files;      /* the lines that end the output of its error */
    char                  unsaved[PATH_MAX]; /* for COLLECTED_UNSAVED; "": none */
    struct tail           stderr_tail;       /* `tail` also has our notes, and standard output if the job has {out} */
    int64_t               stderr_bytes;
    bool                  is_out_folder; /* the program has left a folder at {out} */
    bool                  has_data;
    int                   shm_socket;    /* owned: the other end of the sandbox's; -1: none */
    int64_t               free_bytes;    /* on the disk of its folder, at the start */
    int64_t               checked_ms;    /* monotonic: the last check of its cache entries */
    int64_t               code_check_ms; /* monotonic: the next one of a kept process's program and packages */
};

/* Makes the folder, and starts guard and program. jobs: the program's end of the socket of a kept process, borrowed;
 * -1: none. Call launch_end unless it fails. */
enum err launch_start(struct run *r, struct task *task, const struct launch *launch, int jobs) MUST_CHECK;
void     launch_end(struct run *r);

/* Each reads once from a readable pipe, and returns the number of bytes. */
size_t launch_read_errors(struct run *r);
size_t launch_read_progress(struct run *r);

/* Adds output that is not the result, and may explain a failure. */
void launch_log_output(struct run *r, const char *bytes, size_t len);

/* Sets the fault of r->task. */
enum err launch_read_report(struct run *r, struct guard_report *report) MUST_CHECK;

/* ---- stop.c ---- */

void    stop_allow(const struct run *r, bool is_allowed); /* tells the worker whether the run obeys stop_overdue_s */
int64_t stop_overdue_s(const struct run *r);              /* the time limit, once the run is to end; else 0 */

/* Sends SIGTERM to the program's processes, and serves them until they have ended, for at most PROGRAM_GRACE_MS. */
void stop_program(struct run *r);

/* ---- memory.c ---- */

void     memory_begin(struct run *r);                     /* sets the limits */
uint64_t memory_of_process(const struct run *r);          /* RLIMIT_DATA in bytes */
uint64_t memory_of_shm(const struct run *r);              /* the size of /dev/shm */
void     memory_add_resident(struct run *r, int64_t kib); /* a ru_maxrss, for the peak */
void     memory_publish_sleep(const struct run *r, bool is_asleep);
void     memory_publish_usage(void);

/* Does nothing before memory_check_ms. ERR_MEMORY with the fault of r->task: it has killed the program. */
enum err memory_check(struct run *r) MUST_CHECK;

/* ---- buffers.c ---- */

void     buffers_begin(struct run *r);
uint64_t buffers_spare_bytes(const struct run *r); /* these two are for struct walls */
int      buffers_blas_threads(const struct run *r);
void     buffers_check(struct run *r);        /* after each reading of the trees */
int64_t  buffers_due_ms(const struct run *r); /* monotonic: when it needs the next one, at most measure_ms */

/* ---- oom_victim.c: these set has_oom_kill of the task's memory_use ---- */

void oom_victim_begin(struct run *r);
void oom_victim_check(struct run *r);
void oom_victim_update(struct run *r, uint64_t largest); /* after a reading of the trees; bytes of one process */
void oom_victim_end(struct run *r, const struct guard_report *report);

/* ---- failure.c: these set the fault of r->task and the cause in its report, and return the error ---- */

/* The format gives the cause. The detail is the cause followed by the end of the output. */
enum err failure_explain(struct run *r, enum err e, const char *format, ...) PRINTF_LIKE(3, 4) MUST_CHECK;
enum err failure_of_memory(struct run *r, uint64_t bytes) MUST_CHECK;                    /* all processes had `bytes` */
enum err failure_of_status(struct run *r, const struct guard_report *report) MUST_CHECK; /* ERR_OK for exit status 0 */

/* bytes: what a kept process has answered with the error e: text for the job's output, then a NUL and its exception. */
enum err failure_of_answer(struct run *r, enum err e, const struct buf *bytes) MUST_CHECK;

/* Completes the report of a job that ended with e: adds the output if it failed, or else the calls that raised
 * or a hint. Returns e, or ERR_MEMORY if a call ran out of memory and the job can grow. */
enum err failure_end_report(struct run *r, enum err e) MUST_CHECK;

/* Replaces the values of the job's variables, which may be secrets. */
void failure_hide_variables(const struct run *r, struct tail *tail);

/* ---- disk_fault.c ---- */

void disk_fault_begin(struct run *r);              /* once the folder exists */
void disk_fault_report(struct run *r, enum err e); /* the job has ended with e */

/* ---- failed_files.c ---- */

/* Does nothing without collect=1, or a second time. A log stands in for an empty standard error, so call it before
 * failure_of_status. */
void failed_files_show(struct run *r);

/* ---- collecting.c: ERR_RESULT_LARGE, ERR_COMMAND, ERR_DISK_FULL, ERR_IO ---- */

enum err collecting_spool(struct run *r, const char *bytes, size_t len) MUST_CHECK; /* adds standard output */

/* Writes the result. out: the folder {out} or the one that has the file {out}, borrowed; -1: the job has no {out}. */
enum err collecting_finish(struct run *r, int out) MUST_CHECK;

/* The functions of a struct state_extra whose ctx is the run. The folders to restore must exist and be empty. */
enum err collecting_save(void *ctx, tar_put_fn *put_bytes, void *put_ctx, struct fault *why) MUST_CHECK;
enum err collecting_save_name(void *ctx, tar_put_fn *put_bytes, void *put_ctx, struct fault *why) MUST_CHECK;
enum err collecting_restore(void *ctx, int state, struct fault *why) MUST_CHECK;

/* ---- keeping.c ---- */

bool keeping_find(struct run *r);   /* sets `written` and `lost` anew; returns whether there is a file to keep */
void keeping_finish(struct run *r); /* after all processes have ended */

/* ---- remarks.c: these add to the report of a sent program that has not failed ---- */

void remarks_report_lost(struct run *r);
void remarks_report_temporary(struct run *r);
void remarks_report_stderr(struct run *r); /* what remarks_add_stderr has received */
void remarks_add_stderr(struct run *r, const char *bytes, size_t len);

/* Makes a file's name printable and short, and hides the job's variables in it. */
void remarks_show_name(const struct run *r, const char *name, char out[REPORT_NAME_BYTES]);

#endif

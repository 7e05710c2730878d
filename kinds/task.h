/* SPDX-License-Identifier: Apache-2.0 */
/* task.h - one job as run.c sees it: no ids, no network, bytes in, bytes out. */
#ifndef MILLRACE_TASK_H
#define MILLRACE_TASK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "common/job/checkpoint.h"
#include "common/job/report.h"
#include "common/checksum.h"
#include "common/err.h"
#include "kinds/kind.h"

struct checkpoint_files;
struct in_place_permit;

struct task {
    const struct args     *args;
    const struct commands *commands, *environments; /* of the kinds command and run; else NULL */
    const void            *input;                   /* borrowed, 64-byte aligned, read only */
    size_t                 input_len;
    const char            *refs;                      /* "" or JSON, kinds/kind.h */
    int                    blob_count;                /* of those that refs name, in their order: */
    int                    blob_fds[INPUT_BLOBS_MAX]; /* read only, borrowed */
    uint64_t               blob_bytes[INPUT_BLOBS_MAX];
    void                  *output; /* borrowed, 64-byte aligned: room for output_max bytes. NULL: to output_fd */
    int      output_fd; /* borrowed: a file of output_max bytes, to be written from its start; -1: to output */
    uint64_t output_max;
    /* A kind that is_open_ended has output for room_max bytes, and for a larger result output_fd, empty, which grows
     * (-1 until create_output); output_max bounds either. */
    uint64_t        room_max;
    bool            is_synced;                /* the worker will sync output_fd, rather than upload and delete it */
    bool            is_file;                  /* set by run of such a kind: the result is in output_fd */
    char            type[RESULT_TYPE_BYTES];  /* set by run of such a kind: content type; "": the kind's own */
    uint64_t        output_len;               /* set by run; after an error, what it wrote to output_fd */
    char            sum[CHECKSUM_BYTES];      /* set by run when it wrote to output_fd: of all its bytes */
    char            verified[VERIFIED_BYTES]; /* set by run: JSON for the record, "" without a check */
    uint64_t        memory_max;               /* bytes that run may allocate */
    int             threads;                  /* CPUs this task may use, >= 1 */
    int             cores;                    /* of a program: that its job has asked for; 0: it has not */
    uint64_t        memory;                   /* likewise, bytes of all its processes; 0: memory_max holds */
    uint64_t        memory_ceiling;           /* likewise, the job's option memory_max; 0: it does not grow */
    struct crew    *crew;                     /* borrowed: threads for what no library shares out; NULL: none */
    _Atomic double *progress;                 /* 0 to 1, written now and then */
    /* Borrowed: from where run goes on, if there is anything, and where it writes now and then how far it has come.
     * NULL: the job is too short for that. */
    struct checkpoint_cell *checkpoint;
    struct checkpoint       reached; /* in a pass: how far it has come */
    struct checkpoint_files *checkpoint_files; /* borrowed: the same for what a program leaves in a folder */
    bool         is_continued; /* set by run, instead of a result: the job goes on from there in another attempt */
    struct ringbuf *ringbuf;         /* what a program prints is written there; NULL: nobody wants it */
    size_t       ringbuf_bytes;
    struct fault why;    /* set by run when it fails */
    int          status; /* set by run: of a program that ended badly, as of waitpid */
    bool         is_damaged; /* set by run when it fails: files in the worker's TMPDIR were removed or changed */
    struct program_report report; /* set by run of a program */
    /* For a job with packages. run sets *ready_ms (monotonic) when it has them unpacked: the time limit starts then. */
    const struct package_limits *package_limits;
    _Atomic int64_t             *ready_ms;
    /* Set by run, unless NULL. Monotonic: since when its checks find that the program has not run; else 0. */
    _Atomic int64_t *asleep_ms;
    /* Set by run, unless NULL. */
    struct memory_use *memory_use;
    /* Or NULL. The worker sets it to the time limit if run is to stop its program and fail; else 0. */
    _Atomic int64_t *overdue_s;
    /* Set by run, unless NULL: it is watching overdue_s. */
    _Atomic bool *can_stop;
    /* The name of the job's key, "" without one. Only a job of the same sender may get what this one has used. */
    const char *sender;
    /* NULL unless the worker lets this job run in place. */
    struct in_place_permit *permit;
    const struct process_order *process; /* NULL unless the job has the option `process` */
    /* For an open-ended kind: returns an output_fd, or -1. NULL: there is no place for one. */
    int (*create_output)(void *ctx);
    void   *ctx;
    bool    is_kept;  /* set by run: the process waits for another job */
    int64_t start_ms; /* set by run with that: about how long another process would take to start */
};

/* What an executor does with a kept process between jobs. */
struct task_keeper {
    bool (*wait)(int fd); /* supervises it until fd is readable; false: it has ended before */
    void (*end)(void);    /* ends it with all its children, if there is one */
};

extern const struct task_keeper kept_keeper;

/* Computes; the supervisor has checked args against the kind's rows and its
 * check function. Returns ERR_OK with output_len, or the error with why. */
typedef enum err task_run(struct task *task);

#define KIND(name, program) task_run name##_run;
#include "kinds/kinds.def"
#undef KIND

/* The same work in strides, for a kind of which one core advances several jobs at once. */
struct task_pass {
    enum kind_id kind;
    enum err (*begin)(struct task *task); /* reads all of its input */
    /* About a millisecond for at most POSITIONS_MAX that have begun. One that has an output_len then has ended. */
    void (*stride)(struct task *const *tasks, int count);
};

extern const struct task_pass hash_pass;

/* The run functions, indexed by enum kind_id; NULL for what another program computes. Each program has its own. */
extern task_run *const task_runs[KIND_COUNT];

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* frame.h - all that crosses between a worker and its executor.
 *
 * A SOCK_SEQPACKET pair on descriptor EXECUTOR_FD. Right after its start the
 * supervisor sends struct frame_hello with one descriptor (SCM_RIGHTS): a memfd
 * of shared memory, laid out as below; for the program that runs those of others the operator's lists follow
 * (kinds/command/spec/list.h).
 *
 *   [one page: struct frame_shared][input: inline_max rounded up to pages][output: the same + a page]
 *   [struct ringbuf and ringbuf_bytes bytes: what the program of a command prints]
 *
 * The executor maps it, jails itself, and answers FRAME_READY. Then for each
 * job: the supervisor writes the inline input, sends struct frame_job with the
 * descriptors of the blobs (inputs in their order, then the output); the executor
 * computes, closes them, and answers struct frame_done. For such a job the
 * supervisor has raised the executor's limits of addresses and of file size,
 * which the jail set for inline jobs; with the answer that of file size is 0 again. Several small jobs may come with
 * one frame, and have one answer. A kind that is open-ended puts a
 * result of up to inline_max bytes into the map, and a larger one into the output file. If may_create_output is set,
 * it asks for that file (FRAME_OUTPUT) when it needs one, and gets one or none with the answer.
 *
 * A program may leave a state in a folder, which is kept while it runs. After the supervisor has set is_wished, and
 * when the program has ended, the executor asks for a file (FRAME_ROOM), gets one or none with the answer, writes
 * a tar and says FRAME_KEPT; where nothing is new, it says that at once.
 *
 * If the answer to a job with the option `process` says is_kept, a process stays. The supervisor ends it with a
 * frame_job of the type FRAME_RELEASE. If it ends between two jobs, for whatever reason, the executor sends struct
 * frame_release.
 *
 * Jobs that share a pass (worker/slot/simd.c) may be sent while others of their kind are computed, each for a free
 * position. They are answered as they end.
 *
 * Either
 * end closing ends the other, and so does a frame that makes no sense, or that comes with another number of descriptors
 * than it says.
 */
#ifndef MILLRACE_FRAME_H
#define MILLRACE_FRAME_H

#include <stdatomic.h>
#include <stdint.h>

#include "common/job/checkpoint.h"
#include "common/job/in_place.h"
#include "common/job/report.h"
#include "common/checksum.h"
#include "common/err.h"
#include "common/sys/proctree.h"
#include "common/sys/ringbuf.h"
#include "kinds/command/spec/list.h"
#include "kinds/kind.h"

#define EXECUTOR_FD 3
#define FRAME_FDS (INPUT_BLOBS_MAX + 2) /* descriptors that come with one frame, at most */

/* An upgrade replaces the programs of a host while a worker runs, so an executor may be of another version than its
 * worker. Give FRAME_HELLO a new number when a frame changes, or a number in it (the rows of kinds.def and err.def):
 * the executor then ends before the worker claims a job for it. tests/compat/test_upgrade.py checks this. */
enum frame_type {
    FRAME_HELLO = 22,
    FRAME_READY = 2,
    FRAME_JOB,
    FRAME_DONE,
    FRAME_ROOM,
    FRAME_KEPT,
    FRAME_RELEASE,
    FRAME_OUTPUT
};

#define HELLO_FDS_MAX (1 + LISTS)

struct frame_hello {
    uint32_t type;          /* FRAME_HELLO */
    uint32_t threads;       /* CPUs per task */
    uint64_t inline_max;    /* bytes of largest input; the output may be a page more */
    uint64_t memory_max;    /* data memory limit in bytes */
    uint64_t ringbuf_bytes; /* bytes; 0: there is no ring buffer */
    uint64_t lists;         /* whose descriptors follow: a bit for each enum list_of */
    uint64_t positions;     /* 1 to POSITIONS_MAX: the shared memory has its layout so many times */

    struct package_limits packages;
    uint64_t              sweeps; /* 1: it removes the private folders that killed executors have left */
};

struct frame_ready {
    uint32_t type; /* FRAME_READY */
    uint32_t pid;
    char     kernel[32]; /* of the matrix library, as it calls it */
};

struct frame_job {
    uint32_t type; /* FRAME_JOB */
    uint32_t kind; /* enum kind_id */
    uint64_t input_len;
    uint32_t blob_count; /* descriptors that come with the frame ... */
    uint32_t has_state;  /* ... and 1: one more, what an earlier attempt has left, a tar */
    uint32_t has_output; /* ... and 1: one more, the output */
    uint32_t cores;      /* that the job has asked for; 0: it has not */
    uint32_t batch;      /* > 0: so many jobs lie in the input (kinds/batch.h), and args are nobody's */
    uint32_t position;   /* whose part of the shared memory it has */
    uint64_t blob_bytes[INPUT_BLOBS_MAX];
    uint64_t
        output_max;     /* bytes of the output file, when there is one; of an open-ended kind: of any result, at most */
    uint64_t    memory; /* bytes of all processes of its program; 0: as many as its cores bring */
    uint64_t    state_bytes;
    char        state_sum[CHECKSUM_BYTES];
    struct args args;
    char        refs[MSG_REFS_BYTES];

    struct process_order process;
    uint64_t             memory_ceiling; /* as in struct task */
};

/* Of the executor: it wants a file. Of the supervisor: it comes with one, or there is no place. */
struct frame_room {
    uint32_t type; /* FRAME_ROOM or FRAME_OUTPUT */
};

struct frame_release {
    uint32_t type; /* FRAME_RELEASE */
};

struct frame_kept {
    uint32_t type; /* FRAME_KEPT */
    uint16_t is_new;
    uint16_t is_files; /* no checkpoint, but the files that are kept beside the result */
    uint64_t bytes;
    char     sum[CHECKSUM_BYTES];
};

struct frame_done {
    uint32_t     type; /* FRAME_DONE */
    uint32_t     err;  /* enum err; why.err the same */
    uint64_t     output_len;
    int32_t      status;                   /* of a program that ended badly, as of waitpid; else 0 */
    uint32_t     is_continued;             /* there is no result: the job goes on from its state in another attempt */
    uint32_t     is_file;                  /* of an open-ended kind: the result is in the output file, not in the map */
    uint32_t     position;                 /* of its job */
    char         media[RESULT_TYPE_BYTES]; /* of an open-ended kind: its content type, "": the kind's own */
    char         sum[CHECKSUM_BYTES];
    char         verified[VERIFIED_BYTES];
    struct fault why;
    uint32_t     is_kept, start_ms, is_damaged; /* as in struct task */

    struct program_report report;
};

struct frame_shared {
    _Atomic double         progress;
    struct checkpoint_cell checkpoint; /* from where the job is to go on, and then how far it has come */
    _Atomic uint32_t       is_wished;  /* 1: the state of the program should be kept now */
    _Atomic uint32_t       is_dropped; /* 1: the job in a pass is to be answered now, without a result */
    _Atomic int64_t        ready_ms;   /* monotonic: when the job's packages were unpacked; 0: not yet */
    _Atomic int64_t        sigterm_ms; /* monotonic, at position 0: when the executor last got SIGTERM; 0: never */
    _Atomic int64_t        asleep_ms;  /* as in struct task */
    _Atomic int64_t        overdue_s;  /* as in struct task */
    _Atomic bool           can_stop;   /* as in struct task */
    _Atomic uint32_t       is_synced;  /* as in struct task */
    _Atomic uint32_t       may_create_output; /* 1: the worker has a place for a large result */
    struct proctree_totals own_usage;  /* from an executor of programs, if /proc hides it */
    struct memory_use      memory_use; /* as in struct task */
    struct in_place_permit permit;
};

/* Sizes of the layout, for both sides. */
#define FRAME_PAGE 4096u
static inline uint64_t frame_room(uint64_t bytes) { return (bytes + FRAME_PAGE - 1) / FRAME_PAGE * FRAME_PAGE; }
static inline uint64_t frame_input_at(void) { return FRAME_PAGE; }
static inline uint64_t frame_output_at(uint64_t inline_max) { return FRAME_PAGE + frame_room(inline_max); }
static inline uint64_t frame_output_max(uint64_t inline_max) { return frame_room(inline_max) + FRAME_PAGE; }
static inline uint64_t frame_ringbuf_at(uint64_t inline_max)
{
    return frame_output_at(inline_max) + frame_output_max(inline_max);
}
static inline uint64_t frame_map_bytes(uint64_t inline_max, uint64_t ringbuf_bytes)
{
    return frame_ringbuf_at(inline_max) + (ringbuf_bytes ? frame_room(sizeof(struct ringbuf) + ringbuf_bytes) : 0);
}

#endif

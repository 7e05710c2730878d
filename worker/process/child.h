/* SPDX-License-Identifier: Apache-2.0 */
/* child.h - one executor process at a time, of one program, for one slot.
 *
 *   ASLEEP -+-start-> STARTING --ready--> READY <--job/done--> BUSY
 *   ABSENT -+             |                 |                   |
 *      ^                  |                 |                   |
 *      +------reaped------+-----------------+---- DYING <-kill--+
 *
 * Asleep is one that nobody has needed yet, or for a while; an absent one is
 * started again as soon as that may be. The shared memory lives as long as the
 * slot, so a result outlives the executor that computed it; the process is
 * replaced after a number of jobs, on growth, and after every end of its own.
 *
 * A sharer is a struct child without a process: a position in that of its carrier. While a process has sharers, a job
 * is not ended by a signal but dropped: BUSY -> LEAVING -> READY.
 */
#ifndef MILLRACE_CHILD_H
#define MILLRACE_CHILD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <uv.h>

#include "worker/frame.h"
#include "worker/process/outcome.h"
#include "worker/process/spawn.h"

enum child_state { CHILD_ASLEEP, CHILD_ABSENT, CHILD_STARTING, CHILD_READY, CHILD_BUSY, CHILD_LEAVING, CHILD_DYING };

/* Whether the executor has a kept process. */
enum keeping { KEEPING_NOTHING, KEEPING_PROCESS, KEEPING_ENDING };

struct child;

/* What all executors of one program have in common; borrowed. */
struct child_config {
    uv_loop_t  *loop;
    const char *path;       /* of the program */
    const char *variable;   /* "NAME=VALUE", for its environment beside what all get; "": none */
    char *const *more_variables; /* the same, up to a NULL; or NULL */
    const int  *lists;      /* descriptors for its hello, by enum list_of; -1: none. NULL: it needs none */
    bool        has_kernel; /* when it is ready it says which kernel its matrix library took */
    int         threads;    /* CPUs per task */
    uint64_t    inline_max; /* bytes of largest input */
    uint64_t    memory_max;
    int64_t     recycle_jobs;
    int64_t     rest_ms;       /* without a job for so long it may go to sleep */
    size_t      ringbuf_bytes; /* for what its programs print; 0: nothing is wanted of it */
    int         positions;     /* jobs that it may have at once, 1 to POSITIONS_MAX */
    int64_t    *sweep_ms;      /* monotonic: from when a new executor sweeps the private folders; NULL: it makes none */

    const struct spawner *spawner;
    struct package_limits packages;
};

/* What an executor is to compute. Borrowed for the call. */
struct child_job {
    enum kind_id       kind;
    const struct args *args;
    const void        *input;
    size_t             input_len; /* at most inline_max */
    const char        *refs;      /* "" or JSON, shorter than MSG_REFS_BYTES */
    int                blob_count;
    const int         *blob_fds; /* read only */
    const uint64_t    *blob_bytes;
    int                state_fd; /* read only: what an earlier attempt has left; -1: nothing */
    uint64_t           state_bytes;
    const char        *state_sum; /* CHECKSUM_BYTES */
    int                output_fd; /* of a file of output_max bytes; -1: the result goes to child_output */
    bool may_create_output; /* an open-ended kind may ask for a file instead, which grows to output_max at most */
    bool                     is_synced; /* as in struct task */
    uint64_t                 output_max;
    int64_t                  limit_s; /* for the sentence when it is over */
    const struct checkpoint *from;    /* where it goes on; done 0: at its beginning */
    int                      cores;   /* as of struct frame_job */
    uint64_t                 memory;  /* the same */
    uint64_t                 memory_ceiling;
    struct process_order     process; /* the same */
};

struct child_events {
    /* It waits for child_give_file: for a large result, or for a program's state. */
    void (*output)(void *ctx, struct child *c);
    void (*room)(void *ctx, struct child *c);
    /* The state was written there, or nothing was. Borrowed. */
    void (*kept)(void *ctx, struct child *c, const struct frame_kept *kept);
    void (*ready)(void *ctx, struct child *c, const char *kernel); /* kernel: what the matrix library calls it, "" */
    /* The answer to the job; borrowed. The result, if any, lies at child_output or in the output file. */
    void (*done)(void *ctx, struct child *c, const struct frame_done *done);
    /* The executor is gone; why says what that means for a job it was at. restart_ms: until the next one starts. */
    void (*ended)(void *ctx, struct child *c, const struct fault *why, int64_t restart_ms);
    /* Its kept process has ended between two jobs. */
    void (*released)(void *ctx, struct child *c);
};

struct child {
    const struct child_config *config; /* borrowed */
    const struct child_events *events; /* borrowed */
    void                      *ctx;
    enum child_state           state;
    enum kill_reason           killed;
    pid_t                      pid;  /* 0: none */
    uv_poll_t                 *poll; /* owned by the loop while it closes */
    int                        fd;   /* our end of the pair, -1: none */
    int                        memfd;
    void                      *shared;    /* the mapped memfd, frame_map_bytes long */
    int                        status;    /* of the last one that ended by itself, as of waitpid; else 0 */
    int                        failures;  /* abnormal ends in a row */
    int64_t                    start_ms;  /* ABSENT: not before; STARTING, LEAVING, DYING: since */
    int64_t                    limit_s;   /* of the job under way, for the sentence */
    int64_t                    jobs;      /* since the start */
    int64_t                    given;     /* jobs under way */
    int64_t                    rss_first; /* bytes when it became ready */
    uint64_t                   space;     /* its limit of addresses between jobs, bytes; UINT64_MAX: none */
    bool                       is_lent;   /* its limits are those of a job with blobs */
    int64_t                    looked_ms, looked_jobs;
    int64_t                    needed_ms;          /* when it became ready, or last got a job */
    uint64_t                   mapped;             /* addresses that it was lent for blobs, bytes */
    struct child              *carrier;            /* of a sharer; else NULL */
    int                        position;           /* of a sharer, from 1 */
    struct child              *sharers[POSITIONS_MAX]; /* borrowed, by position; NULL: free */
    int                        sharer_count;
    enum frame_type            asked; /* the request for a file that its job waits on, or 0 */
    enum keeping               keeping;
    struct process_order       process; /* of the last job */
    int64_t                    process_start_ms; /* while it is kept: about how long it took to start */
};

/* Makes the shared memory; the executor is asleep. ERR_IO with why. */
enum err child_open(struct child *c, const struct child_config *config, const struct child_events *events, void *ctx,
                    struct fault *why) MUST_CHECK;

/* Kills what still runs, and waits for it until deadline_ms (monotonic); frees. */
void child_close(struct child *c, int64_t deadline_ms);

/* Starts a process, unless there is one or it is too early. False: it could not be started, which is tried again in
 * a while; no event says so. */
bool child_start(struct child *c, int64_t now_ms);

/* Whether the next start is put off, after several abnormal ends. */
bool child_is_held_back(const struct child *c, int64_t now_ms);

/* Whether it ended when it should not have, and is not ready again. */
bool child_is_failing(const struct child *c);

/* Whether it is ready for a job, or asleep and to be started for one. */
bool child_is_at_hand(const struct child *c);

/* Whether its process takes jobs, or has some. */
bool child_is_up(const struct child *c);

/* Makes c the sharer in a free position of a carrier that is up; and takes it away again, when it has no job. */
void child_join(struct child *c, struct child *carrier, int position, void *ctx);
void child_leave(struct child *c);

/* Of the process that computes for it; 0: there is none. */
pid_t child_pid(const struct child *c);

/* Hands over a job; only while READY. */
void child_run(struct child *c, const struct child_job *job);

/* Answers events->output or events->room, unless the job is over. fd is borrowed; -1: there is no place. */
void child_give_file(struct child *c, int fd);

/* Ends the kept process, if there is one and it has no job; events->released or events->ended follows. */
void child_release(struct child *c);

/* Has the state of the program kept, if it has a new one: events->kept follows while the executor lives. */
void child_wish(struct child *c);

/* Asks the executor of a program to fail its job for the time limit. */
void child_set_overdue(struct child *c);
bool child_can_stop(const struct child *c); /* as in struct task */

/* Hands over several small jobs, which the caller has written to child_input (kinds/batch.h); only while READY. */
void *child_input(const struct child *c);
void  child_run_batch(struct child *c, enum kind_id kind, uint32_t count, uint64_t bytes, int64_t limit_s);

const void *child_output(const struct child *c);
uint64_t    child_output_max(const struct child *c);
double      child_progress(const struct child *c); /* 0 to 1 */
int64_t     child_ready_ms(const struct child *c); /* as in struct frame_shared */

/* Whether it has a job whose program has not run between that time (monotonic) and the last check of its memory. */
bool child_has_slept_since(const struct child *c, int64_t ms);

/* Of its last job, if that was a program. Borrowed. */
const struct memory_use *child_memory_use(const struct child *c);

/* What an executor of programs has measured itself, if /proc hides it; else NULL. Borrowed. */
const struct proctree_totals *child_own_usage(const struct child *c);

/* Monotonic: when this executor, or an earlier one in its place, last got SIGTERM; 0: never. */
int64_t child_sigterm_ms(const struct child *c);

/* How far the job has come, also when the process has ended. False, and out is as it was: nothing is known of that. */
bool child_checkpoint(const struct child *c, struct checkpoint *out);

/* What the program of the last job has printed: ringbuf_read, of half the room. 0 without a ring buffer. Stays until
 * the next job, also when the process has ended. */
size_t child_printed(const struct child *c, uint64_t *from, char *out);

/* Of that the last bytes, `most` of them, which is at most half the room. */
size_t child_last_printed(const struct child *c, size_t most, char *out);

/* Ends the process at once; events->ended follows when it is reaped. */
void child_kill(struct child *c, enum kill_reason reason);

/* Ends the job: by child_kill, unless others share the process. events->ended follows either way. */
void child_end_job(struct child *c, enum kill_reason reason);

/* The same for a program that gets SIGTERM and its grace first. Returns false, and does nothing, if none is running. */
bool child_stop_program(struct child *c);

/* Replaces a READY process that has grown, or is old and keeps no process. */
void child_recycle(struct child *c, int64_t now_ms);

/* Sends a READY process to sleep that had no job for long. */
void child_rest(struct child *c, int64_t now_ms);

/* On SIGCHLD: looks whether it ended. */
void child_reap(struct child *c, int64_t now_ms);

/* Treats a killed process as ended if it is still there after a second: its exit waits for a file system that hangs.
 * The caller reaps it later, as a stranger. */
void child_abandon(struct child *c, int64_t now_ms);

/* Now and then, and after an end: starts one that is absent, ends a start that takes too long. */
void child_tick(struct child *c, int64_t now_ms);

/* In the memory that it shares. */
struct in_place_permit *child_permit(const struct child *c);

#endif

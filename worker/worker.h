/* SPDX-License-Identifier: Apache-2.0 */
/* worker.h - the state that the worker's modules share. One event loop runs all of it.
 *
 * A slot runs one job at a time, with one executor (child.h) for each program that its kinds need. Slots and channels
 * are separate, because a slot can take a message of another slot's channel; the two then swap channels.
 */
#ifndef MILLRACE_WORKER_H
#define MILLRACE_WORKER_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>
#include <uv.h>

#include "common/broker/broker.h"
#include "common/config.h"
#include "common/job/in_place.h"
#include "common/log.h"
#include "common/metrics.h"
#include "common/store/store_worker.h"
#include "common/sys/proctree.h"
#include "kinds/command/spec/list.h"
#include "worker/counters.h"
#include "worker/objects/objects.h"
#include "worker/process/child.h"
#include "worker/process/goods.h"
#include "worker/process/kernel.h"
#include "worker/process/order.h"
#include "worker/process/programs.h"

#define HOST_BYTES 128
#define OWNER_BYTES (HOST_BYTES + 64)
#define CONFIRM_MS 5000 /* wait for the broker's confirm of a successor */

enum channel_state {
    CHANNEL_AWAY,      /* not open */
    CHANNEL_IDLE,      /* open, without a consumer */
    CHANNEL_STARTING,  /* broker_consume was called */
    CHANNEL_CONSUMING, /* the broker confirmed the consumer */
    CHANNEL_STOPPING,  /* broker_unconsume was called */
};

enum channel_role {
    CHANNEL_SLOT,    /* a slot's own consumer (consume.c) */
    CHANNEL_BUNDLE,  /* prefetches a bundle (prefetch.c) */
    CHANNEL_SINGLE,  /* prefetches a single job */
    CHANNEL_RUNNING, /* has no consumer: holds the moved messages of all long jobs (move.c) */
    CHANNEL_GET,     /* has no consumer: virtual slots send basic.get (simd.c) */
};

struct channel {
    int                number;
    enum channel_role  role;
    enum channel_state state;
    int                kind;       /* the current, next or last one */
    int                queue;      /* of the last consumer, as the broker numbers queues */
    struct delivery   *held;       /* owned; waits for a slot */
    int64_t            held_ms;    /* mono: when the last one arrived */
    int64_t            asked_us;   /* mono: when the last consumer was requested */
    struct delivery    unacked;    /* its job has ended, and prefetch.c delays the ack; only if owes_ack */
    bool               owes_ack;
    struct slot       *slot;       /* SLOT, else NULL */
    bool               is_served;  /* SLOT: had a confirmed consumer and is not meant to stop */
    int64_t            since_ms;   /* SLOT, mono: the start of its turn at this queue; 0: not confirmed yet */
    int64_t            idle_ms;    /* SLOT, mono: since when its slot is free */
    int                rank;       /* BUNDLE: its index among those of its kind */
    bool               is_enabled; /* SINGLE: by a short job */
    int64_t            retry_ms;   /* BUNDLE, SINGLE, mono: no consumer before then */
    int64_t            gets;       /* GET: requests so far */
};

enum step {
    STEP_FREE,      /* no message */
    STEP_AWAIT,     /* has a message; waits for a ready executor, and for all slots that the job needs */
    STEP_CLAIM,     /* claims the job in the store */
    STEP_ASK,       /* the owner may have lost the message: claims again in a moment */
    STEP_BEGIN,     /* starts the attempt; pins the input objects of a job that has waited */
    STEP_FETCH,     /* fetches the input blobs */
    STEP_DOWNLOAD,  /* fetches large data and the input objects */
    STEP_RUN,       /* the executor computes */
    STEP_CONCLUDE,  /* the executor has answered; waits for the last checkpoint, and for a possible SIGTERM */
    STEP_SEAL,      /* the result blob is made durable */
    STEP_UPLOAD,    /* writes the result to the output object */
    STEP_JOIN,      /* the same for a product, from the results of its tiles */
    STEP_RECLAIM,   /* deletes fetched results to free disk space */
    STEP_PROBE,     /* waits until it is known whether the job's environment and disks work */
    STEP_LIST,      /* lists the results of tiles that exist already */
    STEP_SPLIT,     /* the store creates the tiles of a product */
    STEP_FINISH,    /* stores the result */
    STEP_PAUSE,     /* makes the job pending, to continue from its checkpoint */
    STEP_FAIL,      /* stores the error */
    STEP_FIT,       /* asks the store whether to pass the job on */
    STEP_PASS,      /* makes the job pending, for a worker that fits it */
    STEP_COPY,      /* publishes a successor */
    STEP_BURY,      /* publishes the message to the dead queue */
    STEP_ACK,       /* acks the message, or leaves that to successor.c */
    STEP_HAND_BACK, /* makes the job pending, without counting the attempt */
    STEP_RETURN,    /* requeues the message */
    STEP_BUNDLE,    /* the executor computes a bundle */
    STEP_RESERVED,  /* reserved by the job of another slot */
    STEP_CARRY,     /* its own job has ended, but its executor still has shared jobs */
    STEP_GROW,      /* makes the job pending, with more memory */
    STEP_OUTPUT,    /* the outcome waits until the rest of the printed output has been sent */
    STEP_CREATE,    /* creates the result blob, if its size is known */
    STEP_COUNT
};

/* space.c: what an attempt knows about disk space for its result. */
enum space {
    SPACE_UNCHECKED,
    SPACE_CHECKED,  /* there is enough, as far as the size is known */
    SPACE_HOPELESS, /* deleting all fetched results would not be enough */
    SPACE_MISSED,   /* a write found the disk full */
    SPACE_AWAITED,  /* its packages or data do not fit; the job comes back through a delay queue */
};

/* output.c: how much of the last attempt's output the store has. */
struct output {
    const struct child *child;  /* borrowed; NULL: nothing to send */
    int64_t             number; /* counts the attempts of this slot */
    char                id[JOB_ID_BYTES];
    int64_t             fence, attempt;
    uint64_t            from;   /* the store has the bytes before this offset */
    int64_t             due_ms; /* mono: the next append */
    size_t              unsent; /* bytes of an ended attempt that wait for room in the window */
    enum step           settle; /* follows STEP_OUTPUT */
    bool                is_pending, has_ended;
    bool                is_settling; /* the outcome no longer waits for the output */
    bool                is_repeated; /* the rest was sent again before a settle */
};

/* output.c: bytes of all slots' output on the way to the store. */
struct output_window {
    size_t  size, in_flight;
    int64_t used_ms; /* mono: the last answer to an append that counted */
};

/* attempt.c: what store_renew_all last sent for the attempt. */
struct renewed {
    int64_t epoch; /* of the store; 0: the record may have other values, or say that the job is detached */
    int64_t peak_bytes, checkpoint;
    double  progress;
};

/* checkpoint.c: the checkpoints of a program's attempt. */
struct checkpoints {
    int64_t             fence;   /* of the attempt; 0: it makes no such checkpoints */
    int64_t             number;  /* of the last one that was started */
    int64_t             sealing; /* the number of the one that is being sealed, or 0 */
    struct goods        draft;   /* the executor writes to its result */
    bool                is_requested;
    int64_t             requested_ms, took_ms;             /* of the last one; the first is mono */
    char stored[CHECKPOINT_BYTES], sent[CHECKPOINT_BYTES]; /* blob names: in the record, in the last renewal */

    char     files[CHECKPOINT_BYTES]; /* the sealed blob with the files that the program wrote, or "" */
    uint64_t files_bytes;
};

/* usage.c: the start of the attempt, and the last reading for the account. */
struct usage {
    const struct child *child; /* borrowed; NULL: has not run, or has been reported */
    int64_t             begun_ms, sampled_ms, cpu_before_ms;
    struct buf          report; /* owned */

    const struct program_report *failure; /* borrowed from the slot's `done`; NULL unless that is an error */
};

struct meter {
    const struct child *child; /* borrowed; NULL: nothing is measured */
    pid_t               pid;
    int64_t             cpu_us, read_ms; /* the second is mono */
    double              others_ms;
    char                sender[KEY_NAME_BYTES]; /* who is charged; "": nobody */
};

/* staging.c: the attempt's s3:// objects. Pointers are owned, or NULL. */
struct staging {
    struct object_work *work; /* under way */
    int64_t             input_bytes[INPUT_OBJECTS_MAX];
    char               *written;       /* JSON of the output object, once that is complete */
    int64_t            *fences, *ends; /* JOIN: of each tile's result; where it ends in the scratch file */
    size_t              tile_count, joined;
    char               *layout;
};

/* kept.c: what a slot remembers while it keeps a process. */
struct kept {
    int64_t slots;    /* that its last job had */
    int64_t begun_ms; /* monotonic: the start of its last job */
};

/* blob_wait.c: the attempt and a blob directory that hangs. Times are mono, or 0. */
struct blob_wait {
    int64_t run_ms;                 /* when the executor got the job */
    int64_t since_ms, tick_ms;      /* since when it waits for the directory; its last tick */
    int64_t spare_ms;               /* when the worker last had a free slot during the hang */
    int64_t cpu_ms, cpu_changed_ms; /* its CPU time, and since when it has that */
    bool    has_given_up;           /* its error is the hang, which must not cost an attempt */
};

/* fit.c: whether the job stays on this worker. */
struct fit {
    enum step next;       /* if it does */
    bool      is_decoded; /* the slot's order has the job's parameters */
    bool      has_report; /* the slot's `done` is of this attempt */
    bool      may_try;    /* the store has advised that */
    int       advice;     /* enum advice, with its wait_ms */
    int64_t   wait_ms;

    struct program_need need; /* that the attempt has shown */
    int64_t             disk_check;  /* the number of the check that the attempt has asked for, or 0 */
    bool                blames_disk; /* of this host, even if that check finds no fault */
    bool                is_counted;  /* passing the job on counts as a rerun, as of the last question */
};

/* Of a job in place (slot/in_place.h). */
struct slot_in_place {
    int     clock;                      /* of the next two */
    int64_t sent_ms, confirmed_ms;      /* when the oldest renewal in flight was sent; when the last confirmed one was */
    bool    has_permit;                 /* the executor has got the job */
    char    killed[ATTEMPT_NAME_BYTES]; /* the last attempt that this slot has found to be over */
};

/* growth.c: the attempt of a job with memory_max. */
struct growth {
    int64_t from, to;  /* bytes: of this attempt, or 0 if it has not run or has no memory_max; of the next one */
    bool    is_needed;
};

/* oom.c and overcommit.c: the attempt on a worker that is short of memory. */
struct shortage {
    int64_t oom_kills;    /* of the cgroup, at its start */
    bool    is_killed;    /* by the kernel or memory.c, because the worker was full */
    bool    is_awaited;   /* the job comes back through a delay queue, without spending an attempt */
    int64_t bytes;        /* in use at the last check */
    int64_t excess_bytes; /* the most in use while that exceeded its slots' share and the worker was short; or 0 */
};

/* Why STEP_COPY publishes a successor. */
enum copy_reason {
    COPY_DELAY,   /* retry or duplicate: through a delay queue */
    COPY_TILED,   /* the job was split: the same, and the copy carries the tile sizes */
    COPY_RESUME,  /* the job continues from its checkpoint, or is passed on: straight to the work queue */
    COPY_CORRECT, /* the message differs from its record: straight to the record's pool, with the slot's placing */
    COPY_GROWN,   /* the copy has more memory: a gateway picks the pool again */
    COPY_REROUTE, /* the sender is at its slot limit: a gateway picks the lane again */
};

struct slot {
    struct slot       *next; /* links all slots, the virtual ones too (simd.h) */
    struct worker     *worker;
    int                index;
    char               owner[OWNER_BYTES + 16];
    struct channel    *channel;
    struct child       children[PROGRAM_COUNT]; /* config is NULL for a program that no kind here needs */
    enum step          step;
    bool               is_asked;    /* the step waits for an answer of the store or the broker */
    int64_t            again_ms;    /* mono; > 0: repeat the step then, or when a server is back */
    struct delivery   *delivery;    /* owned; NULL in FREE, BUNDLE, RESERVED and CARRY */
    struct bundle     *bundle;      /* BUNDLE: borrowed from the worker's list */
    struct slot       *reserved_by; /* RESERVED; NULL: released */
    int64_t            requeue_ms;  /* AWAIT, mono: when to give up reserving slots */
    bool               is_alone;    /* the job takes all slots, because its next loss fails it */
    bool               is_detached; /* the delivery's channel or queue is gone; renewals report that */
    bool               is_dead;     /* the message must go to the dead queue before its ack */
    bool               is_deferred; /* successor.c settles the message */
    bool               is_completed; /* the store has accepted the result */
    enum claim_mode    claim_mode;
    enum copy_reason   copy_reason;
    struct placing     placing;  /* for COPY_CORRECT */
    bool               may_move; /* this worker cannot run the job, and a gateway may find it another pool */
    struct lease       lease;
    char               incident[OWNER_BYTES + 40]; /* for the lease */
    int64_t            lease_epoch;  /* for the successor: of the store that last had the record */
    int                rung;         /* for the successor: its delay level */
    struct fault       fault;        /* FAIL: why */
    struct order       order;        /* FETCH to FINISH, COPY_TILED: the decoded job */
    struct goods       goods;        /* FETCH to FINISH: the attempt's blobs */
    struct staging     staging;      /* BEGIN to FINISH */
    struct slot_data  *data;         /* DOWNLOAD to FINISH; owned; NULL: the job has no large data */
    enum space         space;        /* FETCH to FAIL */
    struct frame_done  done;         /* SEAL, FINISH: the executor's answer */
    int64_t            done_ms;      /* mono: when that came */
    int64_t            claimed_ms;   /* mono; 0: not claimed */
    int64_t            charged_ms;   /* mono: the delivery's lane has been charged until then */
    int64_t            held_ms;      /* the part of the attempt's time that its sender's account has */
    int64_t            wait_ms;      /* from submit to claim */
    int64_t            limit_ms;     /* mono: the attempt's time limit */
    bool               is_preparing; /* FETCH, RUN: the job's packages or data are not unpacked yet */
    int64_t            renewed_ms;   /* mono */
    int                renewals;     /* in flight */
    int64_t            move_fence;   /* the attempt that the next field is for */
    int64_t            move_ms;      /* mono: when its message moves next */
    struct renewed     renewed;
    bool               is_resumed; /* the attempt began with a checkpoint */
    double             others_ms;  /* the part of the attempt's time that went to other jobs of a SIMD pass */
    int                ended_by;   /* waitpid status of the process whose end failed the attempt, or 0 */
    struct kept        kept;
    struct fit         fit;
    struct blob_wait   blob_wait;
    struct growth      growth;
    struct shortage    shortage;
    struct output      output;
    struct usage       usage;
    struct meter       meter;
    struct proctree    processes; /* of the executor that was measured last */
    struct checkpoints checkpoints;
    struct simd_slot  *simd;       /* owned; NULL if the worker's simd is */
    int                get_queue;  /* virtual: the queue of its last basic.get */
    int64_t            get_number; /* > 0 while that is pending; answers come in this order */

    struct slot_in_place in_place;
};

enum phase {
    PHASE_SERVING,
    PHASE_GRACE,    /* no new jobs, running ones may finish */
    PHASE_HANDBACK, /* running jobs are requeued */
    PHASE_LEAVING,  /* all slots are free; the worker deregisters from the store */
    PHASE_ENDED
};

enum move_step {
    MOVE_IDLE,
    MOVE_LANE,    /* asks the store for the lane */
    MOVE_PUBLISH, /* waits for the successor's confirm */
    MOVE_GET,     /* a basic.get is in flight */
    MOVE_PAUSE,   /* another worker has the successor: gets again at the next tick */
    MOVE_RECORD,  /* the slot has the successor; the store learns its copy header */
};

/* The state of slot/move.c. Times are mono. */
struct mover {
    enum move_step  step;
    struct slot    *slot; /* whose message moves, unless its attempt with this fence has ended */
    int64_t         fence;
    int             kind, lane;
    char            copy[COPY_BYTES]; /* the successor's header */
    int64_t         expires_ms;       /* the successor has left the running queue by then */
    struct buf      others;           /* owned; GET: struct delivery without msg, for each of other workers */
    struct delivery old;              /* RECORD: without msg */
    int             declared_lanes[KIND_COUNT]; /* of the last running queue that was declared, or 0 */
    int64_t         declared_ms[KIND_COUNT];    /* when that was first done */
};

/* The state of slot/outage.c. Times are mono. */
struct outage {
    int64_t         tick_ms, store_up_ms; /* the last tick; the last one with the store */
    _Atomic int64_t excused_ms;           /* the last one of an outage; the threads of transfers read it */
};

struct worker {
    uv_loop_t             *loop;
    const struct settings *settings;
    struct broker         *broker;
    struct store          *store;
    struct blob_store     *blobs;   /* NULL: not configured */
    struct objects        *objects; /* NULL until a job has s3:// objects */
    char                   host[HOST_BYTES];
    char                   id[OWNER_BYTES]; /* "host-pid-start" */
    char                   started[32];
    bool                   is_once;
    bool                   is_drained; /* by an admin; phase_end_ms is INT64_MAX until something else stops it */
    enum phase             phase;
    int64_t                phase_end_ms, sweep_ms; /* mono */
    int64_t                outage_since_ms;        /* GRACE, mono: since when it only waits for a server, or 0 */
    int64_t                worked_ms;              /* mono: when a job last ran, or the worker started */
    int64_t                sigterm_ms, sigcont_ms; /* mono, or 0: the first SIGTERM or SIGINT; the last SIGCONT */
    bool                   has_quick_repeat;       /* a second SIGTERM came right after the first */
    uv_timer_t             tick_timer, poll_timer, hold_timer, memory_timer, interrupt_timer;
    uv_timer_t             ack_timer; /* sends the delayed acks */
    uv_prepare_t           prepare;
    uv_check_t             check;
    uv_signal_t            signals[4];
    unsigned short         random_state[3];

    /* Outages */
    struct store_contact contact;
    bool                 has_met_broker;
    struct outage        outage;

    /* Executors */
    struct programs      programs;
    struct spawner       spawner;
    struct commands     *lists[LISTS];       /* owned: the operator's lists; NULL: the kind is not served */
    int                  list_copies[LISTS]; /* owned descriptors for the executors, or -1 */
    struct child_config  child_configs[PROGRAM_COUNT];
    int64_t              folder_sweep_ms; /* for child_config.sweep_ms */
    mode_t               tempdir_mode;    /* at the start; 0: TMPDIR was missing, or another user's */
    struct disks        *disks; /* owned */
    bool                 has_seen_kernel;
    struct kernel_choice kernel;

    /* The kinds that it serves; a variable `kind` indexes these */
    const struct kind_spec *kinds[KIND_COUNT];
    const char             *kind_names[KIND_COUNT];
    enum kind_id            kind_ids[KIND_COUNT];
    const char             *queue_names[2 * KIND_COUNT]; /* of the kinds, then of their bundles */
    char                    bundle_names[KIND_COUNT][KIND_BYTES];
    char                    pool_queue[KIND_BYTES];
    int                     bundle_queues[KIND_COUNT];
    int                     kind_count, queue_count;

    /* inbox/ */
    struct channel *channels; /* ordered by role */
    struct channel *running_channel; /* the one with the role RUNNING */
    int             channel_count, served_count;
    bool            needs_dispatch; /* a slot or an executor may have become free */
    int64_t         broker_us;      /* the shortest time that a queue took to confirm a consumer; 0: not known */
    bool            is_prefetch_suspended, is_reporting_lanes, is_paused[KIND_COUNT];
    bool            knows_pauses; /* a heartbeat was answered. Bundles wait for that, as they run without a claim */
    bool            awaits_format; /* a slot has started no consumer because of store_awaits_format */
    int64_t         ready[KIND_COUNT]; /* the last known depth, less the messages taken since; < 0: unknown */
    int64_t        *depths;            /* owned: the same by queue; 0 for unused lanes */
    int64_t         poll_ms;           /* the interval between polls of the depths */
    bool            polls_rarely;      /* all slots have long jobs */
    int64_t         polled_ms;         /* mono: the last poll of the timer */
    int64_t         stepped_ms;        /* mono: the last step of a slot */
    int64_t         depths_due_ms;     /* mono: slots wait for new depths until then; or 0 */
    int64_t         check_ms;          /* mono: the next poll at the latest */
    int64_t         lanes_ms;          /* mono: the next report on the lanes */
    struct lanes   *lanes;             /* owned, by kind */

    /* slot/ */
    struct slot   *slots;
    int            slot_count;
    struct share   share;         /* the resources of a tile; assumes that all workers have slot_count slots */
    struct slot   *reserver;      /* waits in AWAIT and reserves each slot that becomes free; or NULL */
    struct simd   *simd;          /* owned; NULL: jobs do not share slots here */
    struct bundle *bundles;       /* owned: the unsettled ones */
    int64_t        bundle_turns;  /* bundles so far */
    char          *output_buffer; /* owned; NULL until output.c needs it */
    int64_t        slot_bytes;    /* of a job's option memory, for each slot that it takes */
    int64_t        memory_limit;  /* bytes of the container; <= 0: none */
    char          *memory_cgroup; /* owned: the folder with that limit */
    int64_t        memory_killed_ms;       /* mono: memory.c has ended a job, whose memory is not free yet; or 0 */
    int64_t        jobs_bytes;             /* what it offers, or what it can use if that is less */
    int64_t        overcommit_ms;          /* mono: no check before then */
    int64_t        oom_kills, oom_read_ms; /* of the cgroup; mono: when that was read */

    LIST_HEAD(, successor) successors; /* owned: those that wait for the broker or the outbox */
    size_t successor_bytes;            /* of their messages */

    struct output_window output_window;
    struct mover         mover;

    /* report/ */
    struct counters      counters;
    int64_t              active_ms[KIND_COUNT]; /* mono: the last worker_touch */
    struct beat         *beat;
    struct environments *environments; /* NULL: it runs no programs */
    int64_t              offer_ms;     /* mono: the next report of the offer */
    char                *lacks;        /* owned, or NULL: JSON from the answer to that */
    struct probe        *probe;        /* NULL without a probe port */
    struct metrics      *metrics;      /* likewise */
    struct pod          *pod;          /* NULL outside a cluster */

    char  *voucher_root;       /* owned; NULL: it runs no jobs in place */
    char **command_variables; /* owned: what the executor of programs needs for those, and HOME */
};

double worker_random(struct worker *w);     /* in [0, 1) */
int    worker_busy(const struct worker *w); /* slots that are not free */

/* Creates READY_FILE.REASON, so that a supervisor knows why the worker leaves, even after a crash. */
void worker_tell_supervisor(const struct worker *w, const char *reason);

/* True from the start of the grace period. A drain has no such period. */
bool worker_has_deadline(const struct worker *w);

/* The slot's executor for one of the worker's kinds. */
struct child *slot_child(struct slot *s, int kind);

/* Notes activity on a message of this kind. Gateways declare messages lost only after a quiet period. */
void worker_touch(struct worker *w, int kind);

/* Sets served_count. The ready file exists while it is positive. */
void worker_set_served(struct worker *w, int count);
void worker_restore_ready_file(const struct worker *w); /* a cleaner of /tmp may have removed it */

/* Checks the BLAS kernel that the first executor reports. True: all executors are restarted with a better one. */
bool worker_see_kernel(struct worker *w, const char *name);

#endif

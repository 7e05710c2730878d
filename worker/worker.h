/* SPDX-License-Identifier: Apache-2.0 */
/* worker.h - what the parts of the supervisor share.
 *
 * A worker has slots; a slot runs one job at a time and drives one executor
 * (child.h) for each program that its kinds need. A channel is the broker's side of a slot: it brings at most one
 * message. Slot and channel are apart, because a message may come back to
 * another channel than that of the slot which still runs its job: then the two
 * slots exchange their channels. All of it lives on one event loop.
 */
#ifndef MILLRACE_WORKER_H
#define MILLRACE_WORKER_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "common/broker/broker.h"
#include "common/config.h"
#include "common/log.h"
#include "common/metrics.h"
#include "common/store/store_worker.h"
#include "kinds/command/spec/list.h"
#include "worker/counters.h"
#include "worker/process/child.h"
#include "worker/process/goods.h"
#include "worker/process/kernel.h"
#include "worker/process/order.h"
#include "worker/process/programs.h"

#define HOST_BYTES 128
#define OWNER_BYTES (HOST_BYTES + 64)
#define CONFIRM_MS 5000 /* wait for the broker's confirm of a successor */

struct slot;
struct worker;

enum channel_state {
    CHANNEL_AWAY,      /* not open */
    CHANNEL_IDLE,      /* open, without a consumer */
    CHANNEL_STARTING,  /* broker_consume was called */
    CHANNEL_CONSUMING, /* the broker confirmed the consumer */
    CHANNEL_STOPPING,  /* broker_unconsume was called */
};

enum channel_role {
    CHANNEL_SLOT,   /* a slot's own consumer (consume.c) */
    CHANNEL_BUNDLE, /* prefetches a bundle (prefetch.c) */
    CHANNEL_SINGLE, /* prefetches a single job */
    CHANNEL_GET,    /* has no consumer: virtual slots send basic.get (simd.c) */
};

struct channel {
    int                number;
    enum channel_role  role;
    enum channel_state state;
    int                kind;       /* the current, next or last one */
    int                queue;      /* of the last consumer, as the broker numbers queues */
    struct delivery   *held;       /* owned; waits for a slot */
    int64_t            held_ms;    /* mono: when the last one arrived */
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
    STEP_FREE,       /* no message */
    STEP_AWAIT,      /* has a message; waits for the executor to be ready, and for all slots that the job takes */
    STEP_CLAIM,      /* asks the store for the job */
    STEP_ASK,        /* the owner may have lost it: asks again in a moment */
    STEP_FETCH,      /* the job is ours; its blobs are fetched */
    STEP_RUN,        /* the executor computes */
    STEP_CHECKPOINT, /* the program has ended; its state is made durable */
    STEP_SEAL,       /* the result, a blob, is made durable */
    STEP_RECLAIM,    /* fetched results make room for the result */
    STEP_LIST,       /* looks for results of members that are there already */
    STEP_SPLIT,      /* the store makes the members of a group */
    STEP_FINISH,     /* the result goes to the store */
    STEP_PAUSE,      /* the program wants to be continued: the job is pending again */
    STEP_FAIL,       /* the fault goes to the store */
    STEP_COPY,       /* a successor goes to a delay queue */
    STEP_BURY,       /* the message goes to the dead queue */
    STEP_ACK,        /* nothing is owed to the message any more */
    STEP_DRAIN,      /* the job goes back: pending */
    STEP_RETURN,     /* the message goes back to its queue */
    STEP_BUNDLE,     /* its executor has jobs of a bundle */
    STEP_RESERVED,   /* the job of another slot takes this one, too */
    STEP_CARRY,      /* its own job has ended; its executor still has those of riders */
    STEP_COUNT
};

/* space.c: what an attempt knows about room for its result. */
enum space {
    SPACE_UNCHECKED,
    SPACE_CHECKED,  /* room was made, as far as the size is known */
    SPACE_HOPELESS, /* all fetched results would not be enough */
    SPACE_MISSED,   /* the attempt has found the disk full */
};

/* output.c: what the program of the last attempt has printed, and how much of it the store has. */
struct output {
    const struct child *child;  /* borrowed: of its executor; NULL: there is nothing to tell */
    int64_t             number; /* of the attempt in this slot */
    char                id[JOB_ID_BYTES];
    int64_t             fence, attempt;
    uint64_t            from;   /* the store has all before this byte */
    int64_t             due_ms; /* mono: not before */
    bool                is_asked, has_ended;
};

/* checkpoint.c: the state of the program in a slot. */
struct checkpoints {
    int64_t             fence;   /* of the attempt; 0: none runs that has one */
    int64_t             number;  /* of the last one that was begun */
    int64_t             sealing; /* number of the one that is made durable; 0: none is */
    struct blob_writer *writer;  /* owned: the executor writes to it; NULL */
    bool                is_asked;
    int64_t             asked_ms, took_ms;                /* mono; how long the last one took */
    char known[CHECKPOINT_BYTES], told[CHECKPOINT_BYTES]; /* names: of the one that the store has, and is being told */
};

/* usage.c: what the attempt in a slot takes. */
struct usage {
    const struct child *child; /* borrowed: its executor; NULL: it does not run, or has been reported */
    int64_t             begun_ms, cpu_before_ms;
    struct buf          report; /* owned */
};

/* usage.c: the last reading for the account. */
struct meter {
    const struct child *child;     /* borrowed; NULL: nothing is measured */
    pid_t               pid;       /* its process then */
    int64_t             cpu_us;    /* at the last reading */
    int64_t             read_ms;   /* mono: when that was */
    double              others_ms; /* of the slot then */
};

/* Why STEP_COPY publishes a successor. */
enum copy_reason {
    COPY_DELAY,   /* retry or duplicate: through a delay queue */
    COPY_TILED,   /* the job was split: the same, and the copy carries the tile sizes */
    COPY_RESUME,  /* the job continues from its checkpoint: straight to the work queue */
    COPY_REROUTE, /* the sender is at its slot limit: a gateway picks the lane again */
};

struct slot {
    struct slot       *next; /* from the worker's first on: all slots and their riders */
    struct worker    *worker;
    int               index;
    char              owner[OWNER_BYTES + 16];
    struct channel   *channel;
    struct child      children[PROGRAM_COUNT]; /* config NULL: of a program that no kind of ours needs */
    enum step         step;
    bool              is_asked;    /* an answer of the store or the broker is under way for this step */
    int64_t           again_ms;    /* > 0: the step is to be done again then (mono), or sooner when things come up */
    struct delivery   *delivery;    /* owned; NULL while FREE and BUNDLE */
    struct bundle    *bundle;      /* BUNDLE: which; it is in the worker's list */
    struct slot       *reserved_by; /* LENT: whose job takes it; NULL: that is over */
    int64_t            requeue_ms;  /* mono: AWAIT, while it gathers slots: its message goes back then */
    bool              is_detached; /* the broker has given up our delivery; the store is told */
    bool              is_second;   /* of the claim */
    bool              is_dead;     /* a copy is owed to the dead queue */
    bool               is_resumed;  /* the attempt began with a checkpoint */
    enum copy_reason   copy_reason;
    struct lease      lease;
    int64_t           lease_epoch; /* of the store that last knew the record: for the successor */
    int               rung;        /* of the successor */
    struct fault      fault;       /* FAIL: why */
    struct order      order;       /* FETCH to FINISH, COPY of a group's parent: what the message asks for */
    struct goods      goods;       /* FETCH to FINISH */
    enum space        space;       /* FETCH to FAIL */
    struct frame_done done;        /* SEAL, FINISH: the executor's answer */
    int64_t           claimed_ms;  /* mono; 0: not claimed */
    int64_t           charged_ms;  /* mono: until then the lane of its delivery has paid for the slot */
    int64_t           wait_ms;     /* from submit to claim */
    int64_t           limit_ms;    /* mono: the attempt's time limit */
    int64_t           renewed_ms;  /* mono */
    bool              is_renewing;
    struct output      output;
    struct usage      usage;
    struct checkpoints checkpoints;
    struct simd_slot  *simd;       /* owned; NULL if w->simd is */
    int                get_queue;  /* virtual: of its last basic.get */
    int64_t            get_number; /* > 0 while that is pending; the order of the answers */
    struct meter      meter;
    double            others_ms; /* of the present attempt: the share of others in the same pass */
    int               ended_by;  /* of the present attempt: as of waitpid, of what ended badly; 0: nothing did */
};

enum phase {
    PHASE_SERVING,
    PHASE_GRACE,    /* no new jobs, running ones may finish */
    PHASE_HANDBACK, /* running jobs are handed back */
    PHASE_LEAVING,  /* all slots are free, the store is told */
    PHASE_ENDED
};

struct beat; /* numbers not yet told */
struct environments;
struct pod;
struct probe;

struct worker {
    uv_loop_t              *loop;
    const struct settings  *settings;
    struct broker          *broker;
    struct store           *store;
    struct blob_store      *blobs; /* NULL: this worker was set up without */
    int64_t                 sweep_ms;
    struct share            share; /* what a member may take; all workers are taken to have as many slots as we do */
    struct programs         programs;
    struct commands        *lists[LISTS];       /* owned: what the operator lists; NULL: the kind is not served */
    int                     list_copies[LISTS]; /* owned: for who runs the programs; -1: none */
    struct child_config     child_configs[PROGRAM_COUNT];
    bool                    has_seen_kernel; /* it was seen which kernel the executors have */
    struct kernel_choice    kernel;
    char                    host[HOST_BYTES];
    char                    id[OWNER_BYTES]; /* "host-pid-start" */
    char                    started[32];
    const struct kind_spec *kinds[KIND_COUNT]; /* those it works on */
    const char             *kind_names[KIND_COUNT];
    enum kind_id            kind_ids[KIND_COUNT];
    int                     kind_count;
    const char          *queue_names[2 * KIND_COUNT]; /* as the broker is told: of each kind, then of their bundles */
    char                 bundle_names[KIND_COUNT][KIND_BYTES];
    int                  bundle_queues[KIND_COUNT]; /* by kind: which queue has its bundles */
    int                  queue_count;
    int                  slot_count;
    struct slot         *slots;
    struct channel         *channels; /* by role; the first slot_count are those of the slots */
    int                     channel_count;
    bool                    needs_dispatch; /* a slot or an executor may have become free */
    struct simd            *simd;           /* owned; NULL: no jobs share a pass here */
    bool                    is_prefetch_suspended;
    uv_timer_t           hold_timer;
    struct bundle       *bundles;           /* owned: all that are not settled */
    int64_t              bundle_turns;      /* how many there have been */
    int                  served_count;      /* channels that are served */
    int64_t              ready[KIND_COUNT]; /* waiting messages as last heard, less those taken since; -1: unknown */
    int64_t             *depths;            /* owned: the same by queue; 0: none, or not looked at */
    struct lanes        *lanes;             /* owned, by kind */
    bool                    is_reporting_lanes;
    int64_t              lanes_ms; /* mono: when the store is told of them next */
    bool                    is_paused[KIND_COUNT];
    struct slot            *reserver;              /* in AWAIT: each slot that becomes free is lent to it; NULL: none */
    int64_t                 active_ms[KIND_COUNT]; /* mono: the last worker_touch */
    uv_timer_t           poll_timer;
    int64_t              poll_ms;
    int64_t              check_ms; /* mono: the depths are asked for then at the latest */
    uv_timer_t           tick_timer;
    uv_prepare_t            prepare;
    uv_check_t              check;
    uv_timer_t           memory_timer;
    int64_t              memory_limit; /* bytes that the container may take; not above 0: it has no limit */
    uv_signal_t          signals[3];
    enum phase           phase;
    int64_t              phase_end_ms;
    bool                 is_once;
    struct counters         counters;
    struct beat         *beat;
    struct environments *environments; /* NULL: none are listed */
    struct probe        *probe;        /* NULL: nobody asked for a port */
    struct metrics      *metrics;      /* with it */
    struct pod          *pod;          /* NULL: not in a cluster */
    struct rescue       *rescues;      /* successors of messages whose queue is gone */
    char                   *output_buffer; /* owned: for output.c; NULL: not needed yet */
    unsigned short       dice[3];
};

double worker_dice(struct worker *w);       /* in [0, 1) */
int    worker_busy(const struct worker *w); /* slots that are not free */

/* The slot's executor for one of the worker's kinds. */
struct child *slot_child(struct slot *s, int kind);

/* Notes activity on a message of this kind. Gateways declare messages lost only after a quiet period. */
void worker_touch(struct worker *w, int kind);

/* Sets served_count. The ready file exists while it is positive. */
void worker_set_served(struct worker *w, int count);

/* Checks the BLAS kernel that the first executor reports. True: all executors are restarted with a better one. */
bool worker_see_kernel(struct worker *w, const char *name);

#endif

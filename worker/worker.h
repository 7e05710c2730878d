/* SPDX-License-Identifier: Apache-2.0 */
/* worker.h - what the parts of the supervisor share.
 *
 * A worker has slots; a slot runs one job at a time and drives one executor
 * (child.h) for each program that its kinds need. A channel is the broker's side of a slot: it brings at most one
 * message. Slot and channel are apart, because a message may come back to
 * another channel than that of the slot which still runs its job: then the two
 * slots exchange their channels. All of it lives on one event loop.
 *
 *   slot.c       the way of one message          consume.c  which channel consumes what
 *   attempt.c    from claim to settle            beat.c     numbers and the ready file
 *   successor.c  copies that replace messages    order.c    what a message asks for
 *   programs.c   where the executors are         goods.c    the blobs of an attempt
 *   watch.c      probes, metrics, the pod's cost parts.c    what there is at the start
 *   memory.c     ends a job before its container is full
 *   prefetch.c      consumers of bundles      bundle.c   the way of one bundle
 *   lanes.c      whose jobs are next
 *   multislot.c     jobs that take several slots
 *   simd.c     jobs that share one
 *   usage.c      what an attempt takes, and how it ended
 *   checkpoint.c       the state of a program, kept for the next attempt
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
#include "worker/slot/account.h"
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

struct channel {
    int                number;
    enum channel_state state;
    bool               is_served; /* had a confirmed consumer and is not meant to stop: counts as ready */
    int                kind;      /* consumed, about to be, or last */
    int                queue;     /* of that kind, as the broker numbers them; lanes.c */
    int64_t            since_ms;  /* when its first consumer in a row at this queue was confirmed, mono; 0: none yet */
    int64_t            idle_ms;   /* since when its slot has nothing to do, mono */
    struct slot       *slot;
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

/* prefetch.c: a channel beside those of the slots. */
struct hand {
    enum channel_state state;
    int                kind;
    int                number;    /* of those for bundles of this kind */
    bool               is_single; /* for messages of single jobs, else for bundles */
    bool               is_wanted; /* is_single: the kind has short ones */
    struct delivery   *held;      /* owned: waits for a slot */
    int64_t            held_ms;   /* mono */
    int64_t            rest_ms;   /* mono: no consumer before */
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

/* simd.c: who shares the executor of a slot. */
struct pass {
    struct slot *seats[SEATS_MAX]; /* the slot itself, then its riders: owned; NULL: not needed yet */
    int          aboard;           /* riders */
    int64_t      shared_ms;        /* mono: the time until then is shared out */
};

/* simd.c: one of them. */
struct ride {
    bool    is_aboard;
    bool    is_resumed; /* its job came with a checkpoint */
    int     queue;      /* where its message is from */
    int64_t asked;      /* > 0: the broker has not answered yet */
};

struct slot {
    struct slot      *next; /* from the worker's first on: all slots and their riders */
    struct slot      *host; /* of a rider; else NULL */
    struct worker    *worker;
    int               index;
    char              owner[OWNER_BYTES + 16];
    struct channel   *channel;
    struct child      children[PROGRAM_COUNT]; /* config NULL: of a program that no kind of ours needs */
    enum step         step;
    bool              is_asked;    /* an answer of the store or the broker is under way for this step */
    int64_t           again_ms;    /* > 0: the step is to be done again then (mono), or sooner when things come up */
    struct delivery  *delivery;    /* owned; NULL while FREE and BUNDLE */
    struct delivery  *waiting;     /* owned; BUNDLE: came to the slot's own channel meanwhile, and is next */
    int64_t           waiting_ms;  /* mono: since when */
    struct bundle    *bundle;      /* BUNDLE: which; it is in the worker's list */
    struct slot       *reserved_by; /* LENT: whose job takes it; NULL: that is over */
    int64_t            requeue_ms;  /* mono: AWAIT, while it gathers slots: its message goes back then */
    bool              is_ackable;  /* the channel that brought the delivery still stands */
    bool              is_detached; /* the broker has given up our delivery; the store is told */
    bool              is_second;   /* of the claim */
    bool              is_dead;     /* a copy is owed to the dead queue */
    bool              is_split;    /* COPY: by the parent of a group, and this is its cut: the successor says it */
    bool              is_paused;   /* COPY: by a program that wants to be continued: the successor is due at once */
    bool              is_astray;   /* COPY: to the waiting room, from where a gateway sends it to its owner's lane */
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
    struct pass       pass;
    struct ride       ride;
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
    struct channel      *channels; /* as many */
    struct hand         *hands;    /* their channels are behind those of the slots */
    int                  hand_count;
    struct riders       *riders;     /* owned; NULL: no jobs share a pass here */
    int                  door_count; /* their channels, behind those of the hands */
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
    bool                 is_paused[KIND_COUNT];
    int64_t              heard_ms[KIND_COUNT]; /* mono: when that was */
    struct slot            *reserver;             /* in AWAIT: each slot that becomes free is lent to it; NULL: none */
    bool                 has_returned;         /* some slots in LENT are lent to nobody any more */
    int64_t              held_ms[KIND_COUNT];  /* mono: the last step of a message; beat.c */
    uv_timer_t           poll_timer;
    int64_t              poll_ms;
    int64_t              check_ms; /* mono: the depths are asked for then at the latest */
    uv_timer_t           tick_timer;
    uv_prepare_t         turn; /* of the loop */
    uv_timer_t           memory_timer;
    int64_t              memory_limit; /* bytes that the container may take; not above 0: it has no limit */
    uv_signal_t          signals[3];
    enum phase           phase;
    int64_t              phase_end_ms;
    bool                 is_once;
    struct beat         *beat;
    struct environments *environments; /* NULL: none are listed */
    struct probe        *probe;        /* NULL: nobody asked for a port */
    struct metrics      *metrics;      /* with it */
    struct pod          *pod;          /* NULL: not in a cluster */
    struct rescue       *rescues;      /* successors of messages whose queue is gone */
    char                   *output_buffer; /* owned: for output.c; NULL: not needed yet */
    unsigned short       dice[3];
};

/* ---- main.c ---- */
double worker_dice(struct worker *w); /* in [0, 1) */

/* Takes no more jobs; ends when the running ones have. A second call hands them back. */
void worker_stop(struct worker *w);

/* An executor says which kernel its matrix library took. With the first one it is decided whether that will do; true:
 * it does not, and all executors are replaced by such that have a better one. */
bool worker_see_kernel(struct worker *w, const char *name);

/* Slots that have a message. */
int worker_busy(const struct worker *w);

/* A slot became free or a rescue ended: maybe that was the last thing to wait for. */
void worker_check_end(struct worker *w);

/* ---- parts.c: in this order; each says why it cannot be, and leaves what there is to parts_free ---- */
enum err parts_choose_kinds(struct worker *w, struct fault *why) MUST_CHECK;
/* A mistake in the list of commands is found now, not by a job. */
enum err parts_read_commands(struct worker *w, struct fault *why) MUST_CHECK;
void     parts_name_worker(struct worker *w);
enum err parts_open_slots(struct worker *w, struct fault *why) MUST_CHECK;
enum err parts_open_blobs(struct worker *w, struct fault *why) MUST_CHECK;
enum err parts_connect_store(struct worker *w, const struct store_events *events, struct fault *why) MUST_CHECK;
enum err parts_connect_broker(struct worker *w, const struct broker_events *events, struct fault *why) MUST_CHECK;
void     parts_close_slots(struct worker *w); /* ends the executors */
void     parts_free(struct worker *w);        /* behind the loop's last round */

/* ---- slot.c ---- */
/* Enters a step and those it leads to. For attempt.c. */
void slot_go(struct slot *s, enum step step);
void slot_on_answer(void *ctx, const struct store_reply *reply); /* of the store, to its present step */
/* The executor that computes this kind, of the worker's. */
struct child *slot_child(struct slot *s, int kind);
/* By the slot's own channel; by another one only while it is free. */
void slot_deliver(struct slot *s, struct delivery *taken);
/* What it has from this channel cannot be acked any more; or its queue is gone. */
void slot_channel_lost(struct slot *s, int channel);
void slot_queue_gone(struct slot *s, int channel);
void slot_tick(struct slot *s, int64_t now_ms);
/* The store or the publisher came up: what waited for it is done again. */
void slot_wake(struct slot *s);
/* Stops: unclaimed messages go back; is_forced: running jobs too. */
void slot_stop(struct slot *s, bool is_forced);

/* What a line about the job of a slot begins with. */
#define SLOT_JOB(s) LOG_JOB((s)->delivery->msg->id, attempt_kind(s)->name, (s)->lease.attempt)

/* ---- attempt.c: steps return their own name to wait, else the next one ---- */
extern const struct child_events attempt_child_events;

const struct kind_spec *attempt_kind(const struct slot *s);
enum step               attempt_fetch(struct slot *s);
enum step               attempt_run(struct slot *s);
enum step               attempt_checkpoint(struct slot *s);
enum step               attempt_seal(struct slot *s);
enum step               attempt_list(struct slot *s);
/* Whether it is at work: the lease is renewed, time limit and cancel are obeyed. */
bool attempt_is_at_work(const struct slot *s);
/* Tells the store that we live, and whether the broker has given up our delivery. */
void attempt_renew(struct slot *s, int64_t now_ms);
void attempt_tick(struct slot *s, int64_t now_ms);
/* Ends the work at once; the step is to be left then, and with it go the blobs. */
void attempt_stop(struct slot *s, enum kill_reason reason);

/* The same, and the job is pending again. */
void attempt_hand_back(struct slot *s);

/* Likewise, with a new message: the queue of the present one may be gone unseen. */
void attempt_pass_on(struct slot *s);

/* Ends a job that is in RUN: the attempt fails with this. */
void attempt_give_up(struct slot *s, const struct fault *why);

/* ---- space.c ---- */
bool      space_is_short(const struct slot *s); /* before the executor gets the job: RECLAIM has to come first */
enum step space_after_failure(struct slot *s);  /* s->fault is set: FAIL, or RECLAIM for a full disk */
enum step space_reclaim(struct slot *s);

/* ---- output.c ---- */
void output_begin(struct slot *s, const struct child *c); /* the attempt begins to run */
void output_end(struct slot *s);                          /* before it is settled; again is the same */
void output_tick(struct slot *s, int64_t now_ms);

/* ---- usage.c ---- */
void usage_begin(struct slot *s, const struct child *c); /* just before it gets the job */
/* Notes in the lease what was used so far, if it runs for a second by now. */
void usage_sample(struct slot *s);
/* It ends without a result: the lease has a report from now on. status: as of waitpid; 0: nobody ended by it. */
void usage_report(struct slot *s, int status);
/* CPU time of an executor and of the programs that it has run; 0: it is gone. */
int64_t usage_cpu_us(const struct child *c);

/* ---- checkpoint.c ---- */
/* The blob with the state that the job goes on from; "" without. Borrowed from the lease. */
const char *checkpoints_blob(const struct slot *s);
void        checkpoints_begin(struct slot *s); /* just before the executor gets the job */
void        checkpoints_tick(struct slot *s, int64_t now_ms);
int         checkpoints_create(struct slot *s);                                    /* as child_events.room */
void        checkpoints_on_written(struct slot *s, const struct frame_kept *kept); /* as child_events.kept */
bool        checkpoints_is_sealing(const struct slot *s); /* slot_go(STEP_CHECKPOINT) follows when it is not any more */
bool        checkpoints_is_sealed(const struct slot *s);  /* the last one that was begun can be gone on from */
void        checkpoints_on_renew(struct slot *s);         /* the lease is being renewed, with its name; */
void        checkpoints_on_stored(struct slot *s);        /* it was */
void        checkpoints_delete(struct slot *s);           /* the job has ended: nobody needs them */
void        checkpoints_end(struct slot *s);              /* the attempt has; again is the same */

/* ---- successor.c ---- */
/* A copy of the message for another publish, owned: new mark; epoch: of a store that had the record;
 * attempt: claimed so far, 0: as it was. */
struct msg *successor_new(const struct msg *m, int64_t epoch, int64_t attempt);
/* Publishes a successor to the work queue until it is confirmed, whatever becomes of the slot. */
void successor_rescue(struct worker *w, const struct msg *m, int64_t epoch, int64_t attempt);
void successor_tick(struct worker *w);
void successor_free_all(struct worker *w);

/* ---- consume.c ---- */
void consumers_open(struct worker *w);
void consumers_slot(struct slot *s); /* puts a consumer on a free slot's idle channel, if it may have one */
void consumers_taken(struct worker *w, int channel); /* it brought a message */
void consumers_after(struct slot *s);                /* just before its ack: maybe another kind is next */
/* The slot has a message of this channel. If that is of another slot, the two exchange theirs: it brings nothing more
 * before the ack, and the other slot would idle for as long as the job runs. */
void consumers_adopt(struct slot *s, int channel);
/* No such executor for now: no consumer for what it computes. */
void consumers_suspend(struct slot *s, const struct child *c);
void consumers_put_back(struct slot *s); /* what waits beside it; no other comes before it is free */
void consumers_tick(struct worker *w, int64_t now_ms);
void consumers_stop(struct worker *w);
void consumers_look(struct worker *w); /* there may be more to choose from: asks how much waits where */
void consumers_on_up(void *ctx, bool is_up);
void consumers_on_ready(void *ctx, int channel);
void consumers_on_lost(void *ctx, int channel);
void consumers_on_confirmed(void *ctx, int channel, int kind);
void consumers_on_idle(void *ctx, int channel, bool by_broker);
void consumers_on_depths(void *ctx, const int64_t *ready);

/* ---- lanes.c ---- */
void lanes_open(struct worker *w);
void lanes_free(struct worker *w);
void lanes_tick(struct worker *w, int64_t now_ms);
bool lanes_in_use(const struct worker *w, int kind); /* whether owners have queues of their own */
/* What a message from the channel of a slot is: a job of this kind, or a bundle of such. */
int  lanes_kind(const struct worker *w, const struct delivery *d);
bool lanes_is_bundle(const struct worker *w, const struct delivery *d);
/* The queue of this kind for the slot's consumer, which was at its present one for served_ms. */
int lanes_next(const struct slot *s, int kind, int64_t served_ms);
/* Messages that may start now, in all lanes: bundles, or single jobs. */
int64_t lanes_ready(const struct worker *w, int kind, bool of_bundles);
void    lanes_on_depths(struct worker *w, const int64_t *ready);
void    lanes_taken(struct worker *w, int queue); /* a message came from there */
/* Where a message leads whose sender is at his limit of slots: back to his own lane, or out of the way of others. */
enum step lanes_refused(struct slot *s, int64_t epoch);
/* A slot was busy for so long with what came by this lane; or with its delivery, until now. */
void lanes_charge(struct worker *w, int kind, int lane, int64_t ms);
void lanes_charge_slot(struct slot *s, int64_t now_ms);

/* ---- prefetch.c ---- */
void hands_open(struct worker *w);
void prefetch_suspend(struct worker *w);         /* all that they hold goes back, until a slot is free */
void hands_deal(struct worker *w);               /* a message came */
void prefetch_tick(struct worker *w);            /* those that may consume again do */
void hands_abandon(struct worker *w, int queue); /* it was deleted, and its consumers may be served no more */
void prefetch_on_job_end(struct worker *w, int kind,
                         int64_t run_ms); /* a single job of this kind has run for so long */
void prefetch_pause(struct worker *w, int kind, bool is_paused);
void prefetch_resume(struct worker *w); /* the same, and they open if they were shut */
void hands_on_ready(struct worker *w, int hand);
void hands_on_lost(struct worker *w, int hand);
void hands_on_confirmed(struct worker *w, int hand);
void hands_on_idle(struct worker *w, int hand, bool by_broker);
void hands_on_delivery(struct worker *w, int hand, struct delivery *taken);
int  hands_consuming(const struct worker *w, int kind);
int  hands_count_held(const struct worker *w, int kind); /* jobs that wait for a slot, at most */
void hands_free(struct worker *w);

/* ---- simd.c ---- */
void      simd_open(struct worker *w); /* before the executors */
void      simd_free(struct worker *w);
void      simd_tick(struct worker *w, int64_t now_ms);
void      simd_schedule(struct slot *s);                  /* its pass may have begun, or have room now */
void      simd_share_time(struct slot *s);                /* before it begins or ends to run */
enum step simd_await(struct slot *s);                     /* where the message of a rider leads */
void      riders_queue_gone(struct worker *w, int queue); /* the broker tells only consumers */
void      simd_on_depths(struct worker *w);
void      riders_on_ready(struct worker *w, int door);
void      riders_on_lost(struct worker *w, int door);
void      riders_on_got(struct worker *w, int door, struct delivery *taken); /* NULL: the queue was empty */

/* ---- multislot.c ---- */
/* Where a message leads whose executor is ready: CLAIM when it has all slots that its job takes. */
enum step multislot_reserve(struct slot *s);
bool      multislot_offer(struct slot *s); /* one that becomes free is lent */
void      multislot_on_reserved(struct worker *w);
void      multislot_release(struct slot *s);         /* its job needs them no more */
void      multislot_free_released(struct worker *w); /* they are free */

/* ---- bundle.c ---- */
void bundle_run(struct slot *s, int kind, struct delivery *taken); /* on a free slot whose executor is ready */
void bundle_on_done(struct slot *s, const struct frame_done *done);
void bundle_on_ended(struct slot *s, const struct child *c); /* an executor of the slot */
void bundles_channel_lost(struct worker *w, int channel);
void bundles_tick(struct worker *w, int64_t now_ms);
void bundles_requeue(struct worker *w);
int  bundles_count_held(const struct worker *w, int kind);
void bundles_free(struct worker *w);
/* ---- pause.c ---- */
/* Whether jobs of this kind of ours are taken. */
void consumers_pause(struct worker *w, int kind, bool is_paused);
/* names: of all kinds that are paused, with blanks between. */
void consumers_heard_paused(struct worker *w, const char *names);

/* ---- beat.c ---- */
void beat_open(struct worker *w);
void beat_close(struct worker *w);
void beat_wait(struct worker *w, int kind, double seconds);
void beat_run(struct worker *w, int kind, double seconds);
void beat_shared(struct worker *w, int kind, double seconds); /* of a run: the slot worked for others */
void beat_dead(struct worker *w);
void beat_unverified(struct worker *w);
/* Something happens to a message of this kind: the gateways look for such that are lost. */
void beat_held(struct worker *w, int kind);
void beat_tick(struct worker *w, int64_t now_ms);
/* The number of served channels changed: the ready file follows. */
void beat_ready_file(struct worker *w);

/* ---- environments.c ---- */
void environments_open(struct worker *w);
void environments_report(struct worker *w); /* what is known of them; the store is up */
void environments_close(struct worker *w); /* before the loop's last round */
void environments_free(struct worker *w);  /* behind it */

/* ---- memory.c ---- */
void memory_open(struct worker *w);

/* ---- watch.c ---- */
enum err watch_open(struct worker *w, struct fault *why) MUST_CHECK;
void     watch_close(struct worker *w); /* before the loop's last round */
void     watch_tick(struct worker *w, int64_t now_ms);
void     watch_settled(struct worker *w, int kind, bool is_finished, double seconds);

#endif

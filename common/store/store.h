/* SPDX-License-Identifier: Apache-2.0 */
/* store.h - the connection to Redis, its replies, and the calls that both gateway and worker make.
 * store_gateway.h and store_worker.h have the other calls.
 *
 * Each call runs one atomic script of common/store/lua, whose first comment has the details; docs/internals/delivery.md
 * has the rules. Calls are asynchronous, and replies come in the order of the calls. A call's comment lists the answers
 * without the prefix STORE_, and the fields of the reply that are set.
 *
 * On each connect the store reads the server's run_id and runs `boot`. If a script reports another epoch, the store
 * boots again, replays its redo ring (the confirmed transitions of the last seconds, in order) and repeats the call
 * before the caller gets a reply.
 *
 * If Redis has min-replicas-to-write, a reply that allows a promise, an ack or a deletion comes only when a replica has
 * the data (scripts.def). If none confirms it, the reply is DOWN.
 *
 * Any call may answer DOWN: at once without a connection, after 3 s if the server is silent. A call that was sent may
 * have been applied. Every call may be repeated.
 */
#ifndef MILLRACE_STORE_H
#define MILLRACE_STORE_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "common/err.h"
#include "common/job/msg.h"
#include "common/net/tls.h"
#include "common/store/record.h"

struct store; /* one per process */

enum store_answer {
    STORE_OK,
    STORE_EXISTS,    /* create: the idempotency key belongs to another job; record has its id, kind and state */
    STORE_MISMATCH,  /* create: the same key with another digest. claim, place: the message differs from placing */
    STORE_GONE,      /* no record in this epoch: it has expired, or never existed */
    STORE_TERMINAL,  /* claim: the job has ended; ack the message */
    STORE_RUN,       /* claim: granted */
    STORE_MINE,      /* claim: this owner already runs this copy of the message */
    STORE_LATER,     /* claim: the job may not run for wait_ms. pull, settled: other programs may still replay */
    STORE_HELD,      /* claim: another owner's lease lasts for wait_ms */
    STORE_ASK,       /* claim: ask again after 400 ms with CLAIM_AFTER_ASK */
    STORE_STALE,     /* renew, finish, fail, drain: another fence holds the job */
    STORE_CANCELLED, /* renew, finish, fail, drain: the job was cancelled */
    STORE_RETRYING,  /* fail, split: publish the message to a delay queue, then ack */
    STORE_FAILED,    /* fail: the job will not run again */
    STORE_REFUSED,   /* cancel, retry: not possible in the state that record shows */
    STORE_NO_INPUT,  /* retry: the input is no longer kept */
    STORE_NO_GROUP,  /* create: there is no such group */
    STORE_CLOSED,    /* create: the group accepts no more members */
    STORE_NO_OTHER,  /* create: `after` names an unknown job or group */
    STORE_OPEN,      /* create: `after` names an open group */
    STORE_FULL,      /* Redis is out of memory, or the outbox is at its limit */
    STORE_DOWN,      /* no answer; the outcome is unknown */
};

/* A call for many jobs returns one of these status codes for each job, as the bytes of data. */
enum store_status {
    STORE_JOB_DONE = 'a',    /* created, accepted, renewed or completed, as the call asked */
    STORE_JOB_SKIPPED = 'g', /* nothing was done */
    STORE_JOB_OWN = 'o',     /* finish: completed before, by the same run */
    STORE_JOB_OTHER = 'b',   /* finish: completed before, by another run */
};

/* A group of jobs, as POST /groups creates it. */
struct store_group {
    enum { GROUP_OPEN, GROUP_CLOSED, GROUP_ENDED } state; /* ended: closed, and no member is live */
    const char *id, *name, *sender, *description;
    int64_t     size;      /* jobs that its client has announced; 0: unknown */
    int64_t     retain_ms; /* for so long after its end it keeps its jobs; 0: each expires by itself. To create a
                            * group, -1: the default of group_make.lua */
    int64_t     raised;    /* calls that raised an exception, in completed jobs */
    int64_t     grown;     /* completed jobs that needed more memory than they began with */
    const char *peaks;     /* of memory in completed jobs, as JSON; "": none is known */
    int64_t     created_ms;
    int64_t     accepted;              /* the sum of jobs */
    int64_t     jobs[JOB_STATE_COUNT]; /* by state */
    int64_t     ends;                  /* how often a member has ended */
    int64_t     on_fail;               /* so many failed members cancel the others; 0: never */
    bool        is_stopped;            /* on_fail was reached */
    bool        is_incomplete;         /* Redis lost the group; members that had ended by then are unknown */
    int64_t     began_ms, finished_ms; /* the first start and the latest end of a member; 0: none */
    int64_t     cpu_ms;                /* of attempts of a second or more */
    const char *errors;                /* JSON: [{"code","count","example"}, ..] */
    const char *callback, *called;     /* the URL, and the outcome of calling it as JSON; "" without */
    int64_t     unfetched_ms;          /* it keeps unfetched results for so long while there is space; or 0 */
    int64_t     evicted;               /* such members that were deleted for lack of space */
};

/* A bulk operation and its progress. */
struct store_bulk {
    const char *verb; /* retry, replace, cancel, forget */
    bool        is_dry, has_ended;
    int64_t     jobs, refused; /* jobs that it was applied to, and jobs that refused it */
    int64_t     begun_ms;      /* by the store's clock; only from store_bulk_begin */
    const char *reason;        /* why the new values of a replace do not fit some job; or NULL */
    bool        is_not_owner;  /* that reason is a job in place, which the caller may not run */
};

struct store_item {
    const char *id; /* NUL-terminated */
    const void *data;
    size_t      len;
};

/* Borrowed during the callback. Fields that the call does not set are zero. */
struct store_reply {
    enum store_answer answer;
    int64_t           epoch; /* of the store that answered */

    int64_t     fence;           /* RUN, MINE; a bundle */
    int64_t     attempt, errors; /* RUN, MINE: this attempt, counted from 1; transient errors so far */
    const char *code, *detail;   /* TERMINAL: the reason, if this claim ended the job */
    int64_t     wait_ms;
    const char *awaited; /* HELD: the attempt in place that may still run, or NULL */
    bool        is_paused;       /* LATER: only because the job's kind is paused */
    bool        is_drained;      /* store_beat: the worker must finish its jobs and exit */
    bool        is_limited;      /* LATER: the sender is at its slot limit */
    bool        must_run_alone;  /* LATER: claim again with the lease's is_alone */
    bool        is_other_tiling; /* split: the job already has another tiling */
    bool        has_forgotten;   /* group_results: ends that followed the given position are no longer kept */
    bool        must_wait;       /* group_order: the next members are not known yet */
    bool        has_no_output;   /* output_read: the job's worker sends no output */
    bool        is_repeatable;   /* pull: the same call gets the same items */
    int64_t     now_ms;          /* the store's clock */
    int64_t     paused_ms;       /* since when the kind is paused; 0: it is not */
    int64_t     workers, idle_slots;
    int64_t     allowed, left, waiting, kept_bytes; /* quota.h */
    bool        was_passed_on; /* LATER for CLAIM_UNLESS_PASSED */
    bool        may_move;      /* LATER for CLAIM_CANNOT_RUN: a gateway may find another pool for the job */
    int         advice;        /* enum advice */

    struct placing placing; /* of the record */

    /* The cursor of a call that works in steps. */
    int64_t     position;
    const char *last_id;
    bool        has_more;

    const struct record      *record, *records;
    const struct store_group *group, *groups;
    const struct store_bulk  *bulk;
    const struct store_end   *ends;
    const int64_t            *fences; /* of the results of a job's tiles, by tile number */
    struct store_item        *items;
    const void               *data;
    size_t                    record_count, group_count, end_count, fence_count, item_count, data_len;
};

/* One end of a group's member. */
struct store_end {
    const char        *id;
    int64_t            position;
    bool               has_output;  /* the job has printed something */
    bool               is_replaced; /* the job was replaced, and job is empty */
    struct store_reply job;         /* as from store_result */
    int64_t            previous;    /* only in the event `result`: the position of the end before this one */
};

typedef void store_fn(void *ctx, const struct store_reply *reply);

/* Each may be NULL. Without `ended` and `outbox` the store subscribes to nothing. */
struct store_events {
    void (*state)(void *ctx, bool is_up); /* true after each boot, so possibly twice in a row */

    /* A watched job has ended. reply: as from store_result, but with the result only if that is short; NULL: ask. */
    void (*ended)(void *ctx, const char *id, const struct store_reply *reply);
    void (*group)(void *ctx, const char *id); /* a watched group, or one of its members, has ended */
    void (*missed)(void *ctx);                /* the subscription was down: check all that is watched */
    void (*outbox)(void *ctx);                /* a job has put tiles into the outbox */

    /* In place of `group`, for callers of store_group_results: a member has completed, and the group stays watched. */
    void (*result)(void *ctx, const char *group, const struct store_end *end);

    /* Of a gateway: whether it is ready to take over the data of an older format (lua/lib/formats.lua). */
    bool (*can_serve)(void *ctx);
};

struct store_config {
    const char *url;          /* redis://[user:password@]host:port/db, rediss://.. or unix:///path?db=N, borrowed */
    int64_t     retention_ms; /* TTL of the records of ended jobs */
    int64_t     lease_ms;
    int64_t     attempts_max; /* for records that this process creates */
    int64_t     losses_max;
    int64_t     kept_max;    /* bytes of all inputs that are kept for failed jobs */
    int64_t     inline_max;  /* bytes of the largest message body; for store_task_step */
    int64_t     fetched_max; /* bytes of all results that are marked as fetched */
    int64_t     slot_bytes;  /* memory of one slot of this worker */
    int64_t     hold_ms;     /* the longest outage for store_held */
    bool        is_relaxed;  /* no answer waits for a replica, and no setting of Redis is a risk */
    bool        is_replica;  /* only for store_read; up while it follows its primary, whose epoch it reports */

    struct tls_files tls; /* for rediss, borrowed */
};

/* Connects in the background. ERR_CONFIG if the URL or a TLS file cannot be read. */
enum err store_open(uv_loop_t *loop, const struct store_config *config, const struct store_events *events, void *ctx,
                    struct store **out, struct fault *why) MUST_CHECK;

/* Pending calls answer DOWN from inside this call. Accepts NULL. */
void store_close(struct store *s);

bool    store_is_up(const struct store *s);               /* connected and booted */
bool    store_is_late(const struct store *s, int64_t ms); /* a reply has been pending for longer than ms */
int     store_ring_percent_full(const struct store *s);   /* beyond 100, a replay would lack some writes */
bool    store_is_durable(const struct store *s);          /* Redis writes an append-only file; true while unknown */
int64_t store_epoch(const struct store *s);               /* 0 before the first boot */

/* Whether an older release may still be using Redis; also until the first connect has ended. */
bool store_awaits_format(const struct store *s);

#define STORE_RECONNECT_MS 7000 /* for every program to reconnect and replay after an outage, as in boot.lua */
#define STORE_SETTLING_MS (STORE_RECONNECT_MS + 1000) /* with a margin, for deadlines */

/* Whether an outage has ended less than STORE_RECONNECT_MS ago. Always false without hold_ms. */
bool store_has_just_reconnected(const struct store *s);

/* For a gateway, before its loop runs: from now on each connect, and each store_check_guard, judges Redis's settings.
 * has_reader: one replica is there to serve reads. */
void store_start_guard(struct store *s, bool has_reader);
void store_check_guard(struct store *s);

/* How Redis's settings can lose jobs, with the remedy; a static text. NULL if they are safe or unknown, or is_relaxed. */
const char *store_risk(const struct store *s);

/* The same as ERR_STORE_UNSAFE, for a call that would accept work. */
enum err store_check_safe(const struct store *s, struct fault *why) MUST_CHECK;

/* Marks the next call, for which a client waits, and returns s: store_get(store_held(s), ..). While store_is_holding,
 * that call does not answer DOWN: it is sent when Redis is back, even if it was sent before. Unmarked calls overtake
 * it. It is also repeated while it answers LATER. */
struct store *store_held(struct store *s);

/* The same for a call that would answer differently the second time. Once it was sent, an outage ends it with DOWN. */
struct store *store_held_until_sent(struct store *s);

/* Marks the next call as one whose answer must not be dropped, and returns s. Whenever the call has had to wait, or is
 * to be repeated, is_wanted gets its ctx first. If that returns false, the call is not sent and answers DOWN. */
struct store *store_while_wanted(struct store *s, bool (*is_wanted)(void *ctx));

/* True during the first hold_ms of an outage, and after a restart or failover until the other programs have replayed
 * their rings (STORE_RECONNECT_MS at most). The event `state` reports the end of that. */
bool store_is_holding(const struct store *s);
bool store_has_held_calls(const struct store *s);

/* The used percentage of Redis' maxmemory at the last store_overdue; 0 without a limit. From STORE_NEARLY_FULL on,
 * fetched results are dropped, and records without a result expire early. A call that Redis refuses for lack of memory
 * is repeated while that frees some; only then it answers FULL. */
#define STORE_NEARLY_FULL 90
#define STORE_FULL_PERCENT 99
int store_percent_full(const struct store *s);

/* Whether Redis was set to evict keys after this connection had begun. Only a gateway notices that. */
bool store_may_evict(const struct store *s);

/* Known only for a Redis with a Unix socket, which `up` puts beside its data. */
bool store_is_disk_full(const struct store *s);

/* watch: asks for the event `ended` if the job is live. OK with record; GONE, also while the job is unconfirmed. */
void store_get(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx);

/* The same, and for a completed job its result in data, or fences if it is in tiles. */
void store_result(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx);

/* The jobs of one bundle. */
struct store_batch {
    int64_t            epoch;   /* of the store when the bundle was sent */
    int64_t            sent_ms; /* by the store's clock */
    const char        *kind;
    struct msg *const *jobs; /* those for which bundle_needs_record holds already have a record */
    size_t             count;
};

/* store_accept for a bundle. OK with a store_status for each job; SKIPPED means GONE. */
void store_accept_all(struct store *s, const struct store_batch *batch, store_fn *fn, void *ctx);

/* Puts m, the successor of a message, into the outbox, to be published after wait_ms. bound: bytes of all entries.
 * After OK, TERMINAL or GONE that message may be acked. FULL also if a restart of Redis could lose the entry. */
void store_successor(struct store *s, const struct msg *m, int64_t wait_ms, int64_t bound, store_fn *fn, void *ctx);

/* Drops `wanted` bytes of fetched results and surplus that are blobs, or none if they total less than `needed`.
 * OK with items (id): blobs to delete, as "NAME", or as "NAME MS" if only at this age.
 * has_more: this call dropped them, and another may drop more; otherwise they were already spent. */
void store_reclaim_disk(struct store *s, int64_t needed, int64_t wanted, store_fn *fn, void *ctx);

/* OK with items (name, JSON) about the known environments of a pool ("": default), as environments.lua lists them. */
void store_environments(struct store *s, const char *pool, store_fn *fn, void *ctx);

#endif

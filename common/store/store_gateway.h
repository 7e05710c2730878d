/* SPDX-License-Identifier: Apache-2.0 */
/* store_gateway.h - the store calls that only a gateway makes. store.h has the conventions. */
#ifndef MILLRACE_STORE_GATEWAY_H
#define MILLRACE_STORE_GATEWAY_H

#include "common/store/store.h"

/* ---- submit ---- */

/* Creates the unconfirmed record of m. If that exists already, the blobs of m are added to it. own: the blobs uploaded
 * for this job only, space-separated, or ""; they are deleted once the job cannot run again.
 * Answers OK, EXISTS, MISMATCH, NO_GROUP, CLOSED, NO_OTHER, OPEN, FULL. */
void store_create(struct store *s, const struct msg *m, const char *own, store_fn *fn, void *ctx);

/* store_create for count > 0 small jobs of one kind and sender. Answers OK with a store_status for each job (SKIPPED:
 * call store_create); FULL. */
void store_create_all(struct store *s, struct msg *const *jobs, size_t count, store_fn *fn, void *ctx);

/* Counts the job as pending, after the broker's confirm. Answers OK, GONE. */
void store_accept(struct store *s, const struct msg *m, store_fn *fn, void *ctx);

/* Accepts the job without a confirm, and keeps its message for the relay. has_record: store_create was called for it.
 * bound: bytes of all outbox entries. Answers OK, GONE, FULL. */
void store_outbox(struct store *s, const struct msg *m, bool has_record, int64_t bound, store_fn *fn, void *ctx);

/* Reserves up to count messages for 10 s, and drops those of ended jobs. Answers OK with items (id, packed message). */
void store_outbox_take(struct store *s, int count, store_fn *fn, void *ctx);

/* Removes an entry whose message the broker has confirmed. */
void store_outbox_done(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Checks a message that has left a delay queue. OK with placing.placed: its job is live. TERMINAL, GONE: the message is
 * not needed. */
void store_due(struct store *s, const struct msg *m, store_fn *fn, void *ctx);

/* Moves a waiting job of the kind run to pool, which was chosen for m's options; "": it stays. With a refusal, which
 * may be NULL, the job fails instead. OK with placing; MISMATCH with placing: choose again. TERMINAL, GONE. */
void store_place(struct store *s, const struct msg *m, const char *pool, const char *refusal, store_fn *fn, void *ctx);

/* OK with data: the Idempotency-Key, starting with key, for a job that may reuse an earlier one. etag: of its
 * output object as it is now, or "". */
void store_reuse(struct store *s, const char *key, const char *etag, store_fn *fn, void *ctx);

/* OK with now_ms, and in data one of these codes for each kind; FULL. */
enum store_bundling { STORE_BUNDLES_READ = 'y', STORE_BUNDLES_UNREAD = 'n', STORE_BUNDLES_PAUSED = 'p' };
void store_readers(struct store *s, const char *const *kinds, int count, store_fn *fn, void *ctx);

/* Assigns a lane to a sender's next jobs. Answers OK with data: the lane's number, and own, guest or limited. */
struct store_pick {
    const char *kind, *sender, *priority;
    int64_t     weight;
    bool        is_admin;
    int64_t     small_us;    /* run time of one job if the jobs are bundled, else 0 */
    int64_t     coming;      /* the sender's earlier jobs that the store has not counted yet */
    uint32_t    unconfirmed; /* bit mask of the lanes for which the broker sends no confirms */
};
void store_lane_pick(struct store *s, const struct store_pick *pick, store_fn *fn, void *ctx);

/* Answers OK with data, three numbers for each queue: the highest lane ever used, the highest durable one, and 1 if it
 * has a worker. */
struct store_queue {
    const char *kind;
    int         durable; /* the highest lane that the broker surely has on disk */
    uint32_t    waiting; /* bit mask of the lanes with messages */
};
void store_lanes_poll(struct store *s, const struct store_queue *queues, int count, store_fn *fn, void *ctx);

/* Replaces all slot limits. limits: a JSON object, sender -> slots. */
void store_slot_limits(struct store *s, const char *limits);

/* ---- one job: a call with an id may also answer GONE ---- */

/* store_get or store_result without watch, also on a replica, which may be seconds behind. So only an end is certain:
 * ask the primary about a job that is missing or live. */
void store_read(struct store *s, const char *id, bool with_result, store_fn *fn, void *ctx);

/* OK or REFUSED (the job has ended, or is a tile of a live job), with record. */
void store_cancel(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Makes a failed job pending and puts its message into the outbox. Answers OK, REFUSED (also for a tile), NO_INPUT,
 * FULL. */
void store_retry(struct store *s, const char *id, store_fn *fn, void *ctx);

/* The same, but MISMATCH for a job in place. */
void store_retry_unless_in_place(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Prepares to publish m from the dead queue. OK: its failed job is pending again, and m is in the outbox until
 * store_outbox_done. EXISTS, without record: the job is live. REFUSED with record: the job ended in another state, or
 * is a tile. GONE, FULL. */
void store_replay(struct store *s, const struct msg *m, store_fn *fn, void *ctx);

/* Counts a message that the gateway has moved to the dead queue. */
void store_count_dead(struct store *s);

/* Removes a result and keeps the record; idempotent. OK or REFUSED (not completed, or a tile), with record. */
void store_discard(struct store *s, const char *id, store_fn *fn, void *ctx);

/* The same, but only marks the result as fetched: it leaves the sender's quota, and is dropped when space is short. */
void store_mark_fetched(struct store *s, const char *id, store_fn *fn, void *ctx);

/* As store_result, for a result that is to be a new job's input: its blob is kept for some seconds. sender: GONE unless
 * the job is this sender's; NULL: any job. */
void store_lend(struct store *s, const char *id, const char *sender, store_fn *fn, void *ctx);

/* OK with record, data (a letter for each tile, as for store_group_states) and items (id) for tiles from..to-1. */
void store_tile_states(struct store *s, const char *id, int64_t from, int64_t to, store_fn *fn, void *ctx);

/* OK with data: JSON, the slots that each kind needs. kinds: JSON; see demand.lua. */
void store_demand(struct store *s, int64_t horizon_s, const char *kinds, store_fn *fn, void *ctx);

/* OK with record, and data: JSON that explains the job's state (why.lua). */
void store_why(struct store *s, const char *id, store_fn *fn, void *ctx);

/* For a job without a record. OK with data: a sentence, if it may have been evicted; else GONE.
 * sender: the only one whose jobs the caller may see, or NULL. */
void store_why_gone(struct store *s, const char *id, const char *sender, store_fn *fn, void *ctx);

/* OK with record, has_no_output, and data: about max_bytes of output after the position `after` (output_read.lua). */
void store_output_read(struct store *s, const char *id, int64_t after, int64_t max_bytes, store_fn *fn, void *ctx);

/* ---- many jobs. filter: JSON (find.lua). after, after_id: the last reply's position and last_id, or 0 and "" ---- */

/* Newest first. A call examines a bounded number of jobs, so more may follow a short page. Answers OK with records and
 * the cursor. */
void store_list(struct store *s, const char *filter, int64_t limit, int64_t after, const char *after_id, store_fn *fn,
                void *ctx);

/* Counts some of the jobs that store_list would return. Answers OK with data (JSON, counts.lua) and the cursor. */
void store_counts(struct store *s, const char *filter, int64_t after, const char *after_id, store_fn *fn, void *ctx);

/* The same for the hosts and outcomes of the ended jobs of one kind. data: lines (outcomes.lua). */
void store_outcomes(struct store *s, const char *filter, const char *kind, int64_t after, const char *after_id,
                    store_fn *fn, void *ctx);

/* Returns up to `top` completed jobs, newest first, each once. idempotency: "" or a key that repeats the same reply for
 * 10 min. Answers OK with items (id, result). */
void store_pull(struct store *s, const char *kind, int64_t top, const char *idempotency, store_fn *fn, void *ctx);

/* Starts a bulk operation as the task `act:ID`, or reads its progress. is_dry: only count. Answers OK with bulk; get:
 * GONE. */
void store_bulk_begin(struct store *s, const char *id, const char *verb, const char *filter, bool is_dry, store_fn *fn,
                      void *ctx);
void store_bulk_get(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Pauses a kind, so that none of its jobs starts, or resumes it. Answers OK with paused_ms. */
void store_pause(struct store *s, const char *kind, bool is_paused, store_fn *fn, void *ctx);

/* ---- groups: a call for an existing group may also answer GONE ---- */

/* Creates an open group with the id and settings of `wanted`, whose texts are not NULL; idempotent. key: an
 * Idempotency-Key, or "". Answers OK with group, which is an earlier one if that had the same key and digest; MISMATCH:
 * it had another digest; FULL. */
void store_group_make(struct store *s, const struct store_group *wanted, const char *key, const char *digest,
                      store_fn *fn, void *ctx);

/* watch: asks for the event `group` at its end. Answers OK with group. */
void store_group_get(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx);

/* The group accepts no more members. Answers OK with group. */
void store_group_close(struct store *s, const char *id, store_fn *fn, void *ctx);

/* The same, and cancels some live members: repeat it while there are any. A worker cancels those that it meets. */
void store_group_cancel(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Newest first, paged like store_list. name: only groups of this name, or NULL. Answers OK with groups and the cursor.
 */
void store_group_list(struct store *s, const char *name, int64_t count, int64_t after, const char *after_id,
                      store_fn *fn, void *ctx);

/* Up to count members in the order of their ends, after a position (0: from the start). watch: if there is none, asks
 * for the event `group`. Answers OK with records (an expired one has only its id), position, and group (only its
 * state). */
void store_group_ends(struct store *s, const char *id, int64_t after, int64_t count, bool watch, store_fn *fn,
                      void *ctx);

/* The same with results: OK with group (only its state), ends and has_forgotten; GONE. watch: asks for the event
 * `group` if there are fewer than count ends. Events `result` may precede it. */
void store_group_results(struct store *s, const char *id, int64_t after, int64_t count, bool watch, store_fn *fn,
                         void *ctx);

/* store_discard or store_mark_fetched for those of the jobs that are completed members of the group. OK, GONE. */
struct store_discard {
    const char *ids; /* count ids of JOB_ID_BYTES each, borrowed */
    size_t      count;
    const char *sender; /* only this sender's jobs; NULL: all */
    bool        is_fetched;
};
void store_group_discard(struct store *s, const char *id, const struct store_discard *what, store_fn *fn, void *ctx);

#define STORE_CURSOR_BYTES 96 /* of the next two calls, with the NUL */

/* Up to count ended members in submit order, expired ones included (group_order.lua). Answers OK with items (id),
 * last_id (the next cursor), has_more and must_wait. REFUSED: the cursor is not a member. */
void store_group_order(struct store *s, const char *id, const char *cursor, int64_t count, bool follow, store_fn *fn,
                       void *ctx);

/* The states of about count members. Read the live ones, then the ended ones, each from cursor "0"; a later state of a
 * member replaces an earlier one. Answers OK with group (state and accepted), last_id (the next cursor, "" at the end)
 * and data, a cell for each member: its submit time in ms, its id, and a letter (p pending, i in-progress, r retrying,
 * c completed, f failed, x cancelled, - expired). */
enum store_members { STORE_LIVE, STORE_ENDS };
#define STORE_TIME_DIGITS 13
#define STORE_CELL_BYTES (STORE_TIME_DIGITS + JOB_ID_BYTES) /* the letter replaces the id's NUL */
void store_group_states(struct store *s, const char *id, enum store_members part, const char *cursor, int count,
                        store_fn *fn, void *ctx);

/* A verb of join.lua and its arguments; the others are zero. */
struct store_join {
    const char *verb, *id, *cursor, *blob, *reason;
    int64_t     size;
};
void store_join(struct store *s, const struct store_join *call, store_fn *fn, void *ctx);

/* A verb of objects.lua and its arguments; the others are NULL. Answers OK, with items for some verbs; STALE, GONE. */
struct store_objects {
    const char *verb, *id, *fence, *copy, *unpinned, *pinned, *object, *upload, *idem, *digest;
};
void store_objects(struct store *s, const struct store_objects *call, store_fn *fn, void *ctx);

/* ---- callbacks and schedules ---- */

/* Reserves up to count due callbacks. Answers OK with items (key "job:ID" or "set:ID", text "MARK TRY
 * FIRST_TRY_TIME"). */
void store_callback_take(struct store *s, int64_t count, store_fn *fn, void *ctx);

/* Records the outcome. wait_ms: until the next try; 0: there is none. called: JSON for the record. Answers OK. */
void store_callback_done(struct store *s, const char *key, const char *mark, int64_t wait_ms, const char *called,
                         store_fn *fn, void *ctx);

/* Pauses the callbacks to a receiver for at least pause_ms; 0 only asks. Answers OK; LATER with wait_ms while it is
 * paused. */
void store_callback_pause(struct store *s, const char *receiver, int64_t pause_ms, store_fn *fn, void *ctx);

/* A verb of schedule.lua and its arguments; the others are zero. Answers OK with items (id, JSON of its fields); GONE,
 * FULL. */
struct store_schedule {
    const char *verb, *id, *text, *sender, *idem, *needs, *turn, *job, *note, *fields, *group, *after;
    int64_t     was_ms, due_ms; /* due_ms -1: never */
    int64_t     since, count;
};
void store_schedule(struct store *s, const struct store_schedule *call, store_fn *fn, void *ctx);

/* ---- the fleet ---- */

enum stats_detail {
    STATS_NO_WORKERS,
    STATS_PROFILES, /* one entry for equal workers (census.lua), and `totals` */
    STATS_BEATS,    /* its cost grows with the fleet */
};

/* OK with data: JSON with epoch, jobs, kinds, outbox, workers and histograms. */
void store_stats(struct store *s, enum stats_detail detail, store_fn *fn, void *ctx);

/* The same, also for the declared pools that are not in use. pools: JSON; see stats.lua. */
void store_pool_stats(struct store *s, enum stats_detail detail, const char *pools, store_fn *fn, void *ctx);

/* OK with an item for each worker: the json of its store_beat as id, and the slots, or "", as data. */
void store_workers(struct store *s, store_fn *fn, void *ctx);

/* OK with data: the JSON of job_owners.lua. worker: an id, or "". Reads every job in progress. */
void store_job_owners(struct store *s, const char *worker, store_fn *fn, void *ctx);

/* Has the next store_beat of these workers answer is_drained. ids: a JSON array. Answers OK. */
void store_drain_workers(struct store *s, const char *ids, store_fn *fn, void *ctx);

/* Records the fleet's state, unless another gateway has in this interval. Answers OK with wait_ms until the next one
 * and, if wants_text, the current entry in data. */
void store_history_append(struct store *s, bool wants_text, store_fn *fn, void *ctx);

/* OK with now_ms, and data: a line for each interval of step_s (10 or 60) in the last ms (history.lua). */
void store_history(struct store *s, int step_s, int64_t ms, store_fn *fn, void *ctx);

/* OK with data: JSON of the histograms' samples in about the last ms; now_ms: since when (history_times.lua). */
void store_history_times(struct store *s, int64_t ms, store_fn *fn, void *ctx);

/* The last count state changes after the event `after` ("": from now on). Answers OK with data (events.lua), last_id,
 * and has_more if some may be missing. */
void store_job_events(struct store *s, const char *after, int count, store_fn *fn, void *ctx);

/* ---- background work ---- */

/* Every gateway calls this, and one leader acts: it puts retrying jobs that are 60 s overdue into the outbox, and
 * removes what has expired or can be spared in a nearly full store. Answers OK; has_more: call again at once. */
void store_overdue(struct store *s, const char *leader, store_fn *fn, void *ctx);

/* Surplus: jobs past their regular time, which are kept only because their results are unfetched. */
struct store_surplus {
    int64_t keep_ms; /* for new jobs, after their end; 0: only the regular time */
    int64_t blob_ttl_ms;
    int64_t disk_lack, disk_free; /* bytes that the blobs' disk should gain, and that it has */
    bool    is_memory_short;
};

/* Stores the times, and evicts one step of surplus beyond the limits. Answers OK with items as store_reclaim_disk
 * does, and has_more: call again soon; GONE if keep_ms has always been 0. */
void store_trim_surplus(struct store *s, const struct store_surplus *limits, store_fn *fn, void *ctx);

/* Redis' used_memory in bytes, as of the last store_overdue, or store_trim_surplus with is_memory_short. */
int64_t store_memory_used(const struct store *s);

/* OK with data (JSON, evictions.lua). No other call gets the same jobs. */
void store_evictions(struct store *s, store_fn *fn, void *ctx);

/* store_percent_full without the bytes of pulled results, which stay until Redis is full but refuse no job. */
void store_set_evictable(struct store *s, int64_t bytes);
int  store_percent_needed(const struct store *s);

/* Finds pools in use besides those with these queues. OK with data (JSON, pools.lua). */
void store_check_pools(struct store *s, const char *const *queues, int count, store_fn *fn, void *ctx);

/* Runs one step of a task of tasks.lua; id "": of any task that no gateway is running. Answers OK with last_id (the
 * task, or "" if there is none) and has_more. */
void store_task_step(struct store *s, const char *id, store_fn *fn, void *ctx);

/* OK with data, a number: blobs that were used within so many ms may be needed by jobs that the store has lost in the
 * last grace_ms. It holds for the reply's epoch. */
void store_blobs_age(struct store *s, int64_t grace_ms, store_fn *fn, void *ctx);

/* OK with items (id): those of the named blobs that a record needs. While the epoch is younger than grace_ms these are
 * all, because the store may not know every job yet. */
void store_blobs_needed(struct store *s, const char *const *names, size_t count, int64_t grace_ms, store_fn *fn,
                        void *ctx);

/* OK with up to count items (id): blobs that their only job or reader no longer needs. The caller deletes them. */
void store_spent(struct store *s, int count, store_fn *fn, void *ctx);

/* OK with up to count items (id): ended jobs whose output is to be archived in a blob. Count 0 drops old output. */
void store_output_due(struct store *s, bool is_completed, int64_t count, store_fn *fn, void *ctx);

/* Records that the output of these jobs is now in a blob. */
struct store_archive {
    const char *blob;
    int64_t     bytes;   /* of the blob */
    int64_t     all_max; /* bytes of all such blobs */
    struct store_output {
        char    id[JOB_ID_BYTES];
        int64_t end;         /* position after its last chunk */
        int64_t offset, len; /* in the blob */
    } * outputs;
    size_t count;
};
void store_output_archive(struct store *s, bool is_completed, const struct store_archive *archive, store_fn *fn,
                          void *ctx);

/* Bounded steps of the audit. Answers OK with data (JSON, audit.lua). walk: repeat it until a pass that began at
 * since_ms (0: now) or later is complete. oldest, check: which of the first count jobs, or of these, have no
 * message. */
void store_audit_walk(struct store *s, int64_t since_ms, store_fn *fn, void *ctx);
void store_audit_oldest(struct store *s, const char *kind, int count, store_fn *fn, void *ctx);
void store_audit_check(struct store *s, const char *kind, const char *const *ids, size_t count, store_fn *fn,
                       void *ctx);

/* ---- spare copies and lost messages ---- */

#define STORE_SPARE_BODY_MAX 16384 /* a larger input costs Redis more time than a blob costs the gateway */

/* Whether store_create keeps the message, so that it needs no spare copy: its input is elsewhere, a retry may give it
 * another program, or it has to be published when others have ended. */
bool store_keeps_message(const struct msg *m);

/* Answers OK with a store_status for each copy. SKIPPED: Redis has no room for that message; never for a blob. */
struct store_spare {
    const struct msg *msg;
    const char       *blob;       /* that holds the packed message */
    int64_t           blob_bytes; /* 0: Redis is to hold it */
};
void store_spares_save(struct store *s, const struct store_spare *spares, size_t count, store_fn *fn, void *ctx);

/* Removes some copies of jobs that are not live. Answers OK with data (JSON, tidy_copies.lua). */
void store_spares_tidy(struct store *s, const char *cursor, store_fn *fn, void *ctx);

/* The three calls of lost.lua. Each answers OK with data (JSON). packed: NULL if the job's blob cannot be read. */
void store_lost_look(struct store *s, const char *queue, const char *counted, store_fn *fn, void *ctx);
void store_lost_settle(struct store *s, const char *queue, int64_t outbox_max, store_fn *fn, void *ctx);
void store_lost_restore(struct store *s, const char *id, const void *packed, size_t len, store_fn *fn, void *ctx);

#endif

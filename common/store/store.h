/* SPDX-License-Identifier: Apache-2.0 */
/* store.h - the records of all jobs, in Redis, moved by one atomic script each.
 *
 * The guards and answers are those of docs/internals/delivery.md; each call here is one
 * Lua script under common/store/lua of the same name. Asynchronous on the loop
 * (hiredis; nothing else includes it); answers come in the order of the calls.
 *
 * Epoch: on each (re)connect the store reads the server's run_id and runs
 * `boot`; a script that meets another epoch answers so, and then this module
 * boots, replays its redo ring (its own confirmed transitions of the last
 * seconds, in order) and repeats the call, before the caller hears anything.
 *
 * While Redis is away every call answers STORE_DOWN: at once when there is no
 * connection, after 3 s when the server is silent. A call that had been sent may
 * have been applied; all of them may be repeated.
 */
#ifndef MILLRACE_STORE_H
#define MILLRACE_STORE_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "common/job/checkpoint.h"
#include "common/err.h"
#include "common/job/msg.h"
#include "common/store/record.h"
#include "common/net/tls.h"

struct store; /* one per process */

enum store_answer {
    STORE_OK,
    STORE_EXISTS,    /* create: the idempotency key names another job: reply->record (id, kind, state) */
    STORE_MISMATCH,  /* create: the same key with another digest */
    STORE_GONE,      /* no record, of this epoch: ended and expired, or never made */
    STORE_TERMINAL,  /* claim: ended already; ack the message */
    STORE_RUN,       /* claim: yours: reply->fence, attempt, errors */
    STORE_MINE,      /* claim: this very owner runs this very copy: the same of its claim */
    STORE_LATER,     /* claim: retrying and not due: reply->wait_ms */
    STORE_HELD,      /* claim: another owner, lease over in reply->wait_ms */
    STORE_ASK,       /* claim: ask again after 400 ms with second = true */
    STORE_STALE,     /* renew, finish, fail, drain: another fence holds the job */
    STORE_CANCELLED, /* renew, finish, fail, drain: it was cancelled */
    STORE_RETRYING,  /* fail: will run again; publish to the rung, then ack. split: the message is to come back */
    STORE_FAILED,    /* fail: for good */
    STORE_REFUSED,   /* cancel, retry: not in this state: reply->record */
    STORE_NO_INPUT,  /* retry: the input is no longer kept */
    STORE_NO_GROUP,  /* create: there is no such group */
    STORE_CLOSED,    /* create: the group takes no more members */
    STORE_NO_OTHER,  /* create: it is to come after a job or group that is not there */
    STORE_OPEN,      /* create: it is to come after a group that is open */
    STORE_FULL,      /* Redis is out of memory, or the outbox at its bound */
    STORE_DOWN,      /* no answer; the outcome is unknown */
};

/* Borrowed for the time of the callback. */
struct store_reply {
    enum store_answer         answer;
    int64_t                   epoch;         /* of the store that answered */
    int64_t                   fence;         /* RUN, MINE */
    int64_t                   attempt;       /* RUN, MINE: this run, counted from 1 */
    int64_t                   errors;        /* RUN, MINE: transient errors so far */
    const char               *code, *detail; /* TERMINAL: this very claim ended the job, and why; else NULL */
    int64_t                   wait_ms;       /* LATER, HELD; split's RETRYING */
    bool                      is_other_cut;  /* split's RETRYING: the job is cut in another way than the caller says */
    bool                      is_paused;     /* claim's LATER: only because its kind is paused */
    bool                      is_limited;    /* claim's LATER: its sender has all slots that he may have */
    int64_t                   workers;       /* beat: how many there are; in data the kinds that are paused */
    struct store_bulk         *act;           /* act_begin, act_get */
    const struct record      *record;        /* get, result, cancel, retry, EXISTS, REFUSED; else NULL */
    const struct record      *records;       /* list; set_ends: of those that ended, an expired one has its id alone */
    size_t                    record_count;
    const struct store_group *group;  /* set_make, set_get, set_close; set_ends: its state alone; set_states: that and
                                     accepted */
    const struct store_group *groups; /* set_list */
    size_t                    group_count;
    int64_t                   position; /* set_ends: of the last one given; list, set_list: of the last one looked at */
    bool                      is_mute;  /* hear: the worker that runs the job tells nothing of its output */
    const char               *last_id; /* list, set_list: its id; set_states: the next cursor, "" behind the last; work:
                                          the work's, "": there is none */
    bool has_more;                     /* list, set_list: there may be more behind it; overdue, work: worth to be called
                                          again at once */
    const void        *data;           /* result: the bytes; stats: JSON text; set_states, tile_states: letters */
    size_t             data_len;
    const int64_t     *fences; /* result of a job in tiles: by tile number, its result's fence */
    size_t             fence_count;
    struct store_item *items; /* pull: id + value; outbox_take: id + packed message */
    size_t             item_count;
};
/* A group of jobs that a client made. */
struct store_group {
    enum { GROUP_OPEN, GROUP_CLOSED, GROUP_ENDED } state; /* ended: closed, and no member is live */
    const char *id;                                       /* set_list alone */
    const char *name;
    int64_t     created_ms;
    int64_t     accepted;              /* the sum of jobs */
    int64_t     jobs[JOB_STATE_COUNT]; /* by state */
    int64_t     ends;                  /* how often a member ended */
    int64_t     on_fail;               /* after so many failed members the others are cancelled; 0: they go on */
    bool        is_stopped;            /* they were, for that */
    bool        is_incomplete;         /* it was lost: members that had ended by then are not known */
    int64_t     began_ms, finished_ms; /* the first member began to run, the last one so far ended; 0: none */
    int64_t     cpu_ms;                /* of runs of a second and more */
    const char *errors;                /* JSON: [{"code","count","example"}, ..] */
    const char *callback, *called;     /* its URL, and JSON of what came of telling it; "" without */
};
struct store_item {
    const char *id; /* NUL-terminated */
    const void *data;
    size_t      len;
};
typedef void store_fn(void *ctx, const struct store_reply *reply);

struct store_events {
    void (*state)(void *ctx, bool is_up); /* true after every boot: it may come again, with a new epoch,
                                             without a false in between. May be NULL */

    /* A watched job became terminal. reply: what store_result would have answered then, but a result in it only if
     * that is short; NULL: ask. May be NULL. */
    void (*ended)(void *ctx, const char *id, const struct store_reply *reply);
    void (*group)(void *ctx, const char *id); /* in a watched group a member ended, or the group has; may be NULL */
    void (*missed)(void *ctx);                /* the subscription was away: look again at what you watch */
    void (*outbox)(void *ctx);                /* a job has put tiles into the outbox; may be NULL. With neither
                                                 this nor ended nothing is subscribed */
};

struct store_config {
    const char *url;          /* redis://[user:password@]host:port/db, rediss://.. or unix:///path?db=N, borrowed */
    int64_t     retention_ms; /* TTL of terminal records */
    int64_t     lease_ms;
    int64_t     attempts_max; /* of records that are made here */
    int64_t     losses_max;
    int64_t     kept_max;   /* bytes of all inputs that are kept for failed jobs */
    int64_t     inline_max; /* bytes of the largest body of a message; for store_task_step */
    int64_t     fetched_max; /* bytes of all results that are marked as fetched */
    int64_t     slot_bytes; /* memory that one slot of this worker gives */

    /* The url is that of a replica, for store_read alone. It is up while it follows its primary; it makes no epoch,
     * it tells the one that it has from there. */
    bool is_replica;

    struct tls_files tls; /* for rediss, borrowed */
};

/* Connects in the background; ERR_CONFIG when the URL, or a file that it needs for TLS, cannot be read. */
enum err store_open(uv_loop_t *loop, const struct store_config *config, const struct store_events *events, void *ctx,
                    struct store **out, struct fault *why) MUST_CHECK;

/* Closes; outstanding calls answer STORE_DOWN from inside this call. Accepts NULL. */
void store_close(struct store *s);

bool    store_is_up(const struct store *s);               /* connected and booted */
bool    store_is_late(const struct store *s, int64_t ms); /* it owes an answer for longer than that */
bool    store_is_durable(const struct store *s);          /* it writes an append-only file; true while unknown */
int64_t store_epoch(const struct store *s);               /* 0 before the first boot */

/* Percent of Redis' maxmemory that are taken, as of the last store_overdue; 0 where it has none. From STORE_NEARLY_FULL
 * on, fetched results go, and records without a result are forgotten early. A call that a full one refuses is repeated
 * while that makes room; only then it answers FULL. */
#define STORE_NEARLY_FULL 90
#define STORE_FULL_PERCENT 99
int store_percent_full(const struct store *s);

/* ---- gateway ---------------------------------------------------------- */

/* Makes the unconfirmed record of m (id, kind, created, deadline, idempotency,
 * digest, group). OK, EXISTS, MISMATCH, NO_GROUP, CLOSED, FULL, DOWN. OK also when this very id exists
 * unconfirmed already: the blobs of m's refs are tied to it beside those it has. own: names, with blanks between, of
 * blobs that came with the job, for it alone; they go when nothing can run it any more. "": none. */
void store_create(struct store *s, const struct msg *m, const char *own, store_fn *fn, void *ctx);

/* After the confirm: counts the job as pending. OK, GONE, DOWN. */
void store_accept(struct store *s, const struct msg *m, store_fn *fn, void *ctx);

/* Instead of a confirm: accepts, and keeps the whole message for the relay. has_record: store_create was called for it.
 * bound: bytes of all outbox entries. OK, GONE, FULL, DOWN. */
void store_outbox(struct store *s, const struct msg *m, bool has_record, int64_t bound, store_fn *fn, void *ctx);

/* A message has come back from the waiting room. OK: its job has not ended; TERMINAL, GONE: it is not needed any more.
 * DOWN. */
void store_due(struct store *s, const struct msg *m, store_fn *fn, void *ctx);

/* Relay: up to count messages to publish, reserved for 10 s; those of ended
 * jobs are dropped on the way. OK with items. */
void store_outbox_take(struct store *s, int count, store_fn *fn, void *ctx);

/* Relay: confirmed; forget the entry. */
void store_outbox_done(struct store *s, const char *id, store_fn *fn, void *ctx);

/* The record; watch: also asks for the ended event when it is not terminal.
 * OK, GONE (also while unconfirmed), DOWN. */
void store_get(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx);

/* The record and, when completed, the result's bytes; watch as above. OK, GONE, DOWN. */
void store_result(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx);

/* Both without watch, of a replica or of the server itself: what was so some time ago, seconds perhaps. An end that it
 * tells is true; that there is no such job, or that it has not ended, is for the primary to say. OK, GONE, DOWN. */
void store_read(struct store *s, const char *id, bool with_result, store_fn *fn, void *ctx);

/* OK with the record as it is now, REFUSED with the record (ended, or tile of a job that has not: its parent is
 * what one cancels), GONE, DOWN. */
void store_cancel(struct store *s, const char *id, store_fn *fn, void *ctx);

/* The record, in data the states of its tiles, a letter each as for store_group_states, and items (id alone) for those
 * from number `from` up to `to`. OK, GONE, DOWN. */
void store_tile_states(struct store *s, const char *id, int64_t from, int64_t to, store_fn *fn, void *ctx);

/* Removes the result of a completed job; the record stays. Again is the same. OK with the record,
 * REFUSED with it (not completed, or a tile), GONE, DOWN. */
void store_discard(struct store *s, const char *id, store_fn *fn, void *ctx);

/* The same, but the result is only marked as fetched: it leaves its owner's quota, and goes when room is needed. */
void store_mark_fetched(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Gives up fetched results of `wanted` bytes that are in blobs, but none if all have less than `needed`. Also for
 * workers. OK with items (id alone): blobs to delete; has_more: results were given up for this call, and there may be
 * more. Otherwise the items are blobs that were spent already. DOWN. */
void store_reclaim_disk(struct store *s, int64_t needed, int64_t wanted, store_fn *fn, void *ctx);

/* A failed job again: record and outbox entry in one. REFUSED also for a tile: its parent is what one
 * retries. OK, REFUSED, NO_INPUT, GONE, FULL, DOWN. */
void store_retry(struct store *s, const char *id, store_fn *fn, void *ctx);

/* m comes out of the dead queue and is to be published again. OK: its job had failed and is pending again, and m is
 * kept in the outbox for the case that it is not published: then say store_outbox_done. EXISTS: the job has not
 * ended (no record in reply); GONE: there is no record; REFUSED with the record: it has ended otherwise, or is a
 * tile. FULL, DOWN. */
void store_replay(struct store *s, const struct msg *m, store_fn *fn, void *ctx);

/* Up to top finished jobs of the kind, newest first, each handed out once.
 * idempotency "" or a key under which the same batch is repeated for 10 min. */
void store_pull(struct store *s, const char *kind, int64_t top, const char *idempotency, store_fn *fn, void *ctx);

/* ---- gateway: groups (calls_group.c) ------------------------------------------ */

/* Makes a group, open, under an id of the caller's choice; again is the same. callback: the URL that is to be told when
 * it has ended, or "". on_fail: as struct store_group has it. OK with the group, FULL, DOWN. */
void store_group_make(struct store *s, const char *id, const char *name, const char *callback, int64_t on_fail,
                      store_fn *fn, void *ctx);

/* watch: asks for the event when it has ended. OK with the group, GONE, DOWN. */
void store_group_get(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx);

#define STORE_CURSOR_BYTES 96 /* with the NUL, of the next two calls */

/* Up to count ended members in the order of their submits; lua/group/group_order.lua explains cursor and follow. OK with
 * items: how it goes on and the next cursor, then the members; GONE, REFUSED (the cursor is no member), DOWN.
 * Members whose records have expired are among them. */
void store_group_order(struct store *s, const char *id, const char *cursor, int64_t count, bool follow, store_fn *fn,
                       void *ctx);

/* words: a verb of lua/repair/join.lua and its arguments, NULL after the last. OK with items, GONE, DOWN. */
void store_join(struct store *s, const char *const words[], store_fn *fn, void *ctx);

/* Up to count members that ended behind this position (0: the beginning), in the order in which they did. watch: where
 * there is none, asks for the event when there is one, or the group has ended. OK with records, position and the
 * group's state; GONE, DOWN. */
void store_group_ends(struct store *s, const char *id, int64_t after, int64_t count, bool watch, store_fn *fn,
                      void *ctx);

/* No more members. OK with the group, GONE, DOWN. */
void store_group_close(struct store *s, const char *id, store_fn *fn, void *ctx);

/* The same, and cancels some of its live members: call again while there are any. Those that no call reaches are
 * cancelled when a worker meets them. OK with the group, GONE, DOWN. */
void store_group_cancel(struct store *s, const char *id, store_fn *fn, void *ctx);

/* ---- gateway: URLs that want to know of an end (calls_tasks.c) ------------ */

/* Up to count records whose end is to be told now, for this gateway alone. OK with items: the record's key ("job:ID",
 * "set:ID"), and as text the mark of this end, the number of this try, and when the first one was; DOWN. */
void store_callback_take(struct store *s, int64_t count, store_fn *fn, void *ctx);

/* What came of it. wait_ms: until it is to be told again; 0: no more. called: JSON for the record. OK, DOWN. */
void store_callback_done(struct store *s, const char *key, const char *mark, int64_t wait_ms, const char *called,
                         store_fn *fn, void *ctx);

/* Pauses the callbacks to a receiver for at least pause_ms; 0 only asks. LATER with wait_ms while it is paused; OK,
 * DOWN. */
void store_callback_pause(struct store *s, const char *receiver, int64_t pause_ms, store_fn *fn, void *ctx);

/* ---- gateway: schedules (calls_tasks.c) -------------------------------------- */

/* words: a verb of schedule.lua and its arguments, up to NULL. OK with items: of each schedule its id, and a JSON
 * object of its fields; GONE, FULL, DOWN. */
void store_schedule(struct store *s, const char *const words[], store_fn *fn, void *ctx);

/* ---- the output of jobs (calls_output.c) -------------------------------------- */

/* What a program has printed. All of it is copied. */
struct store_output_chunk {
    const char *id;
    int64_t     fence, attempt; /* of the claim */
    uint64_t    from;           /* number of the first byte, within the attempt */
    const char *bytes;
    size_t      len;
    int64_t     job_max, all_max; /* bytes that are kept here: of this job, the last ones; of all jobs */
};

/* A worker has them. What is here already is no harm, what is missing leaves a gap. OK, STALE (the claim does not hold,
 * or the output was moved to a blob), GONE (Redis has lost the claim, and the next renewal brings it back), FULL, DOWN.
 */
void store_output_append(struct store *s, const struct store_output_chunk *words, store_fn *fn, void *ctx);

/* The record, and in data about `most` bytes of the output behind the position `after`; output_read.lua has their form.
 * OK, GONE, DOWN. */
void store_output_read(struct store *s, const char *id, int64_t after, int64_t most, store_fn *fn, void *ctx);

/* Up to count jobs that have ended (completed, or otherwise) and whose output is to be moved to a blob. With a count of
 * 0 what is old goes. OK with items (id), DOWN. */
void store_output_due(struct store *s, bool is_completed, int64_t count, store_fn *fn, void *ctx);

/* It was moved. */
struct store_archive {
    const char *blob;
    int64_t     bytes;   /* of the blob */
    int64_t     all_max; /* of all such blobs */
    struct store_output {
        char    id[JOB_ID_BYTES];
        int64_t end;         /* position behind its last piece */
        int64_t offset, len; /* in the blob */
    } * outputs;
    size_t count;
};
void store_output_archive(struct store *s, bool is_completed, const struct store_archive *bundle, store_fn *fn, void *ctx);

/* The newest groups behind this one (0, "": from the newest). Looks at so many: fewer may come though there are more.
 * OK with groups, position, last_id, has_more; DOWN. */
void store_group_list(struct store *s, int64_t count, int64_t after, const char *after_id, store_fn *fn, void *ctx);

/* The states of some members, about count: of those that are live from cursor "0" on, then of those that have ended
 * from position "0" on. What a later call tells of a member counts. OK with data, for each member when it was
 * submitted (ms, STORE_TIME_DIGITS of them), its id and a letter (p pending, i in-progress, r retrying, c completed,
 * f failed, x cancelled, - expired), the group's state and accepted, and the next cursor; GONE, DOWN. */
enum store_members { STORE_LIVE, STORE_ENDS };
#define STORE_TIME_DIGITS 13
#define STORE_CELL_BYTES (STORE_TIME_DIGITS + JOB_ID_BYTES) /* the letter stands where an id has its NUL */
void store_group_states(struct store *s, const char *id, enum store_members part, const char *cursor, int count,
                        store_fn *fn, void *ctx);

/* ---- gateway: the fleet ------------------------------------------------ */

/* Reconciler step, safe to call from everyone: one leader by lease puts
 * retrying jobs overdue by more than 60 s back into the outbox, and forgets what has expired, or can be spared while
 * the store is nearly full. OK, has_more. */
void store_overdue(struct store *s, const char *leader, store_fn *fn, void *ctx);

/* Does a step of this long work over many jobs; id "": of one that no gateway goes on with, if there is any. tasks.lua
 * says what they are. OK with last_id and has_more, DOWN. */
void store_task_step(struct store *s, const char *id, store_fn *fn, void *ctx);

/* calls_tasks.c: begins to do something with all jobs that the filter takes (JSON: find.lua), as the work `act:ID`;
 * is_dry: only counts them. How far it has come. OK with act; the second one also GONE; DOWN. */
struct store_bulk {
    const char *verb; /* retry, cancel, forget */
    bool        is_dry, has_ended;
    int64_t     jobs, refused; /* it was done with; that could not take it */
    int64_t     begun_ms;      /* by the store's clock; act_begin alone */
};
void store_bulk_begin(struct store *s, const char *id, const char *verb, const char *filter, bool is_dry, store_fn *fn,
                     void *ctx);
void store_bulk_get(struct store *s, const char *id, store_fn *fn, void *ctx);

/* No job of this kind begins to run from now on, or they do again. OK with position: since when (ms), 0: it is not
 * paused; DOWN. */
void store_pause(struct store *s, const char *kind, bool is_paused, store_fn *fn, void *ctx);

/* What the present state of a job hangs on; why.lua says what the JSON text in data is. OK with the record, GONE, DOWN.
 */
void store_why(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Of these blobs: items (id: the name) are those that some record still needs. All of them while the store's epoch
 * is younger than grace_ms: it may not know of every job yet. OK with items, DOWN. */
void store_blobs_needed(struct store *s, const char *const *names, size_t count, int64_t grace_ms, store_fn *fn,
                        void *ctx);

/* Up to count blobs that are to be removed by the caller: they were for one job or reader, who has done with them.
 * OK with items (id: the name), DOWN. */
void store_spent(struct store *s, int count, store_fn *fn, void *ctx);

/* Jobs that the filter takes (JSON: find.lua), the newest first. Looks at a bounded number of them: there may be more
 * behind the last one also when fewer than limit came. after, after_id: where to go on, 0 and "" to begin with. OK with
 * records, position, last_id, has_more; DOWN. */
void store_list(struct store *s, const char *filter, int64_t limit, int64_t after, const char *after_id, store_fn *fn,
                void *ctx);

/* Bounded parts of the books; audit.lua says what the JSON text in data is. OK, DOWN.
 * walk: a step through all of them; to be repeated until one that began at since_ms (0: now) or later is over.
 * oldest, check: jobs of this kind without a message: the first count, or these. */
void store_audit_walk(struct store *s, int64_t since_ms, store_fn *fn, void *ctx);
void store_audit_oldest(struct store *s, const char *kind, int count, store_fn *fn, void *ctx);
void store_audit_check(struct store *s, const char *kind, const char *const *ids, size_t count, store_fn *fn,
                       void *ctx);

/* Live jobs of this kind that may have lost their message, and whether its workers were quiet from since_ms until after
 * until_ms, by the store's clock; lost.lua says what the JSON text in data is. OK, DOWN. */
void store_lost_find(struct store *s, const char *kind, int64_t since_ms, int64_t until_ms, store_fn *fn, void *ctx);

/* No queue and no worker has a message of these jobs: they are published again, by way of the outbox, or fail. Those
 * that something happened to since they had this mark are left alone. OK with JSON text, DOWN. */
struct store_mark {
    const char *id, *mark; /* borrowed */
};
void store_lost_end(struct store *s, const struct store_mark *marks, size_t count, store_fn *fn, void *ctx);

/* JSON text: {"epoch","jobs":{..totals..},"kinds":{KIND:{state:count,...,"oldest_ms"}},
 * "outbox":{"count","bytes"},"workers":[..],"histograms":{..}}; docs/reference/protocol.md. */
void store_stats(struct store *s, store_fn *fn, void *ctx);

/* Who works: items, an entry each; id: the JSON object of store_beat, data: its slots, "" where it told none. OK, DOWN.
 */
void store_workers(struct store *s, store_fn *fn, void *ctx);

/* position: idle slots that take this kind, for each worker that is busy. */
void store_idle_slots(struct store *s, const char *kind, store_fn *fn, void *ctx);

/* For gateway and worker: notes the versions that a worker has found of its environments, a JSON object each; count may
 * be 0. OK with what is known of all, as items: id the name, data the JSON; DOWN. */
struct store_versions {
    const char *name, *versions; /* borrowed for the call */
};
void store_environments(struct store *s, const struct store_versions *found, size_t count, store_fn *fn, void *ctx);

/* For a job that may be an earlier one: OK, and in data (data_len bytes) the Idempotency-Key for it, which begins with
 * key; DOWN. */
void store_reuse(struct store *s, const char *key, store_fn *fn, void *ctx);

/* Writes down how the fleet is, if no other gateway has in this interval. OK with wait_ms until it is due again and, if
 * wants_text, in data how the fleet is now, as it is written down; DOWN. */
void store_history_note(struct store *s, bool wants_text, store_fn *fn, void *ctx);

/* Counts some of the jobs that store_list would give. OK with data (JSON, as counts.lua describes it), and has_more,
 * position and last_id for the next call; DOWN. */
void store_counts(struct store *s, const char *filter, int64_t after, const char *after_id, store_fn *fn, void *ctx);

/* New states of jobs behind the event `after` ("": from now on), the last count of them; as events.lua describes it. OK
 * with data, the id of the last event in last_id, and has_more where some may be missing; DOWN. */
void store_job_events(struct store *s, const char *after, int count, store_fn *fn, void *ctx);

/* What was written down in intervals of step_s (10 or 60) in the last ms. OK with data, a line for each interval as
 * history_append.lua describes it, and in position the time by Redis' clock; DOWN. */
void store_history(struct store *s, int step_s, int64_t ms, store_fn *fn, void *ctx);

/* ---- both: jobs that travel in one message (calls_bundle.c) ------------- */

struct store_batch {
    int64_t            epoch;   /* of the store when it was sent */
    int64_t            sent_ms; /* by the store's clock */
    const char        *kind;
    struct msg *const *jobs; /* those that bundle_needs_record had one before */
    size_t             count;
};

/* store_create for count > 0 small jobs of one kind and sender. OK with a letter for each in data (a made, g nothing
 * was done: ask store_create); FULL, DOWN. */
void store_create_all(struct store *s, struct msg *const *jobs, size_t count, store_fn *fn, void *ctx);

/* The broker has confirmed it: counts its jobs as pending. OK with a letter for each in data (a accepted, g gone: as
 * store_accept has it); DOWN. */
void store_accept_all(struct store *s, const struct store_batch *batch, store_fn *fn, void *ctx);

/* These were computed, by nobody's claim: completes those that have not ended. OK with a letter for each in data: a
 * completed, o and b completed before by this run or another one, g not; DOWN. */
struct store_done {
    const void *bytes;
    size_t      len;
    const char *verified; /* JSON for the record, "" without */
};
struct store_run {
    const char *owner, *content_type;
    int64_t     turn;      /* tells the runs of one owner apart */
    int64_t     run_ms;    /* since the first of them began */
    bool        with_pull; /* the kind is handed out by pull */
};
void store_finish_all(struct store *s, const struct store_batch *batch, const struct store_done *done,
                      const struct store_run *run, store_fn *fn, void *ctx);

/* A bundle that was delivered before is about to be computed. OK; REFUSED: that was said before, and it came again.
 * DOWN.
 */
void store_begin(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Counts a message that a gateway has moved to the dead queue. */
void store_buried(struct store *s);

/* Of each kind whether a living worker takes its bundles. OK with a letter for each in data (y, n, p: it is paused),
 * and in position the time by the store's clock; FULL, DOWN. */
void store_readers(struct store *s, const char *const *kinds, int count, store_fn *fn, void *ctx);

/* ---- lanes: the queues of a kind, and whose jobs travel where (lua/fleet/lanes.lua) ------ */

struct store_pick {
    const char *kind, *owner, *priority;
    int64_t     weight;
    bool        is_admin;
    int64_t     small_us; /* what a job computes, if they travel in bundles; else 0 */
    int64_t     coming;   /* earlier jobs of his that the store has not counted yet */
    uint32_t    mute;     /* a bit for each lane that confirms nothing */
};

/* The lane for the next jobs of this owner. OK with its number and a word in data: own, guest or limited. DOWN. */
void store_lane_pick(struct store *s, const struct store_pick *pick, store_fn *fn, void *ctx);

/* By kind: stands, the highest lane that the broker surely has on its disk; waiting, a bit for each lane that has
 * messages. OK with three numbers for each kind in data: the highest lane ever used, the highest that stands, and 1 if
 * a living worker serves more than lane 0. DOWN. */
void store_lanes_poll(struct store *s, const char *const *kinds, const int *stands, const uint32_t *waiting, int count,
                      store_fn *fn, void *ctx);

/* limits: a JSON object with the slots of each owner who has a limit. They replace all earlier ones. */
void store_slot_limits(struct store *s, const char *limits);

struct store_lane {
    const char *kind;
    int         lane;
    int64_t     ms;      /* of our slots that it had since it was last told */
    int64_t     waiting; /* messages; -1: nobody looked */
};

/* A worker serves these. OK with a line for each lane in use in data, as lanes.lua describes it. DOWN. */
void store_lanes_report(struct store *s, const char *worker, int slots, const struct store_lane *lanes, size_t count,
                      store_fn *fn, void *ctx);

/* ---- worker ----------------------------------------------------------- */

/* One attempt, from claim to settle. Filled by the caller before claim; fence,
 * attempt, errors, claim_epoch, started_ms, losses and is_visit by the store when it answers RUN or MINE. */
struct lease {
    const struct msg *msg;   /* borrowed while the attempt lives */
    const char       *owner; /* "host-pid-start-slot", borrowed */
    int64_t           fence, attempt, errors, claim_epoch, started_ms;
    int64_t           losses;             /* >= 0: this claim took the job from an owner that was lost; so many count */
    bool              is_visit;           /* of a job that has its tiles already */
    struct checkpoint checkpoint;         /* from where the job goes on; then by the caller: how far it has come */
    int64_t           cpu_ms, peak_bytes; /* used so far, by the caller; 0: not known */
    const char *report; /* by the caller, borrowed: JSON of how the attempt ended, for fail and drain; NULL: none */
};

/* RUN, MINE, TERMINAL, GONE, LATER, HELD, ASK, DOWN. second: asked before, 400 ms ago.
 * The record is made anew when it is missing and the message is of an older epoch. */
void store_claim(struct store *s, struct lease *l, bool second, store_fn *fn, void *ctx);

/* Extends the lease, and keeps the checkpoint. detached: this owner has lost its delivery and goes on. OK, STALE,
 * CANCELLED, GONE, DOWN. */
void store_renew(struct store *s, const struct lease *l, double progress, bool detached, store_fn *fn, void *ctx);

/* What an attempt brought. All of it is copied. */
struct store_result {
    const void *bytes; /* NULL when it is a blob */
    const char *blob;  /* name of a sealed blob, "" when bytes are given */
    int64_t     size;  /* of either */
    const char *content_type;
    const char *verified;  /* JSON for the record, "" without */
    bool        with_pull; /* the kind is handed out by pull */
};

/* Completed. A tile (msg->parent) counts in its parent by the same script, lets the next tiles go,
 * and ends the parent when it was the last. OK, STALE, CANCELLED, GONE, DOWN. */
void store_finish(struct store *s, const struct lease *l, const struct store_result *result, store_fn *fn, void *ctx);

/* A job that falls into tiles. Idempotent: makes those that are missing, a few more at a time than the fleet
 * has slots; the rest follow as tiles end. The parent stays in-progress without an owner; its message is to be
 * deferred, and each later claim of it leads here again. member_params: those of every tile, with the text
 * "@MEMBER@" where its number goes. sealed: (number, fence) of results that are there though the store does not
 * know of them any more; heeded when the cut is not known either. l->msg says how it is cut: it is kept for a retry,
 * unless the job is cut in another way already (reply->is_other_cut). RETRYING (defer the message: reply->wait_ms),
 * OK (it has ended by this), STALE, CANCELLED, GONE, DOWN. */
struct store_sealed {
    int64_t member, fence;
};
void store_split(struct store *s, const struct lease *l, int64_t count, const char *member_params, const char *layout,
                 int64_t result_bytes, const char *content_type, const struct store_sealed *sealed, size_t sealed_count,
                 store_fn *fn, void *ctx);

/* The attempt failed. The class of err decides: permanent fails; transient
 * retries after wait_ms while attempts are left; loss runs again until losses_max.
 * Keeps the message while retrying, and when failed within kept_max. RETRYING, FAILED, STALE, CANCELLED, GONE, DOWN. */
void store_fail(struct store *s, const struct lease *l, const struct fault *why, int64_t wait_ms, store_fn *fn,
                void *ctx);

/* Hands the job back: pending again, attempt not spent. is_paused: by the job itself, which is to go on from its
 * checkpoint. OK, STALE, CANCELLED, GONE, DOWN. */
void store_drain(struct store *s, const struct lease *l, bool is_paused, store_fn *fn, void *ctx);

/* Tells who is there, for /stats: a JSON object kept for 5 s, and adds samples
 * (name, bucket upper bound or "sum"/"count", amount: JSON [[name,bucket,n],..]) to the histograms.
 * slots: a JSON array, what its slots run; kept as long, apart, as few ask for it. bundles: the kinds whose bundles it
 * takes, with blanks between. */
void store_beat(struct store *s, const char *worker, const char *json, const char *samples, const char *slots,
                const char *bundles, store_fn *fn, void *ctx);

/* Says goodbye: the worker leaves the list. */
void store_leave(struct store *s, const char *worker, store_fn *fn, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* internal.h - what the files of the store share; nobody else includes it.
 *
 *   calls_*.c --call_run--> call.c --link_send--> adapter.c --> hiredis
 *                             ^                                    |
 *   boot.c: epoch, replay of ring.c                reply.c <-- answers, in order
 */
#ifndef MILLRACE_STORE_INTERNAL_H
#define MILLRACE_STORE_INTERNAL_H

#include <hiredis/async.h>

#include "common/buf.h"
#include "common/net/moved.h"
#include "common/store/store_gateway.h"
#include "common/store/store_worker.h"

/* ---- the function library, made by embed.cmake ------------------------- */

enum script {
#define SCRIPT(name, reader, replay, wait) SCRIPT_##name,
#include "common/store/scripts.def"
#undef SCRIPT
    SCRIPT_COUNT
};
extern const char *const script_names[SCRIPT_COUNT];
extern const char        library_id[], library_text[]; /* a script's function is NAME_ID, or NAME_replay_ID */

#define NO_FUNCTION "ERR Function not found"

/* ---- url.c ------------------------------------------------------------- */

struct redis_url {
    char host[256]; /* a path when port is 0 */
    char user[128], password[256];
    int  port, db;
    bool is_tls;
};
/* name: of the setting that it was. */
enum err redis_url_parse(const char *text, const char *name, struct redis_url *out, struct fault *why) MUST_CHECK;

/* ---- adapter.c: one connection on the loop ------------------------------ */

struct link;
struct link_events {
    void (*up)(void *ctx);                    /* TCP is connected */
    void (*down)(void *ctx, const char *why); /* the last call; all replies came before, as NULL */
    void (*writing)(void *ctx);               /* the last moment to add commands to this round's write; may be NULL */
};

/* Begins to connect to a numeric address of the host in the store's URL, or to its path; NULL when that fails at once.
 * The link lives until down or link_close. */
struct link       *link_open(const struct store *s, const char *ip, const struct link_events *events, void *ctx);
redisAsyncContext *link_context(struct link *l);

/* Asks for the event `writing` before the loop sleeps. Only on a connection that is up. */
void link_write_soon(struct link *l);

/* Ends it without a down event; outstanding replies come as NULL, from inside
 * this call or, inside a reply's callback, right after it. Accepts NULL. */
void link_close(struct link *l);

/* ---- secure.c: TLS for adapter.c ------------------------------------------ */

/* What comes in goes to the callbacks, which may end ac and tls. NULL, or why the connection has failed. */
const char *secure_read(redisAsyncContext *ac, struct tls *tls);
/* Writes the commands that wait; is_blocked: some still do. */
const char *secure_write(redisAsyncContext *ac, struct tls *tls, bool *is_blocked);

/* ---- call.c: one script call -------------------------------------------- */

#define CALL_HEAD 160 /* room in front of the arguments for what changes: function, epoch, counts */

enum held_rule { HELD_NEVER, HELD_UNTIL_SENT, HELD_ALWAYS };

enum wait_need {
    WAIT_NONE,
    WAIT_PREFERRED, /* the caller gets the answer even if no replica confirms it */
    WAIT_REQUIRED,
};

struct call {
    struct call  *next;
    struct store *store;
    enum script   script;
    int           argc;    /* arguments behind the epoch */
    bool          is_replay;
    bool          is_last_try; /* Redis was out of memory, and has no fetched results left to give up */
    uint64_t      sent_ms;     /* loop clock */
    struct buf    bytes;       /* CALL_HEAD, then the arguments as RESP */
    store_fn     *fn;          /* NULL: nobody listens */
    void         *ctx;
    struct lease *lease;                 /* claim */
    char          subject[JOB_ID_BYTES]; /* job id, or kind, for logs and replays */
    char          verb[16];              /* of a request that has one */
    char          kind[KIND_BYTES];      /* of a member: it may be cancelled by this; else "" */

    enum held_rule held_rule;
    uint64_t       held_until_ms; /* loop clock; 0: it has not been held */
    bool           may_have_run;
    bool           has_begun;     /* call_run has had it */
    bool (*is_wanted)(void *ctx); /* NULL: always */

    redisReply    *answer; /* owned by wait.c, while that withholds it */
    enum wait_need wait_need;

    size_t merged_count; /* of the first call of a merged command: how many calls that has */
};

struct call *call_new(struct store *s, enum script script, store_fn *fn, void *ctx);
void         call_free(struct call *c);
void         call_bytes(struct call *c, const void *p, size_t len);
void         call_text(struct call *c, const char *text);
void         call_int(struct call *c, int64_t value);
void         call_msg(struct call *c, const struct msg *m);

/* Writes value in decimal at p, returns the end. */
#define INT_TEXT_BYTES 24
char *put_int(char *p, int64_t value);

/* A new call whose subject and first argument is id. */
struct call *call_about(struct store *s, enum script script, const char *id, store_fn *fn, void *ctx);

/* The call that store_fail makes. class: as fail.lua knows it. */
struct call *call_fail(struct store *s, const struct lease *l, const char *class, const char *code, const char *detail,
                       int64_t wait_ms);

/* Adds the `born` argument: what a lost record is made of again, as JSON. l: NULL before a claim. */
void call_born(struct call *c, const struct msg *m, const struct lease *l);

/* Whether a call should bring this message along, because Redis may have lost its spare copy. */
bool may_lack_spare(const struct store *s, const struct msg *m);

/* Who has sent the job, "" when nobody knows. */
const char *sender_of(const struct msg *m);

/* The parameters that the job's record shows, or "". The caller frees them. */
char *recorded_params(const struct msg *m);

/* Appends the fields that a script copies into a new record, as a JSON object; nothing if there are none. params: ""
 * if they are other arguments of the script. */
void put_record_fields(struct buf *out, const struct msg *m, const char *params);

#define ATTEMPTS_MAX 100 /* that a message may ask for */

/* Runs that this job may spend on errors. */
int64_t attempts_of(const struct store *s, const struct msg *m);

/* Takes c: sends it, keeps it while the store boots, or answers STORE_DOWN on
 * the loop's next round. */
void call_run(struct call *c);

/* Takes c: puts it on the connection whatever the phase. */
void call_send(struct call *c);

/* Gives c's command to hiredis, which will call fn with data. */
void call_write(struct call *c, redisCallbackFn *fn, void *data);

/* Takes the oldest call that was sent. r: its answer; NULL if the connection was lost. */
void call_answered(struct call *c, const redisReply *r);

/* Takes c, and gives its listener the answer that wait.c has withheld. */
void call_release(struct call *c, const redisReply *r);

struct call_list {
    struct call *first, **last;
};
void         call_list_init(struct call_list *list);
void         call_list_add(struct call_list *list, struct call *c);
struct call *call_list_take(struct call_list *list);

/* Takes c, for which there is no connection any more: holds it, or answers STORE_DOWN. */
void call_unanswered(struct call *c);

/* ---- request.c: named arguments ------------------------------------------ */

struct argument {
    const char *name;
    enum { ARGUMENT_TEXT, ARGUMENT_INT, ARGUMENT_FLAG, ARGUMENT_LIST } type;
    const void *value;  /* a text, or the items of a list */
    int64_t     number; /* of a list: how many items */
    size_t      item_bytes;
    void (*pack_item)(struct buf *out, const void *item);
};

/* The script gets nil for a text that is NULL, and a number as decimal text (lua/README.md). */
#define ARG_TEXT(key, text) {.name = (key), .type = ARGUMENT_TEXT, .value = (text)}
#define ARG_INT(key, n) {.name = (key), .type = ARGUMENT_INT, .number = (n)}
#define ARG_INT_IF(is_given, key, n) {.name = (key), .type = (is_given) ? ARGUMENT_INT : ARGUMENT_TEXT, .number = (n)}
#define ARG_FLAG(key, is_set) {.name = (key), .type = ARGUMENT_FLAG, .number = (is_set)}
#define ARG_LIST(key, items, count, pack) {(key), ARGUMENT_LIST, (items), (int64_t)(count), sizeof *(items), (pack)}
#define ARGS(...) ((const struct argument[]){__VA_ARGS__, {.name = NULL}})

/* For the items of a list: an array of char, a pointer to char, a struct store_item, and the members of another. */
void pack_chars(struct buf *out, const void *chars);
void pack_text(struct buf *out, const void *pointer);
void pack_store_item(struct buf *out, const void *store_item);
void pack_map(struct buf *out, const struct argument *arguments);

/* A new call. The text `id`, if it has one, is its subject; `verb` is noted for wait.c. */
struct call *call_request(struct store *s, enum script script, store_fn *fn, void *ctx,
                          const struct argument *arguments);
#define CALL(s, script, fn, ctx, ...) call_run(call_request(s, SCRIPT_##script, fn, ctx, ARGS(__VA_ARGS__)))

/* Adds a field to the request, but outside its map, so that Redis need not copy a large value once more. */
void call_body(struct call *c, const char *name, const void *bytes, size_t len);

/* ---- merge.c ------------------------------------------------------------- */

struct merge { /* the last calls of store.sent, which hiredis does not have yet */
    struct call *first;
    size_t       count, bytes;
};

/* c is the last of store.sent. Its command is written in this round of the loop, alone or merged. */
void merge_add(struct call *c);

/* Gives the waiting calls to hiredis. Needed before any command whose place among the calls matters. */
void merge_flush(struct store *s);

/* Answers the waiting calls as lost with the connection. */
void merge_abort(struct store *s);

/* ---- held.c -------------------------------------------------------------- */

struct held {
    struct call_list calls;
    enum held_rule   next_rule; /* for the next call_new */
    bool (*next_is_wanted)(void *ctx); /* likewise */
    uv_timer_t       timer;
    uint64_t         until_ms;   /* loop time at which the current outage is too long */
    int64_t          lost_epoch; /* before the current outage; 0: there is none */
    uint64_t         reconnected_ms; /* loop time at which the last outage ended; 0: there was none */
    bool             is_settling;
    char             name[COPY_BYTES]; /* of this process, in its heartbeats */
};

/* Each takes c if it returns true. */
bool held_keep(struct call *c);
bool held_keep_for_later(struct call *c); /* it has answered LATER */

void held_on_lost(struct store *s); /* a connection that was up */
void held_on_up(struct store *s);

/* ---- wait.c -------------------------------------------------------------- */

struct wait {
    struct call_list calls;    /* answered, in order; a WAIT is in flight if there are any */
    uint64_t         asked_ms; /* loop time of the last INFO */
    bool             has_min_replicas;
};

/* info: the text of INFO, with the section replication. */
void wait_read_info(struct store *s, const char *info);

/* If c may have to wait, makes sure that the server's setting is known when its answer arrives. */
void wait_before_send(const struct call *c);

/* Takes c if it returns true. reply: what was read from r. */
bool wait_keep(struct call *c, const redisReply *r, const struct store_reply *reply);

/* Whether this error of WAIT comes from an ACL, or from a disabled command. */
bool wait_is_forbidden(const char *error);

/* The connection is lost or closed: ends all withheld calls. */
void wait_abort(struct store *s);

/* ---- guard.c ------------------------------------------------------------- */

struct guard {
    const char *risk;         /* as store_risk returns it */
    uint64_t    unguarded_ms; /* loop time since which a synced primary lacks the guard; 0: it does not */
    int         replicas;     /* that have synchronised */
    int         readers;      /* so many of them serve only reads, and need no guard */
    bool        is_on, is_primary, refuses_config, refuses_wait, has_skipped_wait;
};

/* Asks for the settings on which the risk depends. Needs a connection. */
void guard_ask(struct store *s);

/* WAIT has succeeded, or is forbidden. */
void guard_on_wait(struct store *s, bool is_forbidden);

/* ---- reply.c ------------------------------------------------------------- */

/* Room for the parts of a store_reply. */
struct reply_parts {
    struct store_reply  reply;
    const char         *subject; /* of the call */
    struct record       record;
    struct store_group  group;
    struct store_bulk   bulk;
    struct record      *records; /* owned */
    struct store_group *groups;  /* owned */
    struct store_item  *items;   /* owned */
    struct store_end   *ends;    /* owned */
    struct reply_parts *members; /* owned: one for each of ends */
    int64_t            *fences;  /* owned */
    int64_t             started_ms, until_ms;
    bool                has_output, is_replaced; /* of a member: as in its end */
    int64_t             losses;     /* RUN: as in the lease */
    bool                is_tiled;   /* RUN: as in the lease */
    int64_t             reruns;     /* RUN, MINE: as in the lease */
    struct sizing       sizing;     /* RUN, MINE: as in the lease */
    struct checkpoint   checkpoint; /* RUN, MINE: as in the lease */
};

/* False when the reply has not the shape this script promises. */
bool reply_read(const struct call *c, const redisReply *r, struct reply_parts *out);
void reply_free(struct reply_parts *parts);

/* The same for what is told of a job that has ended: epoch, record, perhaps the result. */
bool reply_read_notice(const char *id, const redisReply *r, struct reply_parts *out);

/* Reads what endings.lua appends to the notice of a member. Returns its group, or NULL for any other notice. */
const char *reply_read_member(const redisReply *r, const struct store_reply *job, struct store_end *end);

/* ---- notice.c ------------------------------------------------------------- */

struct notice {
    unsigned char     *bytes; /* owned; value and parts point into it */
    redisReply         value; /* not hiredis' own */
    struct reply_parts parts;
};

/* Reads the packed text; false: nothing that could be understood. To be freed either way. */
bool notice_read(const char *id, const char *bytes, size_t len, struct notice *out);
void notice_free(struct notice *n);

/* ---- ring.c --------------------------------------------------------------- */

struct ring {
    struct ring_block *first, *last; /* NULL when empty */
    size_t             bytes;        /* of all blocks */
    uint64_t           replayed_ms;  /* loop time at which the last replay ended */
    bool               has_dropped;  /* said so already, since it was last empty */
};
void ring_init(struct ring *ring);
void ring_free(struct ring *ring);

/* Remembers c if its answer confirmed a transition that must survive. Such an answer, and that of writable.lua, also
 * drops the entries that were 5 s old when c was sent. */
void ring_keep(struct store *s, const struct call *c, const struct reply_parts *parts);

/* Sends everything again, in order. Returns how many. */
int ring_replay(struct store *s);

/* ---- subscribe.c ----------------------------------------------------------- */

struct subscription;
struct subscription *subscription_new(struct store *s);
void                 subscription_start(struct subscription *sub, const char *ip);
void                 subscription_stop(struct subscription *sub);
void                 subscription_free(struct subscription *sub); /* accepts NULL */

/* ---- boot.c ------------------------------------------------------------------ */

/* A connection is there: log in, load, boot, replay. */
void boot_start(struct store *s);

/* A script met another epoch: boot again on this connection. */
void boot_again(struct store *s);

/* If it is up, asks how much of its memory is taken. */
void boot_measure(struct store *s);

/* Of a replica that is up: asks whether it still follows its primary, and gives the connection up if not. */
void boot_check(struct store *s);

/* The last replayed call has its answer. */
void boot_replayed(struct store *s);

/* Sends AUTH and SELECT as the URL asks; check gets their replies. */
void boot_login(redisAsyncContext *ac, const struct redis_url *url, redisCallbackFn *check, void *ctx);

/* ---- store.c --------------------------------------------------------------- */

enum phase {
    PHASE_AWAY,   /* no connection, or logging in for the first time: calls answer DOWN */
    PHASE_BOOT,   /* was up, and met a new epoch or is about to be given up: calls wait */
    PHASE_REPLAY, /* the ring is under way: calls wait */
    PHASE_UP,
    PHASE_CLOSED,
};

struct reservation { /* of an outbox entry that this process has taken */
    char    id[JOB_ID_BYTES];
    int64_t until_ms;
};

struct store {
    struct tally *tally; /* tally.c; NULL until something is counted */

    uv_loop_t          *loop;
    struct store_config config;
    struct redis_url    url;
    struct moved_origin origin;
    struct store_events events;
    void               *ctx;

    enum phase       phase;
    int              percent_full; /* of its maxmemory, when last asked; 0 without */
    struct link     *link;
    uv_getaddrinfo_t resolving;
    struct addrinfo *addresses, *address; /* of the name, owned, and the one being tried; NULL once it is up */
    bool             is_resolving, is_connected, was_up;
    bool             follows_nobody; /* the server of a replica's url */
    bool             may_evict;      /* its maxmemory-policy has changed since the connect */
    bool             is_durable;     /* it writes each change to a file */
    int64_t          memory_max;     /* that maxmemory */
    int64_t          memory_used;    /* bytes */
    int64_t          memory_evictable;
    char             ip[256];        /* or the path */
    int64_t          epoch;
    int64_t          replayed_epoch; /* the last epoch in which the whole ring was replayed */
    char             epoch_text[24];
    char             run_id[48];
    bool             has_tried;  /* a connect has ended, well or not */
    bool             is_refused; /* since it was last up, Redis had an older format, or refused the library */

    struct call_list sent;    /* on the connection, in order */
    struct call_list waiting; /* for the end of a boot */
    struct call_list full;    /* refused for lack of memory; a reclaim is in flight if there are any */
    struct call_list refused; /* to be answered DOWN by the idle handle */
    int              replaying;

    struct merge         merge;
    struct held          held;
    struct wait          wait;
    struct guard         guard;
    struct ring          ring;
    struct subscription *subscription; /* NULL when nobody listens */
    struct reservation  *reservations;
    size_t               reservation_count;

    uv_idle_t  refuser;
    uv_timer_t again;   /* next connect */
    uv_timer_t silence; /* runs while something is outstanding */
    uv_timer_t trimmer; /* runs while the ring has entries */
    int        open_handles;
    uint64_t   heard_ms;     /* loop time of the last sign of life */
    uint64_t   owed_ms;      /* since then the server owes an answer */
    int        failures;     /* connects since it was last up */
    char       reasons[512]; /* why the addresses that were tried since the last lookup have failed */
    char       trouble[512]; /* last reason that was logged */
};

/* Drops the connection, says why, and connects again after a while. */
void store_lose(struct store *s, const char *why);

/* To be called before each command: the server will owe an answer. */
void store_expect(struct store *s);

/* Booted, nothing left to replay: sends what waited. */
void store_set_up(struct store *s);

/* Idle callback: answers what was called while there was no connection. */
void store_on_refuse(uv_idle_t *idle);

/* The ring has an entry: see to it that it is forgotten in time. */
void store_trim_later(struct store *s);

/* Backoff with jitter before connect number failures + 1. */
uint64_t store_backoff_ms(int failures);

/* ---- calls_gateway.c --------------------------------------------------------- */

#define RESERVED_KEPT_MS 60000 /* a reservation over for so long will not be published any more */

/* This process has taken these outbox entries; `done` has to name the reservation. */
void reservations_add(struct store *s, const struct store_item *items, size_t count, int64_t until_ms);

/* tally.c: after all calls were answered. Accepts NULL. */
void tally_close(struct tally *t);

#endif

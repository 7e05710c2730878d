/* SPDX-License-Identifier: Apache-2.0 */
/* gateway.h - what the parts of millrace-api share, and who answers what. */
#ifndef MILLRACE_GATEWAY_H
#define MILLRACE_GATEWAY_H

#include <jansson.h>
#include <stdbool.h>
#include <uv.h>

#include "api/http/http.h"
#include "common/broker/broker.h"
#include "common/config.h"
#include "common/metrics.h"
#include "common/store/store.h"
#include "kinds/kind.h"

struct blob_store;
struct longpolls; /* longpoll.c: requests that wait for the end of a job, or in a group */
struct relay;     /* relay.c: outbox to broker */
struct depths;    /* stats.c: queue lengths as the broker tells them */
struct spill;     /* spill.c: what requests write into blobs */
struct audits;    /* audit.c: who waits for one */
struct outputs;   /* output.c: who reads the output of jobs */
struct keeper;    /* output_archive.c: where it goes when they have ended */
struct history;   /* history.c: how the fleet was */
struct followers; /* events.c: who reads /events */
struct bundles;   /* bundler.c: small jobs that travel together */
struct stranded;  /* requeue.c: messages in queues that nobody reads */
struct lanes;     /* lanes.h: the queues of each kind */
struct usher;     /* lane_router.h: whose jobs go to which of them */
struct room;      /* delayed.c: jobs that may not start yet */
struct sweep;     /* sweep.c: removes blobs that nobody needs */
struct callbacks; /* callbacks.c: tells URLs that a job has ended */
struct timetable; /* scheduler.c: makes the jobs of schedules */

struct gateway {
    uv_loop_t         *loop;
    struct settings    settings;
    struct limits      limits;                  /* of inputs, from the settings */
    struct commands   *commands, *environments; /* owned; NULL: none are listed */
    struct metrics    *metrics;
    struct store      *store;
    struct store      *replica; /* NULL without MILLRACE_REDIS_READ_URL */
    struct broker     *broker;
    struct blob_store *blobs; /* NULL without a directory for them */
    struct http       *http;
    struct http       *metrics_http; /* NULL without a port of its own */
    struct auth       *auth;         /* NULL without keys */
    struct auth       *senders;      /* of programs, beside them: program_auth.h; NULL */
    struct quotas     *quotas;       /* quota.h; NULL without keys */
    struct longpolls  *longpolls;
    struct relay      *relay;
    struct depths     *depths;
    struct served     *served;
    struct audits     *audits;
    struct losses     *losses;
    struct works      *works;
    struct timetable  *timetable;
    struct joiner     *joiner;

    struct schedule_copy *schedule_copy;

    struct callbacks  *callbacks; /* NULL without MILLRACE_CALLBACK_HOSTS */
    struct outputs    *outputs;
    struct keeper     *keeper;
    struct history    *history;
    struct followers  *followers;
    struct bundles    *bundles;
    struct stranded   *stranded;
    struct lanes      *lanes;
    struct usher      *usher;
    int                queue_count; /* in each lane: of the kinds, and of their bundles */
    struct room       *room;
    int                bundle_queues[KIND_COUNT]; /* as the broker numbers them; of kinds that have bundles */
    int                room_queue;                /* likewise */
    struct sweep      *sweep;                     /* NULL without blobs */
    struct spill      *spills;
    int                writers; /* of blobs, in all spills */
    int                aheads;  /* bodies that the pool reads */
    int64_t            announced_bytes; /* of bodies whose blobs are not begun yet, space.h */
    bool               is_stopping;
    int                streams_max; /* long answers at one time, as the limit of descriptors allows */
    int                extra_files; /* descriptors of results beyond one for each reader, pieces.h */
    int                submits;     /* under way, and uploads: an end waits for them */
    struct series     *accepted[KIND_COUNT];
    struct series     *held[KIND_COUNT];
    struct series     *replica_reads[2]; /* asked again, given; NULL without a replica */
    struct series     *confirm_seconds;
    char              *description; /* owned: /openapi.json, from its first call on */
};

extern const struct route gateway_routes[];
extern const struct route metrics_routes[]; /* of the metrics port */

/* Handlers, by the file that holds them. */
extern const struct handler page_handler, page_file_handler;                                    /* page.c */
extern const struct handler session_handler, session_begin_handler, session_end_handler;        /* session.c */
extern const struct handler submit_handler;                                                     /* submit.c */
extern const struct handler schedule_post_handler, schedule_list_handler, schedule_get_handler; /* schedules.c */
extern const struct handler schedule_pause_handler, schedule_resume_handler;                    /* schedules.c */
extern const struct handler schedule_run_handler, schedule_delete_handler;                      /* schedules.c */
extern const struct handler many_handler;                                                       /* batch.c */
extern const struct handler blob_put_handler, blob_get_handler, blob_delete_handler;            /* blobs.c */
extern const struct handler blob_list_handler;                                                  /* blobs.c */
extern const struct handler program_put_handler, program_get_handler;                           /* programs.c */
extern const struct handler environments_handler;                                               /* environments.c */
extern const struct handler job_get_handler, job_cancel_handler, job_retry_handler;             /* jobs.c */
extern const struct handler jobs_retry_handler, jobs_cancel_handler, jobs_forget_handler;       /* bulk.c */
extern const struct handler act_get_handler;                                                    /* bulk.c */
extern const struct handler kind_pause_handler, kind_resume_handler;                            /* pause.c */
extern const struct handler why_handler;                                                        /* why.c */
extern const struct handler group_post_handler, group_get_handler, group_ends_handler;          /* groups.c */
extern const struct handler group_close_handler, group_delete_handler;                          /* groups.c */
extern const struct handler group_results_handler;                                              /* results.c */
extern const struct handler group_list_handler;                                                 /* group_list.c */
extern const struct handler group_states_handler, job_states_handler;                           /* states.c */
extern const struct handler job_list_handler;                                                   /* list.c */
extern const struct handler job_counts_handler;                                                 /* counts.c */
extern const struct handler result_handler, result_delete_handler;                              /* result.c */
extern const struct handler output_handler;                                                     /* output.c */
extern const struct handler pull_handler;                                                       /* pull.c */
extern const struct handler dead_list_handler, dead_replay_handler;                             /* dead.c */
extern const struct handler audit_handler;                                                      /* audit.c */
extern const struct handler events_handler;                                                     /* events.c */
extern const struct handler history_handler;                                                    /* history.c */
extern const struct handler workers_handler;                                                    /* workers.c */
extern const struct handler accounts_handler;                                                   /* accounts.c */
extern const struct handler openapi_handler;                                                    /* openapi.c */
extern const struct handler stats_handler, metrics_handler, healthz_handler, readyz_handler;    /* stats.c */

#define GROUP_NAME_BYTES 200 /* of the name of a group, without a NUL */

/* record_json.c: appends the record as clients see it. prefix: of its links (request_prefix). */
void record_to_json(const struct gateway *gw, const char *prefix, const struct record *record, struct buf *out);

/* The same of several, as an array; one that has expired: {"id","state":"expired"}. */
void records_to_json(const struct request *r, const struct record *records, size_t count, struct buf *out);

/* accounts.c: appends what store_accounts answered, as metrics. */
void accounts_put_metrics(const struct store_reply *reply, struct buf *out);

/* attempts.c: appends ,"attempts":[..] if there were any. */
void attempts_put(const struct record *record, struct buf *out);

/* jobs.c: answers the request with the record, or with what the store said instead. */
void answer_record(struct request *r, int status, const struct record *record);
void answer_store_trouble(struct request *r, enum store_answer answer);

/* jobs.c: the id in the path, or NULL after a 404 was given; whether the job of a reply has ended. */
const char *request_job_id(struct request *r);
bool        job_has_ended(const struct store_reply *reply);
void        answer_no_job(struct request *r, const char *id);

/* jobs.c: answers with what the store said of the job in the path, other than STORE_OK. */
void answer_job_trouble(struct request *r, enum store_answer answer);

/* result.c: the result of a completed job, wherever it is; owned by the caller. NULL: it is nowhere. */
struct pieces *result_pieces(struct gateway *gw, const struct store_reply *reply);

/* groups.c: appends a group as clients see it; says that there is none. */
void        group_to_json(const char *prefix, const char *id, const struct store_group *group, struct buf *out);
const char *group_state_name(const struct store_group *group);
void        answer_no_group(struct request *r, const char *id);

/* bulk.c, schedules.c, blobs.c: the same of these. */
void answer_no_act(struct request *r, const char *id);
void answer_no_schedule(struct request *r, const char *id);
void answer_no_blob(struct request *r, const char *name);

/* reads.c: the record of a job, and its result where wanted: for a call that does not wait of the replica where that is
 * enough, else of the store. watch: as store_get has it. */
void read_job(struct request *r, const char *id, bool watch, bool with_result, store_fn *fn, void *ctx);

/* capacity.c: calls fn, perhaps at once, when it is known which kinds the living workers take, or that nobody can tell.
 */
typedef void   served_fn(void *ctx);
struct served *served_new(struct gateway *gw);
void           served_free(struct served *s); /* behind the store; accepts NULL */
void           served_ask(struct served *s, served_fn *fn, void *ctx);
void           served_note(struct served *s, const json_t *stats); /* an answer of store_stats that another has got */

/* Whether all workers that take the kind (as the store lists them) have fewer slots than a job with these options
 * takes; why has the sentence. */
bool served_is_too_large(const json_t *workers, int kind, const char *cores, const char *memory, struct fault *why);

/* ERR_PARAM: no worker that lives now could ever run this job, and there are some of its kind. Behind served_ask. */
enum err served_check(const struct served *s, int kind, const struct msg *m, struct fault *why) MUST_CHECK;

/* Append ,"blocked":{..} if no worker takes this kind, and ,"no_worker_for":[..] if jobs of some kinds wait for one. */
void served_put_reason(const struct served *s, int kind, struct buf *out);
void served_put_missing(const struct served *s, struct buf *out);

/* longpoll.c: a call about a job or a group that may wait for something to happen. ask asks the store, which is to tell
 * of the next event of this id where watch is set; is_over: whether there is nothing to wait for. Once, answer is
 * called with a reply that is OK, or answer_gone. To be started from a handler's end, with longpoll_gone as its gone.
 */
struct longpoll {
    int  linger_ms;    /* after an event: more may be about to come */
    bool wants_result; /* of a job that has completed */
    void (*ask)(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx);
    bool (*is_over)(const struct store_reply *reply);
    void (*answer)(struct request *r, const struct store_reply *reply);
    void (*answer_gone)(struct request *r, const char *id);
};
void              longpoll_start(struct request *r, const char *id, const struct longpoll *poll);
void              longpoll_gone(struct request *r);
struct longpolls *longpolls_new(struct gateway *gw);
void              longpolls_free(struct longpolls *set);   /* accepts NULL */
void              longpolls_finish(struct longpolls *set); /* the gateway stops: all are answered */
/* Something happened: the job has ended, with this reply; NULL: who waits has to ask. id NULL: everyone looks again. */
void longpolls_ended(struct longpolls *set, const char *id, const struct store_reply *reply);

/* bundler.c: small jobs that travel together. */
struct bundles *bundles_new(struct gateway *gw);
void bundles_stop(struct bundles *b); /* those that have not left are told so; before the broker; accepts NULL */
void bundles_look(struct bundles *b); /* asks who takes them; the timer does it each second */
void bundles_pause(struct bundles *b, int kind);            /* from now on, not from the next look on */
bool bundles_are_unread(const struct bundles *b, int kind); /* no living worker takes them */
/* Whether this job may travel with others: by what is known of it, and of the fleet now. */
bool bundles_take(const struct bundles *b, int kind, const struct msg *m, double work_us, uint64_t result_bytes);
/* answer, of a message that was confirmed: OK when the job is accepted, GONE, DOWN. */
typedef void bundled_fn(void *ctx, enum broker_outcome outcome, enum store_answer answer);
/* m is borrowed until fn is called. With `left` the job gets its record before the bundle is published; if it gets
 * none, `left` is called instead of fn: FULL, DOWN, or OK where store_create has to decide. */
void bundles_add(struct bundles *b, int kind, struct msg *m, double work_us, store_fn *left, bundled_fn *fn, void *ctx);

/* requeue.c */
struct stranded *stranded_new(struct gateway *gw);
void             stranded_stop(struct stranded *s); /* when broker and store call nobody back any more; accepts NULL */
void             stranded_on_depths(struct gateway *gw, const int64_t *ready);
void             stranded_on_ready(void *ctx, int channel); /* it has no consumer */
void             stranded_on_lost(void *ctx, int channel);
void             stranded_on_delivery(void *ctx, struct delivery *taken);

/* delayed.c: the waiting room. */
#define ROOM_CHANNEL 1 /* of the consuming connection; the other one is for stranded bundles */
struct room *room_new(struct gateway *gw);
void         room_free(struct room *room); /* when broker and store call nobody back any more; accepts NULL */
void         room_on_delivery(struct room *room, struct delivery *taken);
void         room_on_idle(struct room *room); /* its channel has no consumer */
void         room_on_lost(struct room *room); /* its channel is gone */
/* Whether what the client says of the start can be; ids in it get small letters. ERR_PARAM. */
enum err room_check(struct msg *m, struct fault *why) MUST_CHECK;
/* Publishes m as broker_publish does: into the waiting room if its job may not start yet, else `to` says where. */
void room_send(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx);

/* relay.c */
struct relay *relay_new(struct gateway *gw);
void          relay_stop(struct relay *r); /* no more rounds; accepts NULL */
void          relay_kick(struct relay *r); /* there is something in the outbox, or the broker is back */

/* audit.c */
struct audits *audits_new(struct gateway *gw);
void           audits_stop(struct audits *a); /* all who wait are answered, the store calls nobody back; accepts NULL */

/* lost.c */
struct losses *losses_new(struct gateway *gw);
void           losses_stop(struct losses *l); /* when broker and store call nobody back any more; accepts NULL */

/* tasks.c: long works over many jobs, which any gateway goes on with. */
struct works *works_new(struct gateway *gw);
void          works_kick(struct works *w); /* there may be something to do */
void          works_stop(struct works *w); /* when the store calls nobody back any more; accepts NULL */

/* join.c */
struct joiner *joiner_new(struct gateway *gw);
void           joiner_kick(struct joiner *j); /* there may be results to join */
void           joiner_stop(struct joiner *j); /* after the store has closed, before the blobs stop; accepts NULL */

/* backup.c */
struct schedule_copy *schedule_copy_new(struct gateway *gw);
/* Reads what has changed in the store, which is up; in a new epoch it writes the copy back first. */
void schedule_copy_update(struct schedule_copy *c);
/* fields: as the store has answered them; "" of a schedule that was deleted. */
void schedule_copy_note(struct schedule_copy *c, const char *id, const char *fields);
void schedule_copy_free(struct schedule_copy *c); /* after the store has closed; accepts NULL */

/* scheduler.c */
struct timetable *timetable_new(struct gateway *gw);
void              timetable_stop(struct timetable *all); /* when the store calls nobody back any more; accepts NULL */
/* Makes the job of this schedule now, and answers the request. item: from store_schedule, borrowed for the call. */
void timetable_run(struct request *r, const struct store_item *item);

/* callbacks.c. ERR_CONFIG: the setting, or libcurl is not there. */
enum err callbacks_new(struct gateway *gw, struct callbacks **out, struct fault *why) MUST_CHECK;
void     callbacks_stop(struct callbacks *c); /* when the store calls nobody back any more; accepts NULL */

/* callbacks.c: ERR_PARAM where this URL cannot be called back. */
enum err callback_check(const struct gateway *gw, const char *url, struct fault *why) MUST_CHECK;

/* How long to wait before the next step of such a work when the last one was asked for at asked_ms (mono): as long as
 * it took, so that the store has as much time for others. */
int64_t work_rest_ms(int64_t asked_ms);
/* output.c */
struct outputs *outputs_new(struct gateway *gw);
void            outputs_finish(struct outputs *set); /* the gateway stops: all answers end */
void            outputs_free(struct outputs *set);   /* behind the loop's last round; accepts NULL */

/* output_archive.c */
struct keeper *keeper_new(struct gateway *gw);
void           keeper_stop(struct keeper *k); /* accepts NULL */
/* events.c: who follows the fleet */
struct followers *followers_new(struct gateway *gw);
void              followers_finish(struct followers *set); /* the gateway stops: their answers end; accepts NULL */
void              followers_free(struct followers *set);   /* behind store and HTTP; accepts NULL */

/* history.c: appends one entry of the history as JSON. */
void fleet_to_json(const char *text, struct buf *out);

/* history.c: has the fleet's numbers written down */
struct history *history_new(struct gateway *gw);
void            history_stop(struct history *h); /* behind the store; accepts NULL */

/* sweep.c */
struct sweep *sweep_new(struct gateway *gw);
void          sweep_stop(struct sweep *s); /* accepts NULL */

/* stats.c */
struct depths *depths_new(struct gateway *gw);
void           depths_free(struct depths *d);
void           depths_arrived(struct depths *d, const int64_t *ready);

/* Asks the broker for the lengths of the queues; then, or if it does not answer in time, calls store_stats. */
void depths_then_stats(struct depths *d, store_fn *fn, void *ctx);

/* Appends the data of the event `status`, made of that reply. */
void status_to_json(struct gateway *gw, const struct store_reply *reply, struct buf *out);

/* workers.c: appends a reply of store_workers that is OK, as GET /workers has it. */
void workers_to_json(const struct store_reply *reply, bool with_jobs, struct buf *out);

#endif

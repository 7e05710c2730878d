/* SPDX-License-Identifier: Apache-2.0 */
/* run_impl.h - what run.c (the loop), slot.c (the way of one file) and follow.c (the group) share. */
#ifndef MILLRACE_CLI_MAP_RUN_IMPL_H
#define MILLRACE_CLI_MAP_RUN_IMPL_H

#include "cli/map/core/batch.h"
#include "cli/map/core/record.h"
#include "cli/map/run/run.h"
#include "cli/results/remarks.h"

#define UPLOADS_MAX 32 /* at a time: more gain nothing, and each is a connection */
#define FETCHES_MAX 64 /* under way before the next ends are asked for */
#define ASKS_MAX 32    /* by the clock, at a time: where many are silent for long, all are due at once */
/* Limits for any window, because each transfer needs descriptors. */
#define DOWNLOADS_MAX 192 /* above FETCHES_MAX and a page of ends */
#define QUESTIONS_MAX 64  /* no file is begun beyond it: one of an earlier client begins with a question */
#define JOB_BUCKETS 1024

enum slot_step {
    SLOT_FREE,
    SLOT_TO_SUBMIT,  /* at due_ms */
    SLOT_SUBMITTING, /* transfer */
    SLOT_IN_FLEET,   /* asked for at due_ms */
    SLOT_ASKING,     /* transfer */
    SLOT_TO_FETCH,   /* at due_ms */
    SLOT_FETCHING,   /* transfer */
};

struct slot {
    struct run     *run;
    struct slot    *next; /* of those that are free, or of its bucket by job */
    enum slot_step  step;
    size_t          index;
    struct transfer transfer;
    struct buf      path, temporary; /* the file, and where its result goes */
    char            key[GROUP_BYTES + 32];
    struct record   record;   /* its id from the submit on, the rest from the end on */
    uint64_t        position; /* in the group's ends, at which this one's end was read */
    uint64_t        stamp;    /* of its submit: they are counted */
    int64_t         due_ms;
    int64_t         pause_ms; /* between questions */
    unsigned        tries;    /* how often something went wrong that may pass */
    unsigned        request;  /* which of state.requests it submits; above 0 only to find an earlier client's job */
    char            replaces[RECORD_ID_BYTES]; /* the failed job that the next submit replaces, or "" */
    bool            is_inherited;              /* its job is an earlier client's */
    bool            is_cancelled;              /* that job was told to stop */
};

/* An end that came before the answer to its submit. */
struct early {
    struct record record;
    uint64_t      position, stamp;
};

/* A result that is on disk, and that the fleet need not keep. */
struct fetched {
    struct fetched *next;
    struct run     *run;
    struct transfer transfer;
    char            id[RECORD_ID_BYTES];
};

struct window {
    unsigned        size, most; /* files in flight: now, and ever */
    struct transfer count;      /* of the group's jobs */
    unsigned        accepted;   /* files in flight that had a job when the count began */
    int64_t         due_ms, pause_ms;
    bool            has_met_limit; /* a submit has got a 429 */
};

struct run {
    const struct run_config *config;
    struct window            window;
    struct slot             *slots;      /* room for window.most */
    unsigned                 slot_count; /* those that have been used */
    struct slot             *free;
    struct slot             *by_job[JOB_BUCKETS];
    unsigned                 busy, submitting, asking, fetching;
    size_t                   next_index; /* all below have been begun */
    uint64_t                 stamps;
    struct batch             batch;
    struct remarks           remarks;
    size_t                   ended, failed; /* in this run */
    bool                     has_begun;     /* a job was accepted, or may have been */
    int64_t                  swept_ms;      /* mono: when due_ms of all slots was last looked at */

    /* ---- map/run/follow.c */
    struct transfer follow;
    bool            is_following, is_in_doubt, was_refused, has_resolved;
    bool            is_closed;     /* the group was closed before this session: it takes only replacements */
    bool            needs_group;   /* a file replaces no job of that group after all */
    unsigned        doubts;        /* in a row that were not for the group's sake */
    uint64_t        doubted_stamp; /* of the last submit before the last doubt: refusals up to it are no news */
    int64_t         follow_due_ms;
    uint64_t        position; /* the next of the group's ends to read */
    struct early   *early;
    size_t          early_count, early_cap;

    /* ---- map/run/blocked.c */
    struct transfer ask_why;
    bool            is_asking_why;
    int64_t         ask_why_ms; /* mono: not before */

    /* ---- map/run/fetched.c */
    struct fetched *fetched, *reporting; /* owned: queued, and in flight */
    unsigned        reporting_count;

    /* ---- why it stops; RUN_ALL: it goes on */
    enum run_end  stop;
    bool          is_abrupt; /* without waiting for what is under way */
    int64_t       leave_ms;  /* mono: it is waited for until then; 0: as long as it takes */
    struct fault *why;
};

/* map/run/run.c */
/* The first reason counts. fmt: why; NULL when run->why says it already. */
void run_stop(struct run *run, enum run_end how, bool is_abrupt, const char *fmt, ...) PRINTF_LIKE(4, 5);
void run_ended(void *ctx, size_t index, const struct ending *end); /* a file: counted, logged */

/* map/run/slot.c */
void         slot_begin(struct run *run, size_t index);  /* takes a free one */
void         slot_sweep(struct slot *slot, int64_t now); /* does what is due */
void         slot_end(struct slot *slot, const struct record *record, uint64_t position);
void         slot_leave(struct slot *slot); /* free again, whatever it was at; its file is still to be done */
struct slot *slot_of_job(const struct run *run, const char *id); /* NULL: none */

/* map/run/follow.c */
void follow_group(struct run *run);   /* asks for the next ends, if it is time */
void follow_resolve(struct run *run); /* where the group is in doubt, or there is none: finds out, or makes one */
bool follow_claim(struct run *run, const char *id, struct record *record, uint64_t *position); /* an early end */
void follow_close(struct run *run); /* nothing more will come */
void follow_cancel(struct run *run);
void follow_free(struct run *run);

/* map/run/group.c */
void group_make(struct run *run);        /* a new one, in the journal; clears is_in_doubt, or stops the run */
void group_report_kept(struct run *run); /* says so if the options cannot apply to the earlier run's group */

/* map/run/window.c */
void window_init(struct run *run);
void window_check(struct run *run, int64_t now); /* call while files wait to be begun */
void window_free(struct run *run);

/* map/run/blocked.c */
void blocked_reset(struct run *run); /* a file ended, or the run begins */
void blocked_check(struct run *run,
                   int64_t     now); /* where nothing ends for a while, says it if no worker takes the kind */
void blocked_free(struct run *run);

/* map/run/fetched.c: the fleet need not keep a result that is safely on disk */
void fetched_add(struct run *run, const char *id);
void fetched_end(struct run *run); /* waits a little until the rest is told; frees */

#endif

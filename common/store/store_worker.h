/* SPDX-License-Identifier: Apache-2.0 */
/* store_worker.h - the store calls that only a worker makes. store.h has the conventions. */
#ifndef MILLRACE_STORE_WORKER_H
#define MILLRACE_STORE_WORKER_H

#include "common/job/checkpoint.h"
#include "common/store/store.h"

/* ---- one attempt: each call after the claim may also answer STALE, CANCELLED or GONE ---- */

/* How long a worker has reached its servers without a break. Times are by the store's clock; 0: no heartbeat yet. */
struct store_contact {
    int64_t since_ms;   /* the first heartbeat after the start or the last break */
    int64_t due_ms;     /* without another heartbeat, the contact is broken after this time */
    bool    was_broken; /* ever since the worker's start */
    bool    is_local;   /* as store_is_local */
};

bool store_is_local(const struct store *s); /* it is connected to a Redis on this machine */

/* What the record of a job with memory_max adds to its message. */
struct sizing {
    int64_t lost_peak_bytes; /* at the last renewal, if this claim has counted a loss; else 0 or less */
    bool    is_for_slots;    /* its option memory is from a worker, and does not lower its default limit */
};

/* The caller sets msg and owner before the claim. With RUN or MINE the store sets the fields up to checkpoint. */
struct lease {
    const struct msg *msg;              /* borrowed until the attempt ends */
    const char       *owner;            /* "host-pid-start-slot", borrowed */
    char              copy[COPY_BYTES]; /* the header of the claimed message; msg has another after a move */
    int64_t           fence, attempt, errors, claim_epoch, started_ms;
    int64_t           losses;             /* the job's losses if this claim replaced a lost owner, else -1 */
    int64_t           reruns;             /* how many incidents the record has counted */
    bool              is_tiled;           /* the job is already split into tiles */
    struct sizing     sizing;             /* the caller sets is_for_slots anew for store_grow */
    struct checkpoint checkpoint;         /* where the job resumes; the caller then keeps it current */
    int64_t           cpu_ms, peak_bytes; /* used so far, set by the caller; 0: unknown */
    const char       *report;             /* JSON of how the attempt ended (`ended` in lib.lua), borrowed, or NULL */
    const char       *incident;           /* set by the caller, borrowed: a name for drain.lua to count; or NULL */
    bool              is_last;            /* set by the caller: store_fail treats the error as permanent */
    bool              is_loss;            /* likewise, as a loss */
    bool              is_alone;           /* set by the caller for the claim: no other job runs on its worker */
    int64_t           guard_ms;           /* set by the caller for a job in place (in_place.lua); else 0 */
    const char       *killed;             /* likewise, borrowed: an attempt that is known to have ended, or "" */

    const struct store_contact *contact; /* for the claim, borrowed; NULL: it waits for no silent owner */
};

/* The values are those of claim.lua's argument `second`. */
enum claim_mode {
    CLAIM_FIRST,
    CLAIM_AFTER_ASK,     /* the answer 400 ms ago was ASK */
    CLAIM_CANNOT_RUN,    /* this worker can never run the job: the answer is TERMINAL, GONE or LATER */
    CLAIM_UNLESS_PASSED, /* as FIRST, but LATER with was_passed_on if a worker did not fit the job */
};

/* Recreates a missing record if the message is of an older epoch.
 * Answers RUN, MINE, TERMINAL, GONE, LATER, HELD, ASK, MISMATCH. */
void store_claim(struct store *s, struct lease *l, enum claim_mode mode, store_fn *fn, void *ctx);

/* Extends the lease and saves the checkpoint. detached (`away` in Redis): the message's AMQP channel is lost, but
 * the job still runs. Answers OK. */
void store_renew(struct store *s, const struct lease *l, double progress, bool detached, store_fn *fn, void *ctx);

/* The same for many leases that are not detached. Answers OK with a store_status for each; after SKIPPED, only
 * store_renew can renew that lease or tell why not. */
struct store_renewal {
    const struct lease *lease;
    double              progress;
    bool                is_same; /* but for cpu_ms, as in the lease's last renewal, which was DONE in this epoch */
};
void store_renew_all(struct store *s, const struct store_renewal *renewals, size_t count, store_fn *fn, void *ctx);

/* Stores the copy header of the lease's message, which has replaced that of the claim. Answers OK. */
void store_move(struct store *s, const struct lease *l, store_fn *fn, void *ctx);

/* Completes the job; the result is copied. A tile also counts in its parent, releases the next tiles, and completes the
 * parent if it was the last one. Answers OK. */
struct store_result {
    const void *bytes;   /* NULL if the result is a blob */
    const char *blob;    /* name of a sealed blob, or "" */
    const char *written; /* JSON of the output object, which is then the result; or NULL */
    int64_t     size;    /* of any of the three */
    const char *content_type;
    const char *verified;  /* JSON for the record, or "" */
    bool        with_pull; /* store_pull returns the results of this kind */
};
void store_finish(struct store *s, const struct lease *l, const struct store_result *result, store_fn *fn, void *ctx);

/* Splits the job into tiles; idempotent. Creates a few more tiles than the fleet has slots; the rest follow as tiles
 * end. The parent stays in-progress without an owner, and each later claim of it leads to this call again.
 * member_params: the parameters of every tile, with "@MEMBER@" for its number. sealed: results that exist as blobs;
 * used only if the store has lost the tiling. l->msg holds the tiling and is kept for a retry, unless is_other_tiling.
 * RETRYING: delay the parent's message by wait_ms. OK: this call completed the job. OK with record and fences: all
 * tiles have results, and the caller, which keeps the claim, is to join them in the output object. */
struct store_sealed {
    int64_t member, fence;
};
void store_split(struct store *s, const struct lease *l, int64_t count, const char *member_params, const char *layout,
                 int64_t result_bytes, const char *content_type, const struct store_sealed *sealed, size_t sealed_count,
                 store_fn *fn, void *ctx);

/* Ends a failed attempt. By the error's class, the job fails (permanent), is retried after wait_ms while attempts are
 * left (transient), or runs again up to losses_max times (loss). The store keeps the message of a retrying job, and
 * that of a failed job within kept_max. Answers RETRYING, FAILED. */
void store_fail(struct store *s, const struct lease *l, const struct fault *why, int64_t wait_ms, store_fn *fn,
                void *ctx);

enum drain_reason {
    DRAIN_RETURNED, /* the job cannot run here now */
    DRAIN_PAUSED,   /* it yielded at a checkpoint, so its deadline no longer applies */
    DRAIN_STOPPED,  /* the worker stops, and has interrupted it */
};

/* Makes the job pending again without counting the attempt. Answers OK. */
void store_drain(struct store *s, const struct lease *l, enum drain_reason reason, store_fn *fn, void *ctx);

/* The same for a job that this worker does not fit. If it has started, its run is listed, with `why` unless NULL. */
void store_pass_on(struct store *s, const struct lease *l, bool has_started, const struct fault *why, store_fn *fn,
                   void *ctx);

/* The same for a job that ran out of memory at `from` bytes, as detail says; its size becomes `to`. */
void store_grow(struct store *s, const struct lease *l, int64_t from, int64_t to, const char *detail, store_fn *fn,
                void *ctx);

/* Asks what to do with a job that this worker may not fit; it needs no claim. unfit.lua describes the question and
 * the advice. Answers OK with advice, wait_ms, and unless that is CONTINUE a sentence in detail. */
enum advice { ADVICE_CONTINUE, ADVICE_REQUEUE, ADVICE_REPUBLISH, ADVICE_DELAY };
void store_unfit(struct store *s, const struct msg *m, const char *worker, const char *host, const char *question,
                 store_fn *fn, void *ctx);

/* Appends what a program has printed; the chunk is copied. Repeated bytes are ignored, and missing ones leave a gap.
 * Answers OK, FULL, STALE (also if the output was archived), GONE (Redis lost the claim; the next renewal restores
 * it). */
struct store_output_chunk {
    const char *id;
    int64_t     fence, attempt; /* of the claim */
    uint64_t    from;           /* offset of the first byte within the attempt */
    const char *bytes;
    size_t      len;
    int64_t     job_max, all_max; /* bytes that Redis keeps: the last ones of this job, and of all jobs */
};
void store_output_append(struct store *s, const struct store_output_chunk *chunk, store_fn *fn, void *ctx);

/* ---- bundles ---- */

/* Announces that a redelivered bundle is about to run. Answers OK; REFUSED if it was announced before. */
void store_bundle_begin(struct store *s, const char *id, store_fn *fn, void *ctx);

/* Completes jobs that ran without a claim, unless they have ended. Answers OK with a store_status for each job. */
struct store_done {
    const void *bytes;
    size_t      len;
    const char *verified; /* JSON for the record, or "" */
};
struct store_run {
    const char *owner, *content_type;
    int64_t     turn;      /* distinguishes the runs of one owner */
    int64_t     run_ms;    /* since the first job started */
    bool        with_pull; /* as in store_result */
};
void store_finish_all(struct store *s, const struct store_batch *batch, const struct store_done *done,
                      const struct store_run *run, store_fn *fn, void *ctx);

/* ---- the fleet ---- */

/* The worker's heartbeat, kept for 5 s. json: an object for /stats. samples: JSON [[name, bucket, n], ..] to add to the
 * histograms; bucket: of histogram.h, "sum" or "count". slots: a JSON array of its running jobs. profile, busy: the
 * members of json that census.lua counts. Answers OK with workers, now_ms, and in data the paused kinds, separated by
 * spaces. */
void store_beat(struct store *s, const char *worker, const char *json, const char *samples, const char *slots,
                const char *profile, int busy, store_fn *fn, void *ctx);

/* Reports what the worker offers to programs (offers.lua); "" withdraws it. OK with data: a JSON array of its lacks. */
void store_offer(struct store *s, const char *worker, const char *offer, store_fn *fn, void *ctx);

/* Removes the worker from the list. */
void store_leave(struct store *s, const char *worker, store_fn *fn, void *ctx);

/* OK with idle_slots: those that accept this kind, per busy worker. */
void store_idle_slots(struct store *s, const char *kind, store_fn *fn, void *ctx);

/* Reports the lanes that the worker serves. Answers OK with data: a line for each lane in use (lanes.lua). */
#define STORE_LANE_OUTDATED (-2) /* the lane was empty, but may have got messages since */
struct store_lane {
    const char *kind;
    int         lane;
    int64_t     ms;      /* slot time since the last report */
    int64_t     waiting; /* messages; -1: not checked; or STORE_LANE_OUTDATED */
};
void store_lanes_report(struct store *s, const char *worker, int slots, const struct store_lane *lanes, size_t count,
                        store_fn *fn, void *ctx);

/* Answers OK with data: the number of the lane to which the moved messages of a lost worker shall go. */
void store_takeover_lane(struct store *s, const char *kind, store_fn *fn, void *ctx);

#endif

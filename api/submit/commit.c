/* SPDX-License-Identifier: Apache-2.0 */
/* commit.c - makes a job durable, in its own message or in a bundle. */
#include "api/submit/commit.h"

#include <stdlib.h>
#include <string.h>

#include "api/input/spill.h"
#include "api/queue/bundler.h"
#include "api/queue/delayed.h"
#include "api/queue/lane_router.h"
#include "api/queue/placement.h"
#include "api/queue/relay.h"
#include "api/queue/spares.h"
#include "api/reply/hold.h"
#include "api/submit/identity.h"
#include "api/submit/message.h"
#include "common/clock.h"
#include "common/faultpoint.h"
#include "common/job/bundle.h"
#include "common/log.h"
#include "common/store/tally.h"

#define NO_SERVER "the broker did not confirm, and the store stopped answering"

static void succeed(struct submit *s)
{
    s->outcome.id = s->msg->id;
    s->outcome.kind = s->msg->kind;
    FAULT_POINT("submit-answer", 0);
    s->go(s, ANSWER);
}

/* answer: why the store made no record. */
static void refuse(struct submit *s, enum store_answer answer)
{
    if (answer == STORE_MISMATCH)
        submit_fail(s, ERR_KEY_REUSED, "the first request with this key had another body, kind or parameters");
    else if (answer == STORE_NO_GROUP)
        submit_fail(s, ERR_NO_GROUP, NO_GROUP);
    else if (answer == STORE_NO_OTHER)
        submit_fail(s, ERR_NO_AFTER, NO_AFTER);
    else if (answer == STORE_OPEN)
        submit_fail(s, ERR_WRONG_STATE, "after names a group that is open; close it first");
    else if (answer == STORE_CLOSED)
        submit_fail(s, ERR_WRONG_STATE, "the group is closed; only an open group accepts more jobs");
    else if (answer == STORE_REFUSED)
        submit_fail(s, ERR_WRONG_STATE,
                    "replaces must name a job of yours in this group that has ended and is not yet replaced");
    else if (answer == STORE_FULL)
        submit_fail(s, ERR_STORE_FULL, "Redis has reached its maxmemory");
    else
        submit_fail(s, ERR_STORE_DOWN, NO_STORE);
}

/* ids: separated by commas, or NULL. */
static void put_ids(struct buf *out, const char *prefix, const char *ids)
{
    for (size_t at = 0; ids && at < strlen(ids); at += JOB_ID_BYTES)
        buf_printf(out, " %s%.*s", prefix, JOB_ID_BYTES - 1, ids + at);
}

/* Ends a dry run. */
static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;
    struct buf     needs = {0};
    char          *names[INPUT_BLOBS_MAX];

    if (reply->answer != STORE_OK) {
        refuse(s, reply->answer);
        return;
    }
    for (size_t i = 0, count = message_named_blobs(s, names); i < count; i++) {
        buf_printf(&needs, " %s", names[i]);
        if (strlen(names[i]) >= JOB_ID_BYTES) /* a result: only the record of its job shows the sender */
            buf_printf(&needs, " end-%.*s", JOB_ID_BYTES - 1, names[i]);
        free(names[i]);
    }
    put_ids(&needs, "result-", s->msg->options[JOB_OPTION_result_of]);
    put_ids(&needs, "end-", s->msg->options[JOB_OPTION_after]);
    put_ids(&needs, "end-", s->msg->group);
    s->outcome.needs = needs.len ? needs.data + 1 : "";
    s->go(s, ANSWER);
    buf_free(&needs);
}

/* Returns the job's CPU time (at least 1) if the job is small enough for a bundle, else 0. */
static int64_t small_us(const struct submit *s)
{
    bool is_small =
        !spill_count(s->spill) && bundler_accepts(s->gw->bundler, s->kind_id, s->msg, s->work_us, s->result_bytes);

    return is_small ? 1 + (int64_t)s->work_us : 0;
}

static bool choose_bundle(struct submit *s)
{
    int64_t us = small_us(s);

    s->is_bundled = us && lane_router_assign_small(s->gw->lane_router, s->msg, us);
    return s->is_bundled;
}

static void report_accepted(struct submit *s)
{
    const struct msg *m = s->msg;

    series_add(s->gw->accepted[s->kind_id], 1);
    store_tally(s->gw->store, s->sender, USE_INPUT_BYTES, s->input_bytes);
    log_event(EVENT_JOB_ACCEPTED, LOG_JOB(m->id, m->kind, 0), LOG_TEXT("group", m->group),
              LOG_TEXT("sender", m->options[JOB_OPTION_sender]), LOG_TEXT("held", s->outcome.is_held ? "outbox" : ""),
              LOG_TEXT("traceparent", m->traceparent));
    s->outcome.state = "pending";
    succeed(s);
}

/* Takes the answer to the accept and that about the spare copy, in either order. The second ends the submit. */
static void on_stored(void *ctx, enum store_answer answer)
{
    struct submit *s = ctx;
    bool           is_repeat = s->outcome.state;

    if (s->answer == STORE_OK)
        s->answer = answer;
    if (++s->answers < 2)
        return;
    if (is_repeat && (s->answer == STORE_OK || s->answer == STORE_GONE)) /* GONE: the record has expired meanwhile */
        succeed(s);
    else if (is_repeat)
        submit_fail(s, ERR_STORE_DOWN, "Redis does not answer");
    else if (s->answer == STORE_OK)
        report_accepted(s);
    else if (s->answer == STORE_GONE)
        submit_fail(s, ERR_BUSY, "the job was not accepted in time");
    else
        submit_fail(s, ERR_UNKNOWN_OUTCOME,
                    s->outcome.is_held ? NO_SERVER : "the broker has the job, but the store stopped answering");
}

static void on_accepted(void *ctx, const struct store_reply *reply) { on_stored(ctx, reply->answer); }

static void save_spare(void *ctx)
{
    struct submit *s = ctx;
    struct spare  *spare = s->spare;

    s->spare = NULL;
    if (spare)
        spare_save(spare, on_stored, s);
    else
        on_stored(s, STORE_OK);
}

static void accept_job(struct submit *s)
{
    store_accept(store_held(s->gw->store), s->msg, on_accepted, s);
    save_spare(s);
}

/* A submit may die after its job has been counted and before its spare copy is saved. A repeat then saves its own
 * message as the copy, unless that may have other options, blobs or versions of objects. So such a job's copy is saved
 * before its publish. */
static bool may_repeat_differ(const struct submit *s)
{
    return identity_may_reuse(s->msg->options) || *s->stated_digest ||
           (*s->msg->idempotency && (spill_count(s->spill) || s->objects.unpinned));
}

/* The key names an earlier job, whose id this submit adopts. An unconfirmed job's first submit died or is in flight:
 * record and publish it again, with our blobs. Otherwise accept it again, in case Redis loses its last seconds. */
static void adopt(struct submit *s, const struct store_reply *reply)
{
    struct msg *m = s->msg;
    bool        has_other_id = strcmp(m->id, reply->record->id) != 0;

    if (has_other_id) /* both submits may have reserved quota */
        quota_release(s->gw, &s->caller, m->id);
    memcpy(m->id, reply->record->id, JOB_ID_BYTES);
    m->epoch = reply->epoch;
    if (reply->record->state == JOB_UNCONFIRMED) {
        s->go(s, has_other_id && !s->fn ? QUOTA : RECORD); /* the first submit's quota may have expired */
        return;
    }
    s->outcome.state = job_state_name(reply->record->state);
    s->outcome.is_reused = identity_may_reuse(m->options);
    if (!s->spare && !job_state_is_terminal(reply->record->state) && !may_repeat_differ(s))
        s->spare = spare_begin(s->gw, m);
    accept_job(s);
}

/* A client that gave up during an outage of Redis will submit again. Its close shows only after its body. */
static bool is_abandoned(const struct submit *s)
{
    return s->client && holds_occurred_since(s->gw, s->arrival_ms) && (!*s->client || request_has_left(*s->client));
}

static void publish_recorded(void *ctx, enum store_answer answer)
{
    struct submit *s = ctx;

    if (answer != STORE_OK || is_abandoned(s)) {
        refuse(s, STORE_DOWN);
        return;
    }
    choose_bundle(s);
    s->go(s, PUBLISH);
}

static void save_early_and_publish(struct submit *s)
{
    struct spare *spare = may_repeat_differ(s) ? spare_begin(s->gw, s->msg) : NULL;

    if (!spare) {
        publish_recorded(s, STORE_OK);
        return;
    }
    spill_keep(s->spill); /* the copy names them, and stays if another submit with this key is accepted */
    spare_save(spare, publish_recorded, s);
}

static void on_created(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    if (is_abandoned(s)) {
        refuse(s, STORE_DOWN);
    } else if (reply->answer == STORE_OK) {
        s->msg->epoch = reply->epoch;
        save_early_and_publish(s);
    } else if (reply->answer == STORE_EXISTS) {
        adopt(s, reply);
    } else {
        refuse(s, reply->answer);
    }
}

static void create_record(struct submit *s)
{
    struct buf  own = {0};
    const char *name;

    for (size_t i = 0; i < spill_count(s->spill); i++) {
        spill_info(s->spill, i, &name);
        buf_printf(&own, "%s%s", i ? " " : "", name);
    }
    FAULT_POINT("submit-create", 0);
    s->has_record = true;
    lane_router_expect(s->gw->lane_router, s->msg, small_us(s));
    store_create(store_held(s->gw->store), s->msg, own.len ? own.data : "", on_created, s);
    buf_free(&own);
}

/* A derived id is also the job's key, by which EARLIER finds a repeat. Most jobs have it in the record alone, which
 * keeps messages and the redo ring small. With own blobs or objects the message has it, so that a lost record gets it
 * back: the repeat of such a job may differ from it, or fail. */
static void use_id_as_key(struct submit *s)
{
    struct msg *m = s->msg;

    if (spill_count(s->spill) || s->objects.lookup) {
        memcpy(m->idempotency, m->id, JOB_ID_BYTES);
    } else {
        memcpy(m->record_digest, m->digest, sizeof m->record_digest);
        m->digest[0] = 0;
    }
}

void commit_record(struct submit *s)
{
    struct msg *m = s->msg;
    const char *after = m->options[JOB_OPTION_after];

    if (s->is_check) {
        store_schedule(store_held(s->gw->store),
                       &(struct store_schedule){.verb = "check", .group = m->group, .after = after}, on_checked, s);
        return;
    }
    if (is_abandoned(s)) {
        refuse(s, STORE_DOWN);
        return;
    }
    if (!s->has_record && store_risk(s->gw->store)) { /* it may have appeared since the request began */
        submit_fail(s, ERR_STORE_UNSAFE, store_risk(s->gw->store));
        return;
    }
    if (!s->has_record) { /* the first time in this step */
        m->epoch = store_epoch(s->gw->store);
        placement_mark(s->gw, m); /* after the digest, which must not depend on the key's pools */
        if (!identity_may_reuse(m->options) &&
            choose_bundle(s)) { /* the bundler makes records, if needed, in one call */
            if (!*m->idempotency)
                m->digest[0] = 0;
            s->go(s, PUBLISH);
            return;
        }
        if (s->has_derived_id)
            use_id_as_key(s);
    }
    create_record(s);
}

/* The bundler could make no record for this job, and dropped it from the bundle. */
static void on_left_out(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    if (reply->answer == STORE_OK || (reply->answer == STORE_DOWN && store_is_holding(s->gw->store)))
        s->go(s, RECORD);
    else
        refuse(s, reply->answer);
}

static void on_bundled(void *ctx, enum broker_outcome outcome, enum store_answer answer)
{
    struct submit *s = ctx;

    series_observe(s->gw->confirm_seconds, (double)(mono_us() - s->published_us) / 1e6);
    if (outcome == BROKER_CONFIRMED) /* the bundler has run ACCEPT for the whole bundle */
        on_stored(s, answer);
    else
        s->go(s, ACCEPT);
}

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct submit *s = ctx;

    series_observe(s->gw->confirm_seconds, (double)(mono_us() - s->published_us) / 1e6);
    if (outcome == BROKER_CONFIRMED || outcome == BROKER_UNKNOWN)
        spill_keep(s->spill); /* a worker may have the message already */
    FAULT_POINT("submit-accept", 0);
    s->is_confirmed = outcome == BROKER_CONFIRMED;
    s->go(s, ACCEPT);
}

void commit_publish(struct submit *s)
{
    /* A large job's record shows its parameters, as if it had its own message. Only the create writes them. */
    bool needs_record = s->is_bundled && !s->has_record && (bundle_is_large_job(s->msg) || bundle_needs_record(s->msg));

    s->has_record = s->has_record || needs_record;
    s->published_us = mono_us();
    if (!s->spare && !may_repeat_differ(s)) /* the bundler may have left the job out before */
        s->spare = spare_begin(s->gw, s->msg);
    FAULT_POINT("submit-publish", 0);
    if (s->is_bundled)
        bundler_add(s->gw->bundler, s->kind_id, s->msg, s->work_us, needs_record ? on_left_out : NULL, save_spare,
                    on_bundled, s);
    else
        publish_or_delay(s->gw, s->msg, BROKER_TO_WORK, on_published, s);
}

static void on_held(void *ctx, const struct store_reply *reply)
{
    struct submit *s = ctx;

    if (reply->answer == STORE_OK) {
        s->outcome.is_held = true;
        spill_keep(s->spill);
        series_add(s->gw->held[s->kind_id], 1);
        relay_kick(s->gw->relay);
        on_stored(s, STORE_OK);
        save_spare(s);
    } else if (reply->answer == STORE_FULL) {
        submit_fail(s, ERR_BROKER_DOWN, "the broker did not confirm, and the outbox has no room for this job");
    } else if (reply->answer == STORE_GONE) {
        submit_fail(s, ERR_BROKER_DOWN, "the broker did not confirm in time");
    } else {
        spill_keep(s->spill); /* the outbox may have the message */
        submit_fail(s, ERR_UNKNOWN_OUTCOME, NO_SERVER);
    }
}

void commit_accept(struct submit *s)
{
    if (s->is_confirmed)
        accept_job(s);
    else
        store_outbox(store_held(s->gw->store), s->msg, s->has_record, s->gw->settings.outbox_max, on_held, s);
}

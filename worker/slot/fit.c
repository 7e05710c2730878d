/* SPDX-License-Identifier: Apache-2.0 */
/* fit.c - finds signs that this worker does not fit a job, and follows the store's advice (unfit.lua).
 *
 *   AWAIT, CLAIM -----------------> FIT -+-> as before: AWAIT, CLAIM, FETCH, FAIL or FINISH
 *   FETCH, end of RUN -> [PROBE] -> FIT -+-> [PASS] -> RETURN or COPY
 *
 * What a job needs is often in its files, so it shows only in an attempt's report. The store keeps that in the record,
 * and other unfit workers then do not claim the job. The store also compares it with this worker's own offer, so a
 * program that merely claims a need fails as usual. A job without any of these signs causes no call.
 *
 * After an error that a disk may have caused, PROBE also waits for a check of the disks. That applies to all kinds.
 */
#include "worker/slot/fit.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/job/retry.h"
#include "common/member.h"
#include "kinds/command/spec/build.h"
#include "kinds/command/spec/in_place.h"
#include "kinds/command/spec/needs.h"
#include "worker/environments.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/slot/attempt.h"
#include "worker/slot/blob_wait.h"
#include "worker/slot/disks.h"
#include "worker/slot/rerun.h"
#include "worker/slot/slot.h"
#include "worker/slot/space.h"
#include "worker/slot/usage.h"

#define MORE_MEMORY_SHARE 8 /* another run is worthwhile with 1/8 more */

/* The needs that have a value, by their names in unfit.lua. */
static const struct {
    const char *name;
    bool        is_certain; /* the job waits for such a worker; otherwise it moves only if there is one */
} needs[NEED_COUNT] = {
    [NEED_ABI] = {"abi", true},         [NEED_GLIBC] = {"glibc", true},   [NEED_LOADER_GLIBC] = {"glibc", false},
    [NEED_MACHINE] = {"machine", true}, [NEED_PYTHON] = {"python", true}, [NEED_PLACE] = {"unseen", false},
};

/* ---- the job and its attempt ---- */

static bool is_sent(const struct slot *s) { return attempt_kind(s) == &run_spec; }

static bool is_build(const struct slot *s) { return is_sent(s) && build_format(&s->order.job.args); }

static bool is_in_place(const struct slot *s) { return is_sent(s) && in_place_is_asked(&s->order.job.args); }

/* Returns the job's environment or command; NULL if this worker does not list it. */
static const struct command *find_listed(const struct slot *s)
{
    const char *name = args_text(&s->order.job.args, kind_param_find(attempt_kind(s), is_sent(s) ? "env" : "command"));

    return name ? commands_find(s->worker->lists[is_sent(s) ? LIST_OF_ENVIRONMENTS : LIST_OF_COMMANDS], name) : NULL;
}

int64_t fit_listed_memory(const struct slot *s)
{
    const struct command *listed = find_listed(s);

    return listed ? (int64_t)listed->memory_max : 0;
}

static const struct command *find_builder(const struct slot *s)
{
    return is_build(s) ? commands_builder(s->worker->lists[LIST_OF_ENVIRONMENTS]) : NULL;
}

static bool is_down(const struct slot *s, const struct command *listed)
{
    return !listed || json_object_get(environments_condition(s->worker, listed)->entry, "is_down");
}

static bool has_failed(const struct slot *s) { return s->fit.next == STEP_FAIL; }

/* True if a job in place has not started, because its folder or its voucher is not here. */
static bool is_misplaced(const struct slot *s) { return has_failed(s) && s->fit.need.what == NEED_PLACE; }

/* A probe can take seconds, so the ordinary errors of a program start none. */
static bool blames_environment(const struct slot *s) { return s->fit.has_report && s->done.report.blames_environment; }

static bool has_environment(const struct slot *s) { return attempt_kind(s)->runs_programs && !is_in_place(s); }

static bool lacks_environment(const struct slot *s)
{
    const struct command *listed = find_listed(s);

    return is_down(s, listed) || (is_build(s) && is_down(s, find_builder(s))) ||
           (environments_condition(s->worker, listed)->is_broken && blames_environment(s));
}

/* A path may be any bytes, which buf_json makes valid. */
static json_t *string_of(const char *bytes)
{
    struct buf text = {0};
    json_t    *string;

    buf_json(&text, bytes);
    string = json_loadb(text.data, text.len, JSON_DECODE_ANY, NULL);
    buf_free(&text);
    return string;
}

/* Returns what the attempt has shown, as `learned` of unfit.lua; owned. */
static json_t *learn(const struct slot *s)
{
    const struct program_need *need = &s->fit.need;
    json_t                    *learned = json_object();
    int64_t                    memory = s->worker->settings->memory_max;

    if (needs[need->what].name)
        json_object_set_new(learned, needs[need->what].name, string_of(need->value));
    if (need->what == NEED_MEMORY)
        json_object_set_new(learned, "default_memory", json_integer(memory + memory / MORE_MEMORY_SHARE));
    if (needs[need->what].is_certain || (has_environment(s) && lacks_environment(s)))
        json_object_set_new(learned, "is_certain", json_true());
    return learned;
}

void fit_take_report(struct slot *s)
{
    s->fit.has_report = true;
    if (s->done.report.need.what < NEED_COUNT)
        s->fit.need = s->done.report.need;
    s->fit.need.value[sizeof s->fit.need.value - 1] = '\0';
}

/* ---- errors of disks ---- */

static struct disk_report disk_report_of(const struct slot *s)
{
    return s->fit.has_report ? s->done.report.disk : (struct disk_report){0};
}

/* The program of a job in place is not in TMPDIR. */
static bool misses_exec(const struct slot *s)
{
    return (s->fit.need.what == NEED_EXEC || s->fit.need.what == NEED_EXEC_PERHAPS) && !is_in_place(s);
}

static void suspect_disks(struct slot *s)
{
    struct disk_report report = disk_report_of(s);
    enum err           e = has_failed(s) ? s->fault.err : ERR_OK;
    bool               is_suspect = report.is_suspect || (e && space_blames_host(s));

    s->fit.blames_disk = is_suspect && (!report.is_text_alone || rerun_is_allowed(s, RERUN_TEXT));
    s->fit.disk_check = 0;
    if (is_suspect || misses_exec(s) || e == ERR_DISK_FULL || e == ERR_IO || e == ERR_NO_BLOB ||
        (e == ERR_TIMEOUT && (disks_have_tmp_fault(s->worker) || blob_wait_is_possible(s))))
        s->fit.disk_check = disks_request_check(s->worker);
}

static bool has_disk_error(const struct slot *s)
{
    return s->fit.disk_check && (s->fit.blames_disk || misses_exec(s) || disks_have_fault(s->worker));
}

/* A job that a broken disk has kept from starting only waits for a sound one. */
static bool is_disk_error_counted(const struct slot *s)
{
    return has_disk_error(s) && (rerun_has_started(s) || !disks_have_fault(s->worker));
}

/* Returns `disk_error` of disks.lua; owned. */
static json_t *describe_disk_error(const struct slot *s)
{
    struct disk_report report = disk_report_of(s);
    bool               uses_tmp = attempt_kind(s)->runs_programs || s->order.object_count || s->order.has_output;
    const char        *exec = s->fit.need.what == NEED_EXEC ? "certain" : "perhaps";
    bool               is_own = s->fit.is_counted && !rerun_is_allowed(s, RERUN_FAULT);

    return json_pack("{s:I, s:b, s:b, s:b, s:b, s:I, s:s*, s:b}", "claimed", (json_int_t)s->claimed_ms, "uses_tmp",
                     uses_tmp, "blames_disk", s->fit.blames_disk, "is_of_program", report.is_suspect != 0, "is_crowded",
                     report.is_crowded != 0, "room", (json_int_t)report.room_bytes, "exec",
                     misses_exec(s) ? exec : NULL, "is_own", is_own);
}

/* ---- when to ask ---- */

static enum step await_probe(struct slot *s)
{
    if (s->limit_ms < mono_ms() + 2L * PROBE_MS)
        s->limit_ms = mono_ms() + 2L * PROBE_MS;
    return STEP_PROBE;
}

static bool is_probing(const struct slot *s)
{
    const struct command *listed = has_environment(s) ? find_listed(s) : NULL;

    return !disks_are_checked(s->worker, s->fit.disk_check) ||
           (listed && environments_condition(s->worker, listed)->is_probing);
}

static void check_environment(struct slot *s)
{
    const struct command *listed = has_environment(s) ? find_listed(s) : NULL;

    if (!listed)
        return;
    if (find_builder(s))
        environments_check(s->worker, find_builder(s), false);
    environments_check(s->worker, listed,
                       !environments_condition(s->worker, listed)->is_broken && blames_environment(s));
}

static enum step ask_if_suspect(const struct slot *s)
{
    json_t *learned = learn(s);
    bool    is_suspect = json_object_size(learned) || has_disk_error(s) ||
                      (has_environment(s) && environments_condition(s->worker, find_listed(s))->is_broken);

    json_decref(learned);
    return is_suspect ? STEP_FIT : s->fit.next;
}

enum step fit_before_claim(struct slot *s, enum step next)
{
    s->fit.next = next;
    return STEP_FIT;
}

/* A job that does not import the missing module succeeds in a broken environment. So the store lets it try, unless a
 * fitting worker lives. */
enum step fit_before_run(struct slot *s)
{
    const char             *abi = s->delivery->msg->options[JOB_OPTION_abi];
    const struct condition *here;
    struct fault            why;

    if (!has_environment(s))
        return STEP_FETCH;
    here = environments_condition(s->worker, find_listed(s));
    s->fit.next = STEP_FETCH;
    if (abi && here->is_probing)
        return await_probe(s);
    if (abi && strcmp(text_or(here->entry, "abi", abi), abi) != 0) {
        need_set(&s->fit.need, NEED_ABI, abi);
        fault_set(&why, ERR_PARAM, "%s%s, and the Python of this worker is %s. Start a worker that has it",
                  is_build(s) ? PACKAGES_ARE_FOR : "the job is tied to ", abi, text_of(here->entry, "abi"));
        return attempt_fail(s, &why);
    }
    return here->is_broken && !s->fit.may_try ? STEP_FIT : STEP_FETCH;
}

enum step fit_after_run(struct slot *s, enum step next)
{
    bool has_error = next == STEP_FAIL || s->done.report.raised || disk_report_of(s).is_suspect || misses_exec(s);

    s->fit.next = next;
    if (!has_error || !s->fit.is_decoded || !rerun_is_allowed(s, RERUN_NEED))
        return next;
    suspect_disks(s);
    if (has_failed(s)) /* the disks are checked without them, and no transfer may end in PROBE or FIT */
        slot_drop_files(s);
    check_environment(s);
    return is_probing(s) ? await_probe(s) : ask_if_suspect(s);
}

enum step fit_probe(struct slot *s)
{
    if (!is_probing(s))
        return s->fit.next == STEP_FETCH ? STEP_FETCH : ask_if_suspect(s);
    s->again_ms = mono_ms(); /* at the next tick */
    return STEP_PROBE;
}

/* ---- the store's advice ---- */

static enum step resume(struct slot *s)
{
    if (is_misplaced(s) || (has_failed(s) && s->blob_wait.has_given_up)) /* the record or the disk has changed since */
        return STEP_HAND_BACK;
    if (s->fit.next != STEP_CLAIM) {
        s->fit.may_try = true;
        return s->fit.next == STEP_FETCH && s->worker->phase != PHASE_SERVING ? STEP_HAND_BACK : s->fit.next;
    }
    if (s->claim_mode == CLAIM_CANNOT_RUN) /* the job has just ended; the next claim finds that out */
        return slot_defer(s, 0);
    s->claim_mode = CLAIM_FIRST;
    return STEP_CLAIM;
}

static void on_advice(void *ctx, const struct store_reply *reply)
{
    struct slot *s = ctx;

    s->is_asked = false;
    if (s->worker->phase == PHASE_ENDED)
        return;
    if (reply->answer != STORE_OK) {
        slot_stall(s);
    } else if (reply->advice == ADVICE_CONTINUE) {
        slot_go(s, resume(s));
    } else {
        s->fit.advice = reply->advice;
        s->fit.wait_ms = reply->wait_ms;
        s->lease_epoch = reply->epoch;
        if (s->claimed_ms && s->fit.is_counted)
            rerun_count(s, s);
        if (s->claimed_ms)
            log_event(EVENT_JOB_PASSED_ON, SLOT_JOB(s), LOG_TEXT("worker", s->worker->id),
                      LOG_TEXT("reason", reply->detail));
        slot_go(s, s->claimed_ms ? STEP_PASS : fit_pass_message(s));
    }
}

static void ask(struct slot *s, store_fn *answer)
{
    struct worker *w = s->worker;
    bool           has_run = s->claimed_ms && s->fit.next != STEP_FETCH;
    json_t        *question =
        json_pack("{s:o, s:o, s:i, s:I, s:I, s:b, s:b}", "learned", has_run ? learn(s) : json_object(), "disks",
                  disks_describe(w), "slots", w->slot_count, "slot_memory", (json_int_t)w->slot_bytes, "unfit_ms",
                  (json_int_t)w->settings->unfit_s * 1000, "has_lanes", lanes_in_use(w, s->delivery->kind),
                  "awaits_slots", s->fit.next == STEP_AWAIT);
    char *text;

    if (attempt_kind(s)->runs_programs)
        json_object_set(question, "offer", environments_offer(w));
    s->fit.is_counted = has_run && is_disk_error_counted(s);
    if (has_run && has_disk_error(s))
        json_object_set_new(question, "disk_error", describe_disk_error(s));
    text = json_dumps(question, JSON_COMPACT);
    store_unfit(w->store, s->delivery->msg, w->id, w->host, text, answer, s);
    free(text);
    json_decref(question);
}

enum step fit_ask(struct slot *s)
{
    s->is_asked = true;
    ask(s, on_advice);
    return STEP_FIT;
}

/* A reserver still has the same job: another would first need an answer, and answers come in order. */
static void on_polled(void *ctx, const struct store_reply *reply)
{
    struct slot *s = ctx;

    if (s->worker->reserver != s || reply->answer != STORE_OK || reply->advice == ADVICE_CONTINUE)
        return;
    s->worker->reserver = NULL;
    on_advice(s, reply);
}

void fit_poll(struct slot *s)
{
    s->fit.next = STEP_AWAIT;
    ask(s, on_polled);
}

enum step fit_pass_message(struct slot *s)
{
    account_slots(s);
    s->claimed_ms = 0; /* it does not count as a job of this worker */
    if (s->fit.advice == ADVICE_DELAY) {
        s->rung = retry_rung_within(s->fit.wait_ms);
        s->copy_reason = COPY_DELAY;
        return STEP_COPY;
    }
    /* Before the message goes back, or it would come here again. */
    consumers_rest(s->worker, s->delivery, s->fit.wait_ms, s->fit.advice == ADVICE_REQUEUE);
    s->copy_reason = COPY_RESUME;
    return s->fit.advice == ADVICE_REQUEUE ? STEP_RETURN : STEP_COPY;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* beat.c - once a second: who this worker is and what it measured.
 *
 * Samples are told by their difference; those of a beat
 * without an answer are told again with the next one.
 */
#include "worker/report/beat.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/job/bundle.h"
#include "worker/contact.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/report/load.h"
#include "worker/report/watch.h"
#include "worker/slot/attempt.h"
#include "worker/slot/bundle.h"
#include "worker/slot/disks.h"
#include "worker/slot/multislot.h"
#include "worker/slot/slot.h"
#include "worker/slot/successor.h"

#define BEAT_MS 1000
#define WORKERS_MAX 10000 /* more slots would make no other tiles */
#define POD_SLOTS 4       /* of a worker in k8s/base */

struct beat {
    struct counters told; /* with the beat under way */
    bool            is_asked;
    int64_t         beat_ms;
    struct load     load;
    struct buf      json, samples, slots, profile;
};

/* ---- a beat -------------------------------------------------------------------- */

static void write_histogram(struct buf *out, const char *what, const char *kind, const struct histogram *h)
{
    size_t before = out->len;

    for (int i = 0; i <= HISTOGRAM_BOUNDS; i++) {
        char bound[HISTOGRAM_LABEL_BYTES];

        if (!h->buckets[i])
            continue;
        buf_printf(out, "%s[\"%s:%s\",%d,%" PRId64 "],", out->len ? "" : "[", what, kind, histogram_coarse_bucket(i),
                   h->buckets[i]);
        if (histogram_is_part(i)) {
            histogram_label(i, bound);
            buf_printf(out, "[\"" HISTOGRAM_FINE_PREFIX "%s:%s\",\"%s\",%" PRId64 "],", what, kind, bound,
                       h->buckets[i]);
        }
    }
    if (out->len > before)
        buf_printf(out, "[\"%s:%s\",\"sum\",%.6f],", what, kind, h->sum);
}

static void write_count(struct buf *out, const char *what, int64_t count)
{
    if (count > 0)
        buf_printf(out, "%s[\"%s\",\"count\",%" PRId64 "],", out->len ? "" : "[", what, count);
}

static void write_samples(const struct worker *w, const struct counters *n, struct buf *out)
{
    out->len = 0;
    for (int i = 0; i < w->kind_count; i++) {
        write_histogram(out, "wait", w->kind_names[i], &n->wait[i]);
        if (n->shared[i] > 0)
            buf_printf(out, "%s[\"%s\",\"shared\",%.6f],", out->len ? "" : "[", w->kind_names[i], n->shared[i]);
        write_histogram(out, "run", w->kind_names[i], &n->run[i]);
    }
    write_count(out, "dead", n->dead);
    write_count(out, "unverified", n->unverified);
    if (out->len > 0)
        out->data[out->len - 1] = ']'; /* was the last comma */
    buf_append(out, "", 1);
}

/* How many consumers there are at the kind's queue, for how long no message of it but those of running jobs, and how
 * many jobs wait here or are in bundles, without a claim. */
static void write_queue(const struct worker *w, int kind, struct buf *out)
{
    int64_t quiet_ms = successor_has_rescues(w) ? 0 : mono_ms() - w->active_ms[kind];
    int     consumers = 0, held = bundles_count_held(w, kind) + successor_count_held(w, kind);

    for (const struct channel *c = w->channels; c < w->channels + w->channel_count; c++) {
        consumers += c->state == CHANNEL_CONSUMING && c->kind == kind;
        if (c->held && delivery_kind(w, c->held) == kind) /* a held bundle is unread, and counts as a full one */
            held += delivery_is_bundle(w, c->held) ? BUNDLE_JOBS_MAX : 1;
    }
    for (const struct slot *s = w->slots; s; s = s->next)
        if (s->delivery && s->delivery->kind == kind && !attempt_is_at_work(s)) {
            quiet_ms = 0;
            held += s->step == STEP_AWAIT;
        }
    if (held)
        quiet_ms = 0;
    buf_printf(out, "%s\"%s\":{\"consumers\":%d,\"quiet_ms\":%" PRId64 ",\"held\":%d}", kind ? "," : "",
               w->queue_names[kind], consumers, quiet_ms, held);
}

static void write_kinds(const struct worker *w, struct buf *out)
{
    if (!pool_is_default(w->settings->pool))
        buf_printf(out, ",\"pool\":\"%s\"", w->settings->pool);
    buf_text(out, ",\"kinds\":[");
    for (int i = 0; i < w->kind_count; i++)
        buf_printf(out, "%s\"%s\"", i ? "," : "", w->kind_names[i]);
    buf_text(out, "]");
}

static void write_placement(const struct worker *w, struct buf *out)
{
    buf_text(out, getenv("KUBERNETES_SERVICE_HOST") ? ",\"in_pod\":true" : "");
    if (w->settings->is_resident)
        buf_printf(out, ",\"resident\":%d", watch_is_ready(w) ? w->slot_count : 0);
}

static void write_profile(const struct worker *w, struct buf *out)
{
    out->len = 0;
    buf_printf(out, "{\"slots\":%d,\"slot_memory\":%" PRId64 ",\"drained\":%s", w->slot_count, w->slot_bytes,
               w->is_drained ? "true" : "false");
    write_placement(w, out);
    write_kinds(w, out);
    disks_put_broken(w, out);
    buf_append(out, "}", 2);
}

/* value is taken. */
static void write_member(const char *name, json_t *value, struct buf *out)
{
    char *text = json_dumps(value, JSON_COMPACT);

    buf_printf(out, ",\"%s\":%s", name, text);
    free(text);
    json_decref(value);
}

static void write_condition(const struct worker *w, struct buf *out)
{
    json_t *lacks = json_array(), *of_offer = w->lacks ? json_loads(w->lacks, 0, NULL) : NULL;

    disks_add_lacks(w, lacks);
    json_array_extend(lacks, of_offer);
    json_decref(of_offer);
    write_member("lacks", lacks, out);
    write_member("disks", disks_describe(w), out);
}

static void write_self(const struct worker *w, struct buf *out)
{
    out->len = 0;
    buf_text(out, "{\"id\":");
    buf_json(out, w->id);
    buf_text(out, ",\"host\":");
    buf_json(out, w->host);
    buf_text(out, ",\"version\":\"" MILLRACE_VERSION "\"");
    load_put(&w->beat->load, out);
    buf_text(out, w->is_drained ? ",\"drained\":true" : ",\"drained\":false");
    write_placement(w, out);
    write_condition(w, out);
    buf_printf(out, ",\"reserved\":%d", multislot_count_waiting(w));
    buf_printf(out,
               ",\"pid\":%d,\"slots\":%d,\"slot_memory\":%" PRId64 ",\"busy\":%d,\"draining\":%s,\"started\":\"%s\"",
               (int)getpid(), w->slot_count, w->slot_bytes, worker_busy(w),
               w->phase == PHASE_SERVING ? "false" : "true", w->started);
    write_kinds(w, out);
    buf_printf(out, ",\"output\":%s,\"queues\":{", w->settings->output_max ? "true" : "false");
    for (int i = 0; i < w->kind_count; i++)
        write_queue(w, i, out);
    buf_append(out, "}}", 3);
}

static void write_more_slots(const struct slot *s, struct buf *out)
{
    char *const *options = s->delivery->msg->options;
    size_t       before = out->len;

    if (!options[JOB_OPTION_cores] && !options[JOB_OPTION_memory])
        return;
    for (const struct slot *other = s->worker->slots; other; other = other->next)
        if (other->step == STEP_RESERVED && other->reserved_by == s)
            buf_printf(out, "%s%d", out->len > before ? "," : ",\"more_slots\":[", other->index);
    buf_text(out, out->len > before ? "]" : "");
}

/* What runs, by slot: from the claim until the store knows how the attempt ended. */
static void write_slots(const struct worker *w, struct buf *out)
{
    out->len = 0;
    buf_text(out, "[");
    for (const struct slot *s = w->slots; s; s = s->next) {
        char since[WALL_TEXT_BYTES];

        if (!step_has(s->step, IS_LISTED))
            continue;
        wall_format(s->lease.started_ms, since);
        buf_printf(out, "%s{\"slot\":%d,\"id\":\"%s\",\"kind\":\"%s\",\"since\":\"%s\"", out->len > 1 ? "," : "",
                   s->index, s->delivery->msg->id, attempt_kind(s)->name, since);
        write_more_slots(s, out);
        if (s->delivery->msg->options[JOB_OPTION_sender]) {
            buf_text(out, ",\"sender\":");
            buf_json(out, s->delivery->msg->options[JOB_OPTION_sender]);
        }
        buf_text(out, "}");
    }
    buf_append(out, "]", 2);
}

int beat_fleet_slots(const struct worker *w, int64_t workers)
{
    int each = w->settings->is_resident && w->slot_count < POD_SLOTS ? POD_SLOTS : w->slot_count;

    return each * (int)(workers < WORKERS_MAX ? workers : WORKERS_MAX);
}

static void on_told(void *ctx, const struct store_reply *reply)
{
    struct worker *w = ctx;
    struct beat   *b = w->beat;

    b->is_asked = false;
    if (reply->answer == STORE_OK)
        contact_on_beat(w, reply->now_ms);
    if (reply->answer != STORE_OK)
        counters_add(&w->counters, &b->told);
    else if (reply->workers > 0)
        w->share.slots = beat_fleet_slots(w, reply->workers);
    if (reply->answer == STORE_OK && w->phase == PHASE_SERVING)
        consumers_set_paused(w, reply->data);
    if (reply->answer == STORE_OK && reply->is_drained && !w->is_drained) {
        slots_drain(w);
        b->beat_ms = 0; /* the client waits until a beat confirms it */
    }
}

bool beat_is_due(const struct worker *w, int64_t now_ms)
{
    return now_ms >= w->beat->beat_ms && !w->beat->is_asked && w->phase < PHASE_LEAVING && store_is_up(w->store);
}

void beat_send(struct worker *w, int64_t now_ms)
{
    struct beat *b = w->beat;

    b->beat_ms = now_ms + BEAT_MS;
    b->told = w->counters;
    w->counters = (struct counters){0};
    load_update(&b->load, now_ms);
    write_self(w, &b->json);
    write_samples(w, &b->told, &b->samples);
    write_slots(w, &b->slots);
    write_profile(w, &b->profile);
    b->is_asked = true;
    store_beat(w->store, w->id, b->json.data, b->samples.data, b->slots.data, b->profile.data, worker_busy(w), on_told,
               w);
}

/* ---- life ------------------------------------------------------------------------ */

void beat_open(struct worker *w)
{
    w->beat = xcalloc(1, sizeof *w->beat);
    load_init(&w->beat->load);
    worker_set_served(w, 0); /* a ready file that a killed predecessor left says nothing */
}

void beat_close(struct worker *w)
{
    worker_set_served(w, 0);
    if (!w->beat)
        return;
    load_fini(&w->beat->load);
    buf_free(&w->beat->json);
    buf_free(&w->beat->samples);
    buf_free(&w->beat->slots);
    buf_free(&w->beat->profile);
    free(w->beat);
    w->beat = NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* capacity.c - which kinds the workers take that live now, so that a job for which there is none can say so.
 *
 * Workers tell the store each second who they are. It is asked when somebody looks at a job that waits, or at /readyz,
 * and at most once a second.
 */
#include "api/queue/capacity.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "common/clock.h"

#define FRESH_MS 1000
#define STALE_MS 5000 /* older news are none */
#define LATE_MS 200   /* a store that owes an answer for so long keeps nobody here waiting */

struct curious {
    struct curious *next;
    capacity_fn    *fn;
    void           *ctx;
};

struct capacity {
    struct gateway *gw;
    int             workers; /* -1: not known */
    json_t         *each;    /* owned: them, as they describe themselves; NULL: not known yet */
    bool            is_taken[KIND_COUNT];
    int64_t         waiting[KIND_COUNT];   /* jobs */
    int64_t         paused_ms[KIND_COUNT]; /* wall: since when the kind is paused; 0: it is not */
    int64_t         known_ms;              /* mono */
    struct curious *curious;
};

void capacity_start(struct gateway *gw)
{
    struct capacity *s = gw->capacity = xcalloc(1, sizeof *s);

    s->gw = gw;
    s->workers = -1;
}

void capacity_stop(struct gateway *gw)
{
    json_decref(gw->capacity->each);
    free(gw->capacity);
}

static bool takes(const json_t *worker, int kind)
{
    const json_t *name;
    size_t        i;

    json_array_foreach(json_object_get(worker, "kinds"), i, name)
    {
        if (json_is_string(name) && kind_find(json_string_value(name)) == kind)
            return true;
    }
    return false;
}

void capacity_note(struct capacity *s, const json_t *stats)
{
    const json_t *workers = json_object_get(stats, "workers"), *worker, *name;
    size_t        i, k;

    memset(s->is_taken, 0, sizeof s->is_taken);
    json_array_foreach(workers, i, worker)
    {
        json_array_foreach(json_object_get(worker, "kinds"), k, name)
        {
            int kind = kind_find(json_is_string(name) ? json_string_value(name) : "");

            if (kind >= 0)
                s->is_taken[kind] = true;
        }
    }
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        const json_t *counts = json_object_get(json_object_get(stats, "kinds"), kinds[kind]->name);

        s->waiting[kind] = json_integer_value(json_object_get(counts, "pending")) -
                           json_integer_value(json_object_get(counts, "delayed")) +
                           json_integer_value(json_object_get(counts, "retrying"));
        s->paused_ms[kind] = json_integer_value(json_object_get(counts, "paused"));
    }
    s->workers = (int)json_array_size(workers);
    json_decref(s->each);
    s->each = json_incref(json_object_get(stats, "workers"));
    s->known_ms = mono_ms();
}

static void on_stats(void *ctx, const struct store_reply *reply)
{
    struct capacity *s = ctx;
    json_t          *stats = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, NULL) : NULL;
    struct curious  *each = s->curious, *next;

    if (stats)
        capacity_note(s, stats);
    else
        s->workers = -1;
    json_decref(stats);
    s->curious = NULL;
    for (; each; each = next) {
        next = each->next;
        each->fn(each->ctx);
        free(each);
    }
}

void capacity_ask(struct capacity *s, capacity_fn *fn, void *ctx)
{
    struct curious *one;

    if ((s->workers >= 0 && mono_ms() - s->known_ms < FRESH_MS) || s->gw->is_stopping || !store_is_up(s->gw->store) ||
        store_is_late(s->gw->store, LATE_MS)) {
        fn(ctx);
        return;
    }
    one = xcalloc(1, sizeof *one);
    *one = (struct curious){s->curious, fn, ctx};
    s->curious = one;
    if (!one->next)
        store_stats(s->gw->store, on_stats, s);
}

static bool is_known(const struct capacity *s) { return s->workers >= 0 && mono_ms() - s->known_ms < STALE_MS; }

bool capacity_is_too_large(const json_t *workers, int kind, const char *cores, const char *memory, struct fault *why)
{
    const json_t *worker;
    int64_t       most = 0, needed = 0;
    size_t        i;

    json_array_foreach(workers, i, worker)
    {
        int64_t slots = json_integer_value(json_object_get(worker, "slots"));
        int64_t takes_slots =
            job_options_slots(cores, memory, json_integer_value(json_object_get(worker, "slot_memory")));

        if (!takes(worker, kind))
            continue;
        if (takes_slots <= slots)
            return false;
        if (slots > most) {
            most = slots;
            needed = takes_slots;
        }
    }
    if (most)
        (void)fault_set(why, ERR_PARAM, "it takes %lld slots of one worker, and the largest that runs has %lld",
                        (long long)needed, (long long)most);
    return most > 0;
}

enum err capacity_check(const struct capacity *s, int kind, const struct msg *m, struct fault *why)
{
    const char *cores = m->options[JOB_OPTION_cores], *memory = m->options[JOB_OPTION_memory];

    return is_known(s) && capacity_is_too_large(s->each, kind, cores, memory, why) ? ERR_PARAM : ERR_OK;
}

void capacity_put_reason(const struct capacity *s, int kind, struct buf *out)
{
    if (kind >= 0 && is_known(s) && s->paused_ms[kind]) {
        buf_printf(out, ",\"blocked\":{\"code\":\"paused\",\"detail\":\"the kind %s is paused\"}", kinds[kind]->name);
        return;
    }
    if (kind < 0 || !is_known(s) || s->is_taken[kind])
        return;
    buf_text(out, ",\"blocked\":{\"code\":\"no-worker\",\"detail\":\"");
    if (s->workers)
        buf_printf(out, "no worker takes jobs of the kind %s now; the fleet's workers take others", kinds[kind]->name);
    else
        buf_text(out, "no worker runs now");
    buf_text(out, "\"}");
}

void capacity_put_missing(const struct capacity *s, struct buf *out)
{
    int count = 0;

    for (int kind = 0; is_known(s) && kind < KIND_COUNT; kind++)
        if (s->waiting[kind] && !s->is_taken[kind])
            buf_printf(out, "%s\"%s\"", count++ ? "," : ",\"no_worker_for\":[", kinds[kind]->name);
    buf_text(out, count ? "]" : "");
}

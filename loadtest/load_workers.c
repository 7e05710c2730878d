/* SPDX-License-Identifier: Apache-2.0 */
/* load_workers.c - sends to Redis what the workers of a large fleet send while all their slots run long jobs.
 *
 *   load_workers URL FILE WORKERS SLOTS
 *
 * FILE is JSON: `beat`, `kinds`, `profile` and `offer` of a real worker, and packed `messages` of jobs, of
 * which each slot claims one. Each line of stdin is a command, and is echoed when it is done: `steady` simulates a
 * second in which only each job's CPU time grows, `changing` one in which its peak memory grows too, and `beat` sends
 * only each worker's heartbeat.
 *
 * Each of the first 1,000 workers has its own connection, and their ticks are spread evenly. A tick waits for the
 * answers to the one before, so a simulated second takes longer if Redis cannot keep up.
 */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/log.h"
#include "common/store/store_worker.h"
#include "common/store/tally.h"
#include "loadtest/tool.h"

#define TICKS 4              /* a second, as in worker/main.c */
#define UNUSED_KIND_TICKS 12 /* as in worker/inbox/lanes.c */
#define STORES_MAX 1000
#define SLOTS_MAX 1024
#define KINDS_MAX 16
#define CONNECT_US 60000000

struct worker {
    struct store *store;
    char         *name;
    struct buf    jobs; /* for the beat */
    struct lease *leases;
};

struct fleet {
    const char    *url;
    json_t        *sample, *kinds;
    struct worker *workers;
    int            worker_count, slots, pending, tick;
    bool           is_changing;
};

static const char *sampled(const struct fleet *f, const char *name)
{
    return json_string_value(json_object_get(f->sample, name));
}

static void on_answer(void *ctx, const struct store_reply *reply)
{
    if (reply->answer != STORE_OK && reply->answer != STORE_RUN && reply->answer != STORE_MINE)
        tool_die("the store gave the answer %d of enum store_answer", reply->answer);
    ((struct fleet *)ctx)->pending--;
}

/* The context for one more call. */
static void *expect(struct fleet *f)
{
    f->pending++;
    return f;
}

static void await_answers(const struct fleet *f)
{
    while (f->pending)
        uv_run(uv_default_loop(), UV_RUN_ONCE);
}

/* ---- a worker ---- */

static void on_renewed(void *ctx, const struct store_reply *reply)
{
    on_answer(ctx, reply);
    if (memchr(reply->data, STORE_JOB_SKIPPED, reply->data_len))
        tool_die("a lease was not renewed");
}

static void renew(struct fleet *f, const struct worker *w)
{
    struct store_renewal renewals[SLOTS_MAX];

    if (f->slots < 1)
        return;
    for (int i = 0; i < f->slots; i++)
        renewals[i] = (struct store_renewal){.lease = &w->leases[i], .is_same = f->tick > 0 && !f->is_changing};
    store_renew_all(w->store, renewals, (size_t)f->slots, on_renewed, expect(f));
}

static void beat(struct fleet *f, const struct worker *w)
{
    store_beat(w->store, w->name, sampled(f, "beat"), "", w->jobs.data, sampled(f, "profile"), f->slots, on_answer,
               expect(f));
}

static void offer(struct fleet *f, const struct worker *w)
{
    store_offer(w->store, w->name, sampled(f, "offer"), on_answer, expect(f));
}

static void report_lanes(struct fleet *f, const struct worker *w, int tick)
{
    struct store_lane lanes[KINDS_MAX] = {0};
    size_t            count = 0;

    for (size_t i = 0; i < json_array_size(f->kinds) && i < KINDS_MAX; i++) {
        const char *kind = json_string_value(json_array_get(f->kinds, i));
        bool        is_used = strcmp(kind, w->leases->msg->kind) == 0;

        if (is_used || tick % UNUSED_KIND_TICKS < TICKS)
            lanes[count++] = (struct store_lane){kind, 0, is_used ? 1000 * f->slots : 0, -1};
    }
    store_lanes_report(w->store, w->name, f->slots, lanes, count, on_answer, expect(f));
}

static void account(struct fleet *f, const struct worker *w)
{
    for (struct lease *l = w->leases; l < w->leases + f->slots; l++) {
        l->cpu_ms += 997;
        l->peak_bytes += f->is_changing ? 4096 : 0;
        store_tally(w->store, l->msg->options[JOB_OPTION_sender], USE_CPU_US, 997000);
        store_tally(w->store, l->msg->options[JOB_OPTION_sender], USE_SLOT_MS, 1000);
    }
    while (store_tally_flush(w->store))
        uv_run(uv_default_loop(), UV_RUN_ONCE);
}

/* Like worker/main.c, makes all calls of a second in one tick. */
static void run_tick(struct fleet *f, const struct worker *w, int tick)
{
    if (tick % TICKS != 1)
        return;
    renew(f, w);
    offer(f, w);
    beat(f, w);
    report_lanes(f, w, tick);
    account(f, w);
    await_answers(f);
}

static char *name_of(int number)
{
    char name[64];

    snprintf(name, sizeof name, "simulated-worker-%d-1800000000", number);
    return xstrdup(name);
}

/* A job keeps its owner in every run of this program, so that a later run gets the same claim. */
static void claim(struct fleet *f, const struct worker *w, struct lease *l, int number)
{
    const json_t *packed = json_array_get(json_object_get(f->sample, "messages"), (size_t)number);
    struct msg   *m;
    struct fault  why;

    if (!packed || msg_unpack(json_string_value(packed), json_string_length(packed), &m, &why))
        tool_die("message %d is missing or damaged", number);
    *l = (struct lease){.msg = m, .owner = name_of(number)};
    store_claim(w->store, l, CLAIM_FIRST, on_answer, expect(f));
}

static struct store *connect_store(const char *url)
{
    struct store_config config = {.url = url, .retention_ms = 86400000, .lease_ms = 15000, .attempts_max = 3};
    struct store       *store;
    struct fault        why;
    int64_t             end_us = tool_mono_us() + CONNECT_US;

    if (store_open(uv_default_loop(), &config, NULL, NULL, &store, &why))
        tool_die("%s", why.detail);
    while (!store_is_up(store) && tool_mono_us() < end_us)
        uv_run(uv_default_loop(), UV_RUN_ONCE);
    if (!store_is_up(store))
        tool_die("Redis does not answer; it and this program need `ulimit -n` above %d", STORES_MAX);
    return store;
}

static void start_worker(struct fleet *f, int number)
{
    struct worker *w = &f->workers[number];
    char           since[WALL_TEXT_BYTES];

    wall_format(wall_ms(), since);
    w->store = number < STORES_MAX ? connect_store(f->url) : f->workers[number % STORES_MAX].store;
    w->name = name_of(number);
    w->leases = xcalloc((size_t)f->slots, sizeof *w->leases);
    buf_text(&w->jobs, "[");
    for (int i = 0; i < f->slots; i++) {
        struct lease *l = &w->leases[i];

        claim(f, w, l, number * f->slots + i);
        buf_printf(&w->jobs, "%s{\"slot\":%d,\"id\":\"%s\",\"kind\":\"%s\",\"since\":\"%s\",\"sender\":\"%s\"}",
                   i ? "," : "", i, l->msg->id, l->msg->kind, since, l->msg->options[JOB_OPTION_sender]);
    }
    buf_append(&w->jobs, "]", 2);
    await_answers(f);
    for (int i = 0; i < f->slots; i++) { /* each job has its own numbers, which Lua cannot share */
        w->leases[i].cpu_ms = 60000 + 7 * (number * f->slots + i);
        w->leases[i].peak_bytes = w->leases[i].cpu_ms * 4096;
    }
}

/* ---- the fleet ---- */

static void run_second(struct fleet *f)
{
    int64_t start_us = tool_mono_us(), count = (int64_t)TICKS * f->worker_count;

    for (int i = 0; i < count; i++) {
        int     number = i % f->worker_count;
        int64_t early_us;

        run_tick(f, &f->workers[number], f->tick + i / f->worker_count + number);
        early_us = start_us + (i + 1) * INT64_C(1000000) / count - tool_mono_us();
        if (early_us > 0)
            usleep((useconds_t)early_us);
    }
    f->tick += TICKS;
}

static void run_beats(struct fleet *f)
{
    for (int i = 0; i < f->worker_count; i++)
        beat(f, &f->workers[i]);
    await_answers(f);
}

int main(int argc, char **argv)
{
    static struct fleet f; /* lives until the exit */
    char                line[16];

    if (argc != 5)
        tool_die("usage: load_workers URL FILE WORKERS SLOTS");
    log_open("load_workers", LOG_WARN);
    f.sample = json_load_file(argv[2], 0, NULL);
    f.kinds = json_object_get(f.sample, "kinds");
    if (!f.kinds)
        tool_die("%s is not a sample of a worker", argv[2]);
    f.worker_count = (int)tool_number("WORKERS", argv[3], 1, 100000);
    f.slots = (int)tool_number("SLOTS", argv[4], 1, SLOTS_MAX);
    f.workers = xcalloc((size_t)f.worker_count, sizeof *f.workers);
    f.url = argv[1];
    for (int i = 0; i < f.worker_count; i++)
        start_worker(&f, i);
    while (fgets(line, sizeof line, stdin)) {
        uv_update_time(uv_default_loop());
        f.is_changing = strcmp(line, "changing\n") == 0;
        if (strcmp(line, "beat\n") == 0)
            run_beats(&f);
        else
            run_second(&f);
        fputs(line, stdout);
        fflush(stdout);
    }
    return 0;
}

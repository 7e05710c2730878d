/* SPDX-License-Identifier: Apache-2.0 */
/* main.c - millrace-worker: takes jobs from RabbitMQ, has them computed by its
 * executors, and settles them in Redis. It never computes itself, so leases
 * and heartbeats go on while all its CPUs are busy.
 */
#include <malloc.h>
#include <signal.h>
#include <string.h>
#include <sys/random.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/net/health.h"
#include "common/net/moved.h"
#include "common/store/tally.h"
#include "worker/contact.h"
#include "worker/dispatch.h"
#include "worker/environments.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/inbox/prefetch.h"
#include "worker/leave.h"
#include "worker/parts.h"
#include "worker/report/beat.h"
#include "worker/report/offer.h"
#include "worker/report/watch.h"
#include "worker/slot/attempt.h"
#include "worker/slot/bundle.h"
#include "worker/slot/disks.h"
#include "worker/slot/interrupt.h"
#include "worker/slot/memory.h"
#include "worker/slot/move.h"
#include "worker/slot/outage.h"
#include "worker/slot/output.h"
#include "worker/slot/overcommit.h"
#include "worker/slot/simd.h"
#include "worker/slot/slot.h"
#include "worker/slot/staging.h"
#include "worker/slot/successor.h"

#define TICK_MS 250 /* leases, limits, stalled steps: nothing here needs it finer */
#define SWEEP_MS (60 * 1000)
#define CACHE_KEEP_MS (60 * 60 * 1000)
#define EXIT_DRAINED 10 /* supervisors do not restart after this status */

/* ---- what comes in --------------------------------------------------------------- */

static bool is_ours(const struct worker *w, pid_t pid)
{
    for (int i = 0; i < w->slot_count; i++)
        for (int program = 0; program < PROGRAM_COUNT; program++)
            if (w->slots[i].children[program].pid == pid)
                return true;
    return environments_has_child(w, pid);
}

/* As the first process of a container we inherit what executors that were killed leave behind. One of ours that ended
 * just now is met again with its own signal. */
static void reap_strangers(const struct worker *w)
{
    siginfo_t ended = {0};

    while (waitid(P_ALL, 0, &ended, WEXITED | WNOHANG | WNOWAIT) == 0 && ended.si_pid && !is_ours(w, ended.si_pid)) {
        waitpid(ended.si_pid, NULL, 0);
        ended.si_pid = 0;
    }
}

static void on_signal(uv_signal_t *handle, int number)
{
    struct worker *w = handle->data;

    if (number == SIGCONT) {
        w->sigcont_ms = mono_ms();
        return;
    }
    if (number != SIGCHLD) {
        leave_on_signal(w, mono_ms());
        return;
    }
    for (int i = 0; i < w->slot_count; i++)
        for (int program = 0; program < PROGRAM_COUNT; program++)
            child_reap(&w->slots[i].children[program], mono_ms());
    environments_reap(w);
    reap_strangers(w);
}

static void on_swept(void *ctx, enum err e, const char *const *names, size_t count)
{
    (void)ctx, (void)names, (void)count;
    if (e)
        log_event(EVENT_CACHE_NOT_SWEPT, LOG_TEXT("error", err_code(e)));
}

static void sweep(struct worker *w, int64_t now_ms)
{
    if (now_ms < w->sweep_ms)
        return;
    w->sweep_ms = now_ms + SWEEP_MS;
    if (w->blobs && w->settings->blob_url[0]) /* only the private cache; a gateway sweeps a shared directory */
        blob_sweep(w->blobs, CACHE_KEEP_MS, 0, on_swept, w);
    malloc_trim(0); /* free() returns only the end of the heap, so the gaps that a burst leaves would stay resident */
}

/* All periodic calls go with the heartbeat: Redis then reads, syncs and answers once a second for this worker. Each also
 * has its own interval, for when a heartbeat is late. */
static void report(struct worker *w, int64_t now_ms, bool with_beat)
{
    if (with_beat)
        w->offer_ms = w->lanes_ms = now_ms;
    offer_tick(w, now_ms);
    if (with_beat)
        beat_send(w, now_ms);
    lanes_tick(w, now_ms);
    if (with_beat)
        store_tally_flush(w->store);
}

static void on_tick(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    int64_t        now_ms = mono_ms();
    bool           with_beat = beat_is_due(w, now_ms);

    outage_tick(w, now_ms);
    disks_tick(w, now_ms);
    simd_tick(w, now_ms);
    for (struct slot *s = w->slots; s; s = s->next) {
        slot_tick(s, now_ms);
        output_tick(s, now_ms);
    }
    overcommit_tick(w);
    attempts_renew(w, now_ms, with_beat);
    bundles_tick(w, now_ms);
    if (now_ms >= w->depths_due_ms)
        slots_end_wait(w);
    consumers_tick(w, now_ms);
    prefetch_tick(w);
    successor_tick(w);
    move_tick(w);
    staging_tick(w, now_ms);
    environments_tick(w, now_ms);
    report(w, now_ms, with_beat);
    watch_tick(w, now_ms);
    sweep(w, now_ms);
    worker_restore_ready_file(w);
    leave_tick(w, now_ms);
}

static void on_store(void *ctx, bool is_up)
{
    if (!is_up) {
        contact_on_store_lost(ctx);
        return;
    }
    slots_wake(ctx);
    consumers_tick(ctx, mono_ms());
    offer_tick(ctx, mono_ms());
}

static const struct store_events store_events = {.state = on_store};

/* ---- the start -------------------------------------------------------------------- */

/* After the poll, so that a claim leaves in one write with the calls that freed its slot. */
static void after_poll(uv_check_t *handle)
{
    dispatch_run(handle->data);
    leave_if_done(handle->data);
}

static void before_poll(uv_prepare_t *handle)
{
    dispatch_run(handle->data);
    leave_if_done(handle->data);
    log_flush();
}

static void start_signals_and_tick(struct worker *w)
{
    static const int numbers[] = {SIGCHLD, SIGTERM, SIGINT, SIGCONT};

    signal(SIGPIPE, SIG_IGN);
    signal(SIGIO, SIG_IGN); /* a program of this user may make us the owner of a pipe */
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        uv_signal_init(w->loop, &w->signals[i]);
        w->signals[i].data = w;
        uv_signal_start(&w->signals[i], on_signal, numbers[i]);
    }
    uv_check_init(w->loop, &w->check);
    uv_prepare_init(w->loop, &w->prepare);
    w->check.data = w->prepare.data = w;
    uv_check_start(&w->check, after_poll);
    uv_prepare_start(&w->prepare, before_poll);
    uv_timer_init(w->loop, &w->tick_timer);
    w->tick_timer.data = w;
    uv_timer_start(&w->tick_timer, on_tick, TICK_MS, TICK_MS);
}

/* The executors start first: they need longest, and do it while we connect. */
static enum err start(struct worker *w, struct fault *why)
{
    enum err e;

    e = parts_choose_kinds(w, why);
    if (!e)
        e = parts_read_commands(w, why);
    if (e)
        return e;
    parts_name_worker(w);
    if (getrandom(w->random_state, sizeof w->random_state, 0) != (ssize_t)sizeof w->random_state)
        return fault_set(why, ERR_IO, "no random numbers");
    beat_open(w);
    dispatch_open(w);
    start_signals_and_tick(w);
    interrupt_open(w);
    memory_open(w);
    environments_open(w);
    e = parts_open_slots(w, why);
    if (e)
        return e;
    e = parts_open_blobs(w, why);
    if (e)
        return e;
    disks_open(w);
    e = parts_connect_store(w, &store_events, why);
    if (e)
        return e;
    e = parts_connect_broker(w, &dispatch_broker_events, why);
    return e ? e : watch_open(w, why);
}

static void close_handle(uv_handle_t *handle, void *unused)
{
    (void)unused;
    if (!uv_is_closing(handle))
        uv_close(handle, NULL);
}

/* The broker first: acks and nacks on their way are still sent. */
static void stop(struct worker *w)
{
    w->phase = PHASE_ENDED;
    watch_close(w);
    broker_stop(w->broker);
    store_close(w->store);
    parts_close_slots(w);
    objects_close(w->objects);
    blob_store_close(w->blobs);
    successor_free_all(w);
    disks_close(w);
    beat_close(w);
    environments_close(w);
    uv_walk(w->loop, close_handle, NULL);
    uv_run(w->loop, UV_RUN_DEFAULT);
    uv_loop_close(w->loop);
    parts_free(w);
}

int main(int argc, char **argv)
{
    static const char *const extra[] = {
        "--once",    "run one job, or one bundle of small ones, then exit",
        "--health",  "ask the worker that runs with these settings (MILLRACE_PROBE_PORT) whether it lives",
        "--sandbox", "print which sandbox this host allows for sent programs, and why no stronger one",
        NULL};
    uv_loop_t       loop;
    struct settings settings;
    struct worker   w = {.loop = &loop, .settings = &settings, .list_copies = {-1, -1}};
    struct fault    why = {0};
    unsigned        found = 0;
    int             status;

    status =
        config_arguments(argc, argv, PROGRAM_WORKER, "takes jobs from RabbitMQ and has them computed", extra, &found);
    if (status >= 0)
        return status;
    if (found & 4)
        return programs_print_sandbox();
    if (config_load(&settings, &why)) {
        log_open("millrace-worker", LOG_INFO);
        log_event(EVENT_CANNOT_START, LOG_TEXT("reason", why.detail));
        return 2;
    }
    if (found & 2)
        return health_ask(settings.listen, (int)settings.probe_port, 200);
    log_open("millrace-worker", (enum log_level)settings.log_level);
    config_log(&settings, PROGRAM_WORKER);
    moved_use_file(settings.moved_file);
    w.is_once = found & 1;
    if (*settings.blob_dir)
        spawner_init(&w.spawner);
    uv_loop_init(&loop);
    if (start(&w, &why)) {
        log_event(EVENT_CANNOT_START, LOG_TEXT("reason", why.detail));
        status = 2;
    } else {
        log_event(EVENT_WORKER_STARTED, LOG_TEXT("worker", w.id), LOG_INT("slots", w.slot_count),
                  LOG_INT("threads", w.child_configs[PROGRAM_exec].threads), LOG_INT("kinds", w.kind_count),
                  LOG_TEXT("version", MILLRACE_VERSION));
        w.worked_ms = mono_ms();
        log_gather();
        uv_run(&loop, UV_RUN_DEFAULT);
        log_gather_no_more();
        status = w.is_drained ? EXIT_DRAINED : 0;
    }
    stop(&w);
    leave_log_end(&w);
    return status;
}

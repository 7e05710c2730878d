/* SPDX-License-Identifier: Apache-2.0 */
/* parts.c - what a worker is put together of: its kinds and commands, a name,
 * slots with their executors, blobs, and the connections. main.c has the order. */
#include "worker/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/job/bundle.h"
#include "common/str.h"
#include "common/textfile.h"
#include "common/sys/environment.h"
#include "common/sys/pids.h"
#include "worker/environments.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/process/cpus.h"
#include "worker/process/size.h"
#include "worker/report/beat.h"
#include "worker/slot/attempt.h"
#include "worker/slot/bundle.h"
#include "worker/slot/checkpoint.h"
#include "worker/slot/damage.h"
#include "worker/slot/data.h"
#include "worker/slot/in_place.h"
#include "worker/slot/simd.h"
#include "worker/slot/staging.h"
#include "worker/writable.h"

#define CLOSE_MS 3000 /* for the executors to exit; one that has a blob open may hang */

/* The queues of the kinds, then those of the bundles of kinds that have small jobs. */
static void name_queues(struct worker *w)
{
    memcpy(w->queue_names, w->kind_names, sizeof w->kind_names);
    w->queue_count = w->kind_count;
    pool_queue(POOL_KIND, w->settings->pool, w->pool_queue);
    for (int i = 0; i < w->kind_count; i++) {
        if (w->kind_ids[i] == KIND_ID_run)
            w->queue_names[i] = w->pool_queue;
        if (!w->kinds[i]->work_us)
            continue;
        bundle_queue(w->kind_names[i], w->bundle_names[i]);
        w->bundle_queues[i] = w->queue_count;
        w->queue_names[w->queue_count++] = w->bundle_names[i];
    }
}

enum err parts_choose_kinds(struct worker *w, struct fault *why)
{
    bool     is_wanted[KIND_COUNT] = {false};
    enum err e;

    if (*w->settings->pool && !pool_name_is_valid(w->settings->pool))
        return fault_set(why, ERR_CONFIG, "MILLRACE_POOL is '%s'; a name is " POOL_NAME_WANTED, w->settings->pool);
    programs_find(w->settings, &w->programs);
    e = programs_choose_kinds(w->settings, &w->programs, is_wanted, why);
    for (int i = 0; i < KIND_COUNT && !e; i++) {
        if (!is_wanted[i])
            continue;
        w->kinds[w->kind_count] = kinds[i];
        w->kind_names[w->kind_count] = kinds[i]->name;
        w->kind_ids[w->kind_count++] = (enum kind_id)i;
    }
    if (is_wanted[KIND_ID_run] || is_wanted[KIND_ID_command])
        pids_vary_in_container();
    name_queues(w);
    return e;
}

static enum err read_list(struct worker *w, enum list_of what, const char *path, struct fault *why)
{
    enum err e;

    prctl(PR_SET_DUMPABLE, 0); /* a program of this user may not read our environment, with its passwords */
    e = commands_copy(path, &w->list_copies[what], why);
    if (!e)
        e = commands_read_copy(what, w->list_copies[what], path, &w->lists[what], why);
    if (!e)
        e = writable_check(w->lists[what], w->settings, why);
    return e ? e : commands_check_programs(w->lists[what], why);
}

/* What commands and environments there are; a mistake in their list is found now, not by a job. */
enum err parts_read_commands(struct worker *w, struct fault *why)
{
    const struct settings *s = w->settings;
    enum err               e = ERR_OK;

    for (int i = 0; i < w->kind_count && !e; i++) {
        if (w->kind_ids[i] == KIND_ID_command)
            e = read_list(w, LIST_OF_COMMANDS, s->commands_file, why);
        if (w->kind_ids[i] == KIND_ID_run)
            e = read_list(w, LIST_OF_ENVIRONMENTS, s->environments_file, why);
    }
    return e ? e : in_place_open(w, why);
}

/* Who this worker is, for owners of leases and for people. */
void parts_name_worker(struct worker *w)
{
    int64_t now = wall_ms();
    char    text[WALL_TEXT_BYTES];

    if (gethostname(w->host, sizeof w->host) != 0)
        strcpy(w->host, "localhost");
    w->host[sizeof w->host - 1] = '\0';
    wall_format(now, text);
    snprintf(w->started, sizeof w->started, "%s", text);
    snprintf(w->id, sizeof w->id, "%s-%d-%" PRId64, w->host, (int)getpid(), now);
}

/* The executors of one slot, those of programs that our kinds need. */
static enum err open_children(struct slot *s, struct fault *why)
{
    struct worker *w = s->worker;
    enum err       e = ERR_OK;

    for (int i = 0; i < w->kind_count && !e; i++) {
        struct child *c = slot_child(s, i);

        if (!c->config)
            e = child_open(c, &w->child_configs[kind_programs[w->kind_ids[i]]], &attempt_child_events, s, why);
    }
    return e;
}

/* The main program starts at once, the others when a message needs them. */
enum err parts_open_slots(struct worker *w, struct fault *why)
{
    const struct settings *settings = w->settings;
    int                    cpus = cpus_usable("");
    const char            *home = getenv("HOME");

    if (home) /* which no sandbox may show */
        environment_put(&w->command_variables, xprintf("HOME=%s", home));
    w->slot_count = w->is_once ? 1 : settings->slots > 0 ? (int)settings->slots : cpus;
    w->slot_bytes = size_slot_bytes(settings, w->slot_count);
    size_warn_of_excess(settings, w->slot_count, cpus);
    size_raise_file_limit(w->slot_count);
    for (int i = 0; i < PROGRAM_COUNT; i++)
        w->child_configs[i] = (struct child_config){
            .loop = w->loop,
            .spawner = &w->spawner,
            .path = w->programs.path[i],
            .variable = i == PROGRAM_command ? sandbox_mode_variable(w->programs.sandbox) : "",
            .more_variables = i == PROGRAM_command ? w->command_variables : NULL,
            .lists = i == PROGRAM_command ? w->list_copies : NULL,
            .has_kernel = i == PROGRAM_exec,
            .threads = cpus > w->slot_count ? cpus / w->slot_count : 1,
            .inline_max = (uint64_t)settings->inline_max,
            .memory_max = (uint64_t)settings->memory_max,
            .recycle_jobs = settings->recycle_jobs,
            .rest_ms = settings->rest_s * 1000,
            .ringbuf_bytes = i == PROGRAM_command ? 2 * (size_t)settings->output_max : 0,
            .positions = 1,
            .sweep_ms = i == PROGRAM_command ? &w->folder_sweep_ms : NULL,
            .packages = {(uint64_t)settings->packages_max, (uint64_t)settings->packages_unpacked_max,
                         (uint64_t)settings->packages_files_max, (uint64_t)settings->packages_cache_max},
        };
    damage_init(w);
    w->slots = xcalloc((size_t)w->slot_count, sizeof *w->slots);
    consumers_open(w);
    channels_open(w, simd_open(w));
    for (int i = 0; i < w->slot_count; i++) {
        struct slot *s = &w->slots[i];
        s->worker = w;
        s->index = i;
        s->next = i + 1 < w->slot_count ? s + 1 : NULL;
        snprintf(s->owner, sizeof s->owner, "%s-%d", w->id, i);
        if (open_children(s, why))
            return why->err;
    }
    for (int i = 0; i < w->slot_count; i++)
        if (w->slots[i].children[PROGRAM_exec].config)
            (void)child_start(&w->slots[i].children[PROGRAM_exec], mono_ms()); /* a failure is tried again */
    return ERR_OK;
}

static struct tls_files tls_files_of(const struct settings *s)
{
    return (struct tls_files){s->tls_ca_file, s->tls_client_cert_file, s->tls_client_key_file};
}

enum err parts_open_blobs(struct worker *w, struct fault *why)
{
    const struct settings *settings = w->settings;
    char                  *key = NULL;
    struct blob_config     config = {.dir = settings->blob_dir,
                                     .url = settings->blob_url,
                                     .cache_bytes = settings->blob_cache_max,
                                     .patience_ms = settings->blob_patience_s * 1000,
                                     .excused_ms = &w->outage.excused_ms,
                                     .tls = tls_files_of(settings)};
    struct fault           inner;
    enum err               e = ERR_OK;

    w->share = (struct share){.memory_bytes = (uint64_t)size_tile_bytes(settings), .slots = beat_fleet_slots(w, 1)};
    if (!settings->blob_dir[0] && settings->blob_url[0])
        return fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_URL needs a directory as its cache: set MILLRACE_BLOB_DIR");
    if (!settings->blob_dir[0])
        return ERR_OK;
    if (settings->tls_gateway_ca_file[0])
        config.tls.authorities = settings->tls_gateway_ca_file;
    if (!strncmp(settings->blob_url, "https://", 8) && tls_check(&config.tls, &inner))
        return fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_URL: %s", inner.detail);
    if (settings->blob_key_file[0] && textfile_read_key(settings->blob_key_file, &key, &inner))
        return fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_KEY_FILE %s", inner.detail);
    config.key = key;
    if (key && !*key)
        e = fault_set(why, ERR_CONFIG, "MILLRACE_BLOB_KEY_FILE %.160s: there is no key in this file",
                      settings->blob_key_file);
    else
        e = blob_store_open(w->loop, &config, &w->blobs, why);
    free(key);
    return e ? e : blob_store_try(w->blobs, why);
}

enum err parts_connect_store(struct worker *w, const struct store_events *events, struct fault *why)
{
    const struct settings *settings = w->settings;
    struct store_config    config = {
           .url = settings->redis_url,
           .retention_ms = settings->retention_s * 1000,
           .lease_ms = settings->lease_s * 1000,
           .attempts_max = settings->attempts_max,
           .losses_max = settings->losses_max,
           .kept_max = settings->kept_max,
           .slot_bytes = w->slot_bytes,
           .is_relaxed = settings->durability == DURABILITY_RELAXED,
           .tls = tls_files_of(settings),
    };

    return store_open(w->loop, &config, events, w, &w->store, why);
}

enum err parts_connect_broker(struct worker *w, const struct broker_events *events, struct fault *why)
{
    const struct settings *s = w->settings;
    struct broker_config   config = {
          .url = s->amqp_url,
          .tls = tls_files_of(s),
          .name = w->id,
          .kinds = w->queue_names,
          .kind_count = w->queue_count,
          .is_quorum = w->settings->queue_type == QUEUE_TYPE_QUORUM,
          .heartbeat_s = (int)w->settings->heartbeat_s,
          .channels = w->channel_count,
    };

    return broker_start(w->loop, &config, events, w, &w->broker, why);
}

void parts_close_slots(struct worker *w)
{
    int64_t deadline_ms = mono_ms() + CLOSE_MS;

    for (struct slot *s = w->slots; s; s = s->next) {
        for (int program = 0; program < PROGRAM_COUNT; program++)
            if (s->children[program].config && !simd_is_virtual(s))
                child_close(&s->children[program], deadline_ms);
        goods_drop(&s->goods);
        staging_drop(s);
        data_drop(s);
        checkpoints_end(s);
        order_free(&s->order);
        delivery_free(s->delivery);
        buf_free(&s->usage.report);
        proctree_free(&s->processes);
    }
    bundles_free(w);
}

void parts_free(struct worker *w)
{
    environments_free(w);
    in_place_free(w);
    strings_free(w->command_variables);
    free(w->lacks);
    simd_free(w);
    free(w->slots);
    free(w->output_buffer);
    buf_free(&w->mover.others);
    free(w->memory_cgroup);
    channels_free(w);
    lanes_free(w);
    for (int i = 0; i < LISTS; i++) {
        commands_free(w->lists[i]);
        if (w->list_copies[i] >= 0)
            close(w->list_copies[i]);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* data.c - takes the sources of a job's data one by one:
 *
 *   in the cache              -> the next one; its blob or object is not read
 *   another slot fetches it   -> look again at the next tick
 *   missing                   -> lock its draft -> fetch the blob -> unpack, or download the object -> look again
 *
 * The lock is a flock, so all workers of a host fetch once, and another takes over if one dies. A slot waits only while
 * it has no draft, so slots cannot deadlock.
 */
#include "worker/slot/data.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/sha256.h"
#include "worker/objects/caching.h"
#include "worker/slot/attempt.h"
#include "worker/slot/blob_wait.h"
#include "worker/slot/disks.h"
#include "worker/slot/slot.h"
#include "worker/slot/staging.h"

struct slot_data {
    struct input_objects inputs;
    int                  done;       /* sources whose entries are locked */
    uint64_t             done_bytes; /* of those */
    bool                 needs_check;
    struct caching_order order; /* of the next source */
    struct goods         tar;   /* its blob, while that is fetched */
    char                 blob[1][BLOB_NAME_BYTES];
};

static const struct data_source *next_source(const struct slot *s) { return &s->order.data.items[s->data->done]; }

static int index_of(const struct input_objects *inputs, const char *address)
{
    for (int i = 0; inputs->is_pinned && i < inputs->count; i++)
        if (strcmp(inputs->addresses[i], address) == 0)
            return i;
    return -1;
}

static void name_object(const struct data_source *source, const struct object_version *version,
                        char id[SHA256_HEX_BYTES])
{
    struct sha256 *sum = sha256_new();
    struct buf     text = {0};

    buf_printf(&text, "%.*s%c%s%c%s%c%s%c%lld", source->path_len, source->path, 0, source->address, 0, version->etag, 0,
               version->id, 0, (long long)version->size);
    sha256_add(sum, text.data, text.len);
    sha256_hex(sum, id);
    sha256_free(sum);
    buf_free(&text);
}

/* Objects have names of their own, or a sender could upload bytes whose checksum names another's object. */
static enum err describe_next(struct slot *s, struct fault *why)
{
    const struct data_source *source = next_source(s);
    struct slot_data         *d = s->data;
    char                      id[SHA256_HEX_BYTES];

    if (source->address) {
        d->order.index = index_of(&d->inputs, source->address);
        if (d->order.index < 0)
            return fault_set(why, ERR_UNDECODABLE,
                             "input_versions lacks %.200s; upgrade all gateways, and submit it again", source->address);
        d->order.bytes = (uint64_t)d->inputs.versions[d->order.index].size;
        d->needs_check = true;
        name_object(source, &d->inputs.versions[d->order.index], id);
    }
    snprintf(d->order.name, sizeof d->order.name, "%.64s-%s", source->address ? id : source->id,
             source->address ? "object" : "tar");
    return source->address ? objects_check(staging_objects(s->worker), why) : ERR_OK;
}

/* Refuses what can never fit, since a job waits for space. */
static enum err check_size(const struct slot *s, struct fault *why)
{
    const struct settings *settings = s->worker->settings;
    uint64_t               bytes = s->data->done_bytes + s->data->order.bytes;
    bool                   is_beyond_limit = bytes > (uint64_t)settings->data_cache_max;

    if (!is_beyond_limit && next_source(s)->id && disks_are_one(s->worker))
        bytes += s->data->order.bytes;
    if (!is_beyond_limit && bytes <= cache_capacity())
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "the data needs %llu bytes on the worker; send less, or have the operator %s",
                     (unsigned long long)bytes,
                     is_beyond_limit ? "raise MILLRACE_DATA_CACHE_MAX" : "set TMPDIR to a larger disk for the workers");
}

/* is_temporary: if the disk is full, the job waits for space. */
static enum step fail(struct slot *s, const struct fault *why, bool is_temporary)
{
    if (why->err == ERR_DISK_FULL)
        child_release(slot_child(s, s->delivery->kind)); /* a kept process has its own data locked */
    if (why->err == ERR_DISK_FULL && is_temporary)
        s->space = SPACE_AWAITED;
    return attempt_fail(s, why);
}

/* A download that fails on a disk with free space may never fit. */
static enum step fail_fetch(struct slot *s, const struct fault *why)
{
    return fail(s, why, blob_lack(s->worker->blobs, 0).with_reserve);
}

static void on_worked(void *ctx, const struct object_outcome *outcome)
{
    struct slot *s = ctx;

    s->staging.work = NULL;
    slot_go(s, outcome->why.err ? fail(s, &outcome->why, true) : STEP_DOWNLOAD);
}

static void on_evicted(void *ctx, const struct object_outcome *outcome)
{
    struct slot *s = ctx;

    s->staging.work = NULL;
    slot_go(s, outcome->why.err ? fail_fetch(s, &outcome->why) : STEP_DOWNLOAD);
}

static enum err start_filling(struct slot *s, struct fault *why)
{
    struct slot_data  *d = s->data;
    const struct claim claim = staging_claim(s);

    if (check_size(s, why))
        return why->err;
    if (next_source(s)->id)
        d->order.tar = goods_detach_input(&d->tar, 0);
    log_event(EVENT_DATA_FETCHED, SLOT_JOB(s), LOG_TEXT("entry", d->order.name),
              LOG_INT("bytes", (int64_t)d->order.bytes));
    s->staging.work =
        caching_fill(staging_objects(s->worker), &claim, &d->inputs, next_source(s), &d->order, on_worked, s);
    d->order.draft.fd = d->order.tar = -1;
    return ERR_OK;
}

static void on_fetched(void *ctx, enum err e, const struct fault *why)
{
    struct slot      *s = ctx;
    struct slot_data *d = s->data;
    struct fault      refusal;

    if (s->worker->phase == PHASE_ENDED)
        return;
    if (e == ERR_DISK_FULL && disks_are_one(s->worker)) {
        folder_leave(&d->order.draft);
        s->staging.work = caching_evict(staging_objects(s->worker), why, on_evicted, s);
    } else if (e) {
        slot_go(s, fail_fetch(s, why));
    } else {
        d->order.bytes = d->tar.input_bytes[0];
        if (start_filling(s, &refusal))
            slot_go(s, attempt_fail(s, &refusal));
    }
}

static enum step start_fetching(struct slot *s)
{
    struct slot_data *d = s->data;
    struct fault      why;

    if (!next_source(s)->id)
        return start_filling(s, &why) ? attempt_fail(s, &why) : STEP_DOWNLOAD;
    if (disks_blob_hang(s->worker))
        return blob_wait_refuse(s);
    blob_name_digest(d->blob[0], next_source(s)->id);
    goods_fetch(&d->tar, s->worker->blobs, (const char(*)[BLOB_NAME_BYTES])d->blob, 1, "", on_fetched, s);
    return STEP_DOWNLOAD;
}

/* Takes the entry's lock. */
static void use_entry(struct slot *s, const struct cached *entry)
{
    struct slot_data *d = s->data;

    goods_take_local(&s->goods, next_source(s)->blob, entry->lock, 0);
    if (*d->blob[0])
        blob_drop_copy(s->worker->blobs, d->blob[0]);
    *d->blob[0] = '\0';
    d->done_bytes += cache_entry_bytes(entry);
    d->done++;
}

static struct slot_data *slot_data_new(const struct msg *m)
{
    struct slot_data *d = xcalloc(1, sizeof *d);

    d->order.draft.fd = d->order.tar = -1;
    if (!input_objects_read(m->options[JOB_OPTION_input_versions], &d->inputs))
        d->inputs.count = 0;
    return d;
}

enum step data_download(struct slot *s)
{
    struct cached entry;
    struct claim  claim;
    struct fault  why;

    if (!s->order.data.count)
        return staging_download(s);
    if (!s->data)
        s->data = slot_data_new(s->delivery->msg);
    while (s->data->done < s->order.data.count) {
        struct caching_order *order = &s->data->order;

        if (describe_next(s, &why) || cache_try(CACHE_DATA, order->name, &entry, &order->draft, &why))
            return fail(s, &why, true);
        if (order->draft.fd >= 0)
            return start_fetching(s);
        if (entry.lock < 0) {
            s->again_ms = mono_ms() + 1;
            return STEP_DOWNLOAD;
        }
        use_entry(s, &entry);
    }
    if (!s->data->needs_check)
        return staging_download(s);
    s->data->needs_check = false;
    claim = staging_claim(s);
    s->staging.work = caching_check_access(staging_objects(s->worker), &claim, on_worked, s);
    return STEP_DOWNLOAD;
}

bool data_needs_blob(const struct slot *s)
{
    return s->data && s->data->done < s->order.data.count && next_source(s)->id;
}

void data_drop(struct slot *s)
{
    if (!s->data)
        return;
    goods_drop(&s->data->tar);
    folder_leave(&s->data->order.draft);
    free(s->data);
    s->data = NULL;
}

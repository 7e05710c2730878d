/* SPDX-License-Identifier: Apache-2.0 */
/* buckets.c - keeps the buckets file loaded, and a client for each of its buckets. */
#include "api/objects/buckets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "api/gateway.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/sys/file_watch.h"
#include "common/textfile.h"

#define FILE_BYTES_MAX (4u << 20)
#define CHECK_MS 1000
#define THREADS 32

/* What several entries may share: credentials by their source, threads by their server, a client by all that defines
 * it. These outlive the entries, because a thread may still use them after a reload. */
struct shared {
    struct shared *next;
    char          *name;
    void          *value;
};

struct client {
    struct s3_bucket  *bucket;
    struct s3_threads *threads;
};

struct buckets {
    uv_loop_t             *loop;
    const struct settings *settings;
    struct rules           rules;
    struct shared         *credentials, *threads, *clients;
    struct file_watch      file;
    int64_t                checked_ms; /* mono */
    bool                   has_error;  /* the file, so some of its entries are not in use */
    bool                   is_stopped;
};

/* Returns where the value of this name is kept; that is NULL at first. Takes name. */
static void **shared_find(struct shared **list, struct buf *name)
{
    while (*list && strcmp((*list)->name, name->data) != 0)
        list = &(*list)->next;
    if (!*list) {
        *list = xcalloc(1, sizeof **list);
        (*list)->name = buf_detach(name);
    }
    buf_free(name);
    return &(*list)->value;
}

static void shared_free(struct shared *list, void (*free_value)(void *value))
{
    for (struct shared *next; list; list = next) {
        next = list->next;
        if (list->value)
            free_value(list->value);
        free(list->name);
        free(list);
    }
}

static void free_credentials(void *value) { s3_credentials_close(value); }
static void free_threads(void *value) { s3_threads_free(value); }

static void free_client(void *value)
{
    s3_bucket_close(((struct client *)value)->bucket);
    free(value);
}

static enum err open_client(struct buckets *b, const struct rule *rule, void **out, struct fault *why)
{
    struct s3_bucket_config config = {.name = rule->prefix.bucket, .region = rule->region, .endpoint = rule->endpoint};
    struct client           client = {0};
    struct buf              name = {0};
    void                  **kept;

    buf_printf(&name, "%s", rule->credentials);
    kept = shared_find(&b->credentials, &name);
    config.credentials = *kept;
    if (!*kept && s3_credentials_open(rule->credentials, &config.credentials, why))
        return ERR_CONFIG;
    *kept = config.credentials;
    if (s3_bucket_open(&config, &client.bucket, why))
        return ERR_CONFIG;
    s3_bucket_set_encryption(client.bucket, rule->encryption, rule->kms_key);
    buf_printf(&name, "%s\n%s", rule->region, rule->endpoint);
    kept = shared_find(&b->threads, &name);
    client.threads = *kept = *kept ? *kept : s3_threads_new(b->loop, THREADS);
    *out = xmemdup(&client, sizeof client);
    return ERR_OK;
}

static enum err connect_rule(struct buckets *b, struct rule *rule, struct fault *why)
{
    struct buf name = {0};
    void     **kept;

    buf_printf(&name, "%s\n%s\n%s\n%s", rule->credentials, rule->region, rule->endpoint, rule->prefix.bucket);
    buf_printf(&name, "\n%s\n%s", rule->encryption, rule->kms_key);
    kept = shared_find(&b->clients, &name);
    if (!*kept && open_client(b, rule, kept, why))
        return ERR_CONFIG;
    rule->client = *kept;
    return ERR_OK;
}

/* Replaces the entries with the valid ones of the file. Entries only add access, so leaving one out never grants any.
 * ERR_CONFIG names the first error. */
static enum err load(struct buckets *b, struct fault *why)
{
    const char  *path = b->settings->buckets_file;
    struct buf   text = {0};
    struct fault inner;
    size_t       kept = 0;
    enum err     e = textfile_read(path, FILE_BYTES_MAX, &text, &inner);

    rules_free(&b->rules);
    if (e)
        fault_set(why, e, "MILLRACE_BUCKETS_FILE %s", inner.detail);
    else if ((e = rules_read(text.data, text.len, b->settings->blob_bucket, &b->rules, &inner)))
        fault_set(why, e, "MILLRACE_BUCKETS_FILE %.200s: %s", path, inner.detail);
    buf_free(&text);
    for (struct rule *rule = b->rules.all; rule < b->rules.all + b->rules.count; rule++) {
        if (!connect_rule(b, rule, &inner))
            b->rules.all[kept++] = *rule;
        else if (!e)
            e = fault_set(why, ERR_CONFIG, "MILLRACE_BUCKETS_FILE %.200s: entry %zu: %s", path, rule->number,
                          inner.detail);
    }
    b->rules.count = kept;
    b->has_error = e;
    return e;
}

/* An error may be that of a half-written file, or pass without a change of it. So such a file is looked at for every
 * call, and read again when a check is due. */
static void reload_if_changed(struct buckets *b)
{
    struct fault why;
    bool         is_due = mono_ms() - b->checked_ms >= CHECK_MS, has_changed;

    if (b->is_stopped || !(is_due || b->has_error))
        return;
    if (is_due)
        b->checked_ms = mono_ms();
    has_changed = file_watch_poll(&b->file, b->settings->buckets_file);
    if (!has_changed && !(is_due && b->has_error))
        return;
    if (!load(b, &why))
        log_event(EVENT_BUCKETS_READ, LOG_TEXT("path", b->settings->buckets_file),
                  LOG_INT("entries", (int64_t)b->rules.count));
    else if (has_changed)
        log_event(EVENT_BUCKETS_REFUSED, LOG_TEXT("reason", why.detail), LOG_INT("entries", (int64_t)b->rules.count));
}

enum err buckets_open(struct gateway *gw, struct fault *why)
{
    if (!*gw->settings.buckets_file)
        return ERR_OK;
    prctl(PR_SET_DUMPABLE, 0); /* jobs that run on this host as the same user must not read the credentials */
    gw->buckets = xcalloc(1, sizeof *gw->buckets);
    gw->buckets->settings = &gw->settings;
    gw->buckets->loop = gw->loop;
    if (file_watch_require(&gw->buckets->file, "MILLRACE_BUCKETS_FILE", gw->settings.buckets_file, why))
        return ERR_CONFIG;
    return load(gw->buckets, why);
}

void buckets_stop(struct gateway *gw)
{
    if (!gw->buckets)
        return;
    gw->buckets->is_stopped = true;
    for (const struct shared *each = gw->buckets->threads; each; each = each->next)
        s3_threads_stop(each->value);
}

void buckets_close(struct gateway *gw)
{
    struct buckets *b = gw->buckets;

    if (!b)
        return;
    shared_free(b->threads, free_threads);
    shared_free(b->clients, free_client);
    shared_free(b->credentials, free_credentials);
    rules_free(&b->rules);
    free(b);
    gw->buckets = NULL;
}

enum err buckets_find(struct gateway *gw, const char *sender, const char *address, enum bucket_access access,
                      struct located *out, struct fault *why)
{
    struct object_address parsed;
    const struct rule    *rule;

    if (object_read_prefix(address, &parsed, why))
        return ERR_PARAM;
    if (!gw->buckets)
        return fault_set(
            why, ERR_BUCKET_UNLISTED,
            "this gateway reaches no buckets; the fleet's operator can list %.500s in MILLRACE_BUCKETS_FILE", address);
    reload_if_changed(gw->buckets);
    rule = rules_find(&gw->buckets->rules, sender, &parsed, access, why);
    if (!rule && gw->buckets->has_error)
        return fault_set(
            why, ERR_BUCKET_UNLISTED,
            "MILLRACE_BUCKETS_FILE has an error, and no valid entry allows this use of %.500s; the fleet's "
            "operator finds the error as buckets-refused in the gateway's log",
            address);
    if (!rule)
        return ERR_BUCKET_UNLISTED;
    out->bucket = rule->client->bucket;
    out->threads = rule->client->threads;
    snprintf(out->key, sizeof out->key, "%s", parsed.key);
    return ERR_OK;
}

bool buckets_has_error(const struct gateway *gw) { return gw->buckets && gw->buckets->has_error; }

static void run_task(struct s3_task *task)
{
    struct bucket_task  *t = (struct bucket_task *)task;
    const struct s3_call call = {&task->is_cancelled, t->started_ms + t->patience_ms - mono_ms(), NULL};

    if (call.patience_ms > 0)
        t->why.err = t->work(t, &call);
    else
        fault_set(&t->why, ERR_BUCKET_DOWN, "earlier calls to the server have not returned for %lld s; try again later",
                  (long long)t->patience_ms / 1000);
}

static void end_task(struct s3_task *task)
{
    struct bucket_task *t = (struct bucket_task *)task;

    t->done(t);
}

void buckets_run(const struct located *at, struct bucket_task *t)
{
    t->task.run = run_task;
    t->task.end = end_task;
    t->started_ms = mono_ms();
    s3_threads_start(at->threads, &t->task);
}

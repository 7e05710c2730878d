/* SPDX-License-Identifier: Apache-2.0 */
/* buckets.c - keeps the buckets file loaded, and a client for each of its buckets. */
#include "api/objects/buckets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "api/gateway.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/textfile.h"

#define FILE_BYTES_MAX (4u << 20)
#define CHECK_MS 1000
#define THREADS 32

/* Clients outlive the entries that named them, because a thread may still use one after a reload. */
struct client {
    struct client         *next;
    char                  *identity; /* credentials, region, endpoint and name */
    struct s3_credentials *credentials;
    char                  *source; /* of the credentials if this client owns them, else NULL */
    struct s3_bucket      *bucket;
};

struct buckets {
    const struct settings *settings;
    struct rules           rules;
    struct client         *clients;
    struct s3_threads     *threads;
    struct stat            seen;       /* the file when it was last read */
    int64_t                checked_ms; /* mono */
};

static void client_free(struct client *c)
{
    s3_bucket_close(c->bucket);
    if (c->source)
        s3_credentials_close(c->credentials);
    free(c->source);
    free(c->identity);
    free(c);
}

/* Buckets share the credentials of one source, so that they are fetched once. */
static enum err client_open(struct buckets *b, const struct rule *rule, struct client *c, struct fault *why)
{
    for (const struct client *other = b->clients; other && !c->credentials; other = other->next)
        if (other->source && strcmp(other->source, rule->credentials) == 0)
            c->credentials = other->credentials;
    if (!c->credentials) {
        if (s3_credentials_open(rule->credentials, &c->credentials, why))
            return ERR_CONFIG;
        c->source = xstrdup(rule->credentials);
    }
    return s3_bucket_open(&(struct s3_bucket_config){.name = rule->prefix.bucket,
                                                     .region = rule->region,
                                                     .endpoint = rule->endpoint,
                                                     .credentials = c->credentials},
                          &c->bucket, why);
}

static enum err connect_rule(struct buckets *b, struct rule *rule, struct fault *why)
{
    struct client *c = b->clients;
    struct buf     identity = {0};

    buf_printf(&identity, "%s\n%s\n%s\n%s", rule->credentials, rule->region, rule->endpoint, rule->prefix.bucket);
    while (c && strcmp(c->identity, identity.data) != 0)
        c = c->next;
    if (!c) {
        c = xcalloc(1, sizeof *c);
        c->identity = buf_detach(&identity);
        if (client_open(b, rule, c, why)) {
            client_free(c);
            return ERR_CONFIG;
        }
        c->next = b->clients;
        b->clients = c;
    }
    buf_free(&identity);
    rule->bucket = c->bucket;
    return ERR_OK;
}

static enum err read_rules(struct buckets *b, struct rules *out, struct fault *why)
{
    struct buf   text = {0};
    struct fault inner;
    enum err     e = textfile_read(b->settings->buckets_file, FILE_BYTES_MAX, &text, &inner);

    if (e)
        fault_set(why, e, "MILLRACE_BUCKETS_FILE %s", inner.detail);
    else if ((e = rules_read(text.data, text.len, b->settings->blob_bucket, out, &inner)))
        fault_set(why, e, "MILLRACE_BUCKETS_FILE %.200s: %s", b->settings->buckets_file, inner.detail);
    buf_free(&text);
    for (size_t i = 0; !e && i < out->count; i++)
        if ((e = connect_rule(b, &out->all[i], &inner)))
            fault_set(why, e, "MILLRACE_BUCKETS_FILE %.200s: entry %zu: %s", b->settings->buckets_file, i + 1,
                      inner.detail);
    return e;
}

/* If the file is invalid, the entries stay as they were. */
static enum err load(struct buckets *b, struct fault *why)
{
    struct rules rules = {0};

    if (stat(b->settings->buckets_file, &b->seen))
        memset(&b->seen, 0, sizeof b->seen);
    if (read_rules(b, &rules, why)) {
        rules_free(&rules);
        return ERR_CONFIG;
    }
    rules_free(&b->rules);
    b->rules = rules;
    return ERR_OK;
}

static void reload_if_changed(struct buckets *b)
{
    struct stat  now = {0};
    struct fault why;

    if (mono_ms() - b->checked_ms < CHECK_MS)
        return;
    b->checked_ms = mono_ms();
    if (!stat(b->settings->buckets_file, &now) && !S_ISREG(now.st_mode)) /* a pipe is read once */
        return;
    if (now.st_ino == b->seen.st_ino && now.st_size == b->seen.st_size && now.st_ctime == b->seen.st_ctime &&
        now.st_ctim.tv_nsec == b->seen.st_ctim.tv_nsec)
        return;
    if (load(b, &why))
        log_event(EVENT_BUCKETS_REFUSED, LOG_TEXT("reason", why.detail));
    else
        log_event(EVENT_BUCKETS_READ, LOG_TEXT("path", b->settings->buckets_file),
                  LOG_INT("entries", (int64_t)b->rules.count));
}

enum err buckets_open(struct gateway *gw, struct fault *why)
{
    if (!*gw->settings.buckets_file)
        return ERR_OK;
    prctl(PR_SET_DUMPABLE, 0); /* jobs that run on this host as the same user must not read the credentials */
    gw->buckets = xcalloc(1, sizeof *gw->buckets);
    gw->buckets->settings = &gw->settings;
    gw->buckets->threads = s3_threads_new(gw->loop, THREADS);
    return load(gw->buckets, why);
}

void buckets_stop(struct gateway *gw)
{
    if (gw->buckets)
        s3_threads_stop(gw->buckets->threads);
}

void buckets_close(struct gateway *gw)
{
    struct buckets *b = gw->buckets;

    if (!b)
        return;
    s3_threads_free(b->threads);
    for (struct client *next; b->clients; b->clients = next) { /* the newest first: owners of credentials go last */
        next = b->clients->next;
        client_free(b->clients);
    }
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
            why, ERR_NOT_ALLOWED,
            "this gateway reaches no buckets; the fleet's operator can list %.500s in MILLRACE_BUCKETS_FILE", address);
    reload_if_changed(gw->buckets);
    rule = rules_find(&gw->buckets->rules, sender, &parsed, access, why);
    if (!rule)
        return ERR_NOT_ALLOWED;
    out->bucket = rule->bucket;
    snprintf(out->key, sizeof out->key, "%s", parsed.key);
    return ERR_OK;
}

static void run_task(struct s3_task *task)
{
    struct bucket_task  *t = (struct bucket_task *)task;
    const struct s3_call call = {&task->is_cancelled, t->started_ms + t->patience_ms - mono_ms()};

    if (call.patience_ms > 0)
        t->why.err = t->work(t, &call);
    else
        fault_set(&t->why, ERR_BUCKET_DOWN, "earlier calls to buckets have not returned for %lld s; try again later",
                  (long long)t->patience_ms / 1000);
}

static void end_task(struct s3_task *task)
{
    struct bucket_task *t = (struct bucket_task *)task;

    t->done(t);
}

void buckets_run(struct gateway *gw, struct bucket_task *t)
{
    t->task.run = run_task;
    t->task.end = end_task;
    t->started_ms = mono_ms();
    s3_threads_start(gw->buckets->threads, &t->task);
}

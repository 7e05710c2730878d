/* SPDX-License-Identifier: Apache-2.0 */
/* guard.c - finds out whether Redis's settings can lose accepted jobs (docs/reference/durability.md).
 *
 * Synced: a write is on the disk before Redis answers.
 * Guarded: a primary that is cut off from its replicas stops accepting writes, and wait.c waits for a replica.
 * Otherwise it keeps accepting jobs after a replica has been promoted, for longer than the ring keeps them.
 *
 * The questions are part of each boot, so the answer is known before the first call.
 */
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "common/store/internal.h"
#include "common/str.h"

/* Redis compares whole seconds once a second, so writes go on for up to 4 s. The ring keeps 5 s. */
#define LAG_MAX_S 2

/* The guard can be switched on only after the first replica has synchronised: until then it would refuse all writes. A
 * synced primary has this long for that. A gateway that starts meanwhile cannot know how much of it is left, so it
 * accepts nothing until the guard is there or that time has passed. */
#define GRACE_MS 10000

#define THEN_REWRITE                                                                                                   \
    ", then `CONFIG REWRITE`. Do not switch appendonly on by an edit and a restart: that empties Redis."
#define OR_RELAX " MILLRACE_DURABILITY=relaxed accepts the risk"

static const char not_synced[] =
    "Redis answers before a write is on its disk, so a crash would lose jobs. In redis-cli, run "
    "`CONFIG SET appendonly yes appendfsync always no-appendfsync-on-rewrite no`" THEN_REWRITE OR_RELAX;

static const char not_guarded[] =
    "A failover or restart of Redis could lose jobs. Run two replicas, and in redis-cli on each node "
    "`CONFIG SET appendonly yes min-replicas-to-write 1 min-replicas-max-lag 2`" THEN_REWRITE OR_RELAX;

static const char no_wait[] =
    "Redis refuses WAIT, so a failover could lose jobs. In redis-cli on each node, run `ACL SETUSER its-name +wait`, "
    "then `ACL SAVE` or `CONFIG REWRITE`." OR_RELAX;

static void set_risk(struct store *s, const char *risk)
{
    if (risk && risk != s->guard.risk)
        log_event(EVENT_STORE_UNSAFE, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port),
                  LOG_TEXT("reason", risk));
    s->guard.risk = risk;
}

static void log_forbidden(const struct store *s, const char *command)
{
    log_event(EVENT_STORE_UNCHECKED, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port),
              LOG_TEXT("command", command));
}

/* ---- the verdict ---- */

struct redis_settings {
    bool writes_file, is_synced;
    long lag_s;
};

/* r: the names and values that CONFIG GET returns. NULL if name is not among them. */
static const char *value_of(const redisReply *r, const char *name)
{
    for (size_t i = 0; i + 1 < r->elements; i += 2)
        if (r->element[i]->str && strcmp(r->element[i]->str, name) == 0)
            return r->element[i + 1]->str;
    return NULL;
}

/* False if Redis does not show them all. */
static bool read_settings(const redisReply *r, struct redis_settings *out)
{
    const char *file = value_of(r, "appendonly"), *sync = value_of(r, "appendfsync");
    const char *pause = value_of(r, "no-appendfsync-on-rewrite"), *lag = value_of(r, "min-replicas-max-lag");

    if (!file || !sync || !pause || !lag)
        return false;
    out->writes_file = strcmp(file, "yes") == 0;
    out->is_synced = out->writes_file && strcmp(sync, "always") == 0 && strcmp(pause, "no") == 0;
    out->lag_s = strtol(lag, NULL, 10);
    return true;
}

/* A guarded primary needs its file too: one that restarts empty also empties its replicas. */
static const char *find_risk(const struct store *s, const struct redis_settings *has)
{
    if (s->wait.has_min_replicas && (has->lag_s > LAG_MAX_S || !has->writes_file))
        return not_guarded;
    if (s->wait.has_min_replicas)
        return s->guard.refuses_wait ? no_wait : NULL;
    if (s->guard.replicas > s->guard.readers)
        return not_guarded;
    return has->is_synced ? NULL : not_synced;
}

static void judge(struct store *s, const struct redis_settings *has)
{
    struct guard *g = &s->guard;
    const char   *risk = find_risk(s, has);
    uint64_t      now = uv_now(s->loop);

    if (risk != not_guarded || !has->is_synced || g->risk) {
        g->unguarded_ms = 0;
        set_risk(s, risk);
        return;
    }
    if (!g->unguarded_ms)
        g->unguarded_ms = now;
    if (now - g->unguarded_ms >= GRACE_MS)
        set_risk(s, risk);
    else if (!s->epoch)
        store_lose(s, "it has replicas, and may be about to get min-replicas-to-write");
}

/* ---- the questions ---- */

/* Leaves out a replica that is still loading its copy, which has the offset 0, and one that has been silent for longer
 * than lag_max_s. */
static int count_replicas(const char *info, long lag_max_s)
{
    static const char online[] = ",state=online,offset=", lag[] = ",lag=";
    int               count = 0;

    for (const char *p = strstr(info, online); p; p = strstr(p + 1, online)) {
        const char *silence = strstr(p, lag);

        count += p[sizeof online - 1] != '0' && (!silence || strtol(silence + strlen(lag), NULL, 10) <= lag_max_s);
    }
    return count;
}

static void on_replication(redisAsyncContext *, void *reply, void *data)
{
    struct store     *s = data;
    const redisReply *r = reply;

    s->guard.is_primary = r && r->type == REDIS_REPLY_STRING && strstr(r->str, "\nrole:master");
    if (!s->guard.is_primary)
        return;
    /* Redis lists a dead replica for a minute, also beside its successor. But silence ends no refusal: that replica may
     * just have been promoted. */
    s->guard.replicas = count_replicas(r->str, s->guard.risk ? LONG_MAX : LAG_MAX_S);
    wait_read_info(s, r->str);
}

static void on_trial_wait(redisAsyncContext *, void *reply, void *data)
{
    struct store     *s = data;
    const redisReply *r = reply;

    if (r && s->guard.is_primary)
        s->guard.refuses_wait = r->type == REDIS_REPLY_ERROR && wait_is_forbidden(r->str);
}

/* Managed services refuse CONFIG. Some keep the data in their own way, so aof_enabled:0 in INFO is no proof. */
static void on_settings(redisAsyncContext *, void *reply, void *data)
{
    struct store         *s = data;
    const redisReply     *r = reply;
    struct redis_settings has;
    bool                  is_known;

    if (!r || !s->link || !s->guard.is_primary || (r->type == REDIS_REPLY_ERROR && starts_with(r->str, "BUSY")))
        return;
    is_known = read_settings(r, &has);
    if (!is_known && !s->guard.refuses_config)
        log_forbidden(s, "CONFIG GET");
    s->guard.refuses_config = !is_known;
    if (is_known)
        judge(s, &has);
    else
        set_risk(s, NULL);
}

void guard_ask(struct store *s)
{
    redisAsyncContext *ac = link_context(s->link);

    if (!s->guard.is_on)
        return;
    store_expect(s);
    redisAsyncCommand(ac, on_replication, s, "INFO replication");
    if (s->phase != PHASE_UP || (s->guard.refuses_wait && s->wait.has_min_replicas)) /* else wait.c finds it out */
        redisAsyncCommand(ac, on_trial_wait, s, "WAIT 0 1");
    redisAsyncCommand(ac, on_settings, s,
                      "CONFIG GET appendonly appendfsync no-appendfsync-on-rewrite min-replicas-max-lag");
}

void guard_on_wait(struct store *s, bool is_forbidden)
{
    if (is_forbidden && !s->guard.has_skipped_wait)
        log_forbidden(s, "WAIT");
    s->guard.refuses_wait = s->guard.has_skipped_wait = is_forbidden;
}

void store_start_guard(struct store *s, bool has_reader)
{
    s->guard.is_on = !s->config.is_relaxed;
    s->guard.readers = has_reader;
}

void store_check_guard(struct store *s)
{
    if (s->phase == PHASE_UP)
        guard_ask(s);
}

const char *store_risk(const struct store *s) { return s->guard.risk; }

enum err store_check_safe(const struct store *s, struct fault *why)
{
    return s->guard.risk ? fault_set(why, ERR_STORE_UNSAFE, "%s", s->guard.risk) : ERR_OK;
}

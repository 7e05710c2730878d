/* SPDX-License-Identifier: Apache-2.0 */
/* guard.c - warns of a Redis whose settings can lose jobs with its machine.
 *
 * Guarded: a primary with replicas stops accepting writes if it is cut off from them. Otherwise it keeps accepting jobs
 * after a replica has been promoted, for longer than the ring keeps them.
 * Synced: a write is on the disk or on a replica (wait.c) before its caller learns of it.
 */
#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "common/store/internal.h"

/* Redis compares whole seconds once a second, so writes go on for up to 4 s. The ring keeps 5 s. */
#define LAG_MAX_S 2

#define SET_GUARD "min-replicas-to-write 1 and min-replicas-max-lag 2 on all nodes"
#define OR_RELAX "; or accept the risk with MILLRACE_DURABILITY=relaxed"

static void set_guarded(struct store *s, bool is_guarded)
{
    if (s->is_guarded && !is_guarded)
        log_event(EVENT_STORE_NOT_GUARDED, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port),
                  LOG_TEXT("remedy", "run two replicas, and set " SET_GUARD));
    s->is_guarded = is_guarded;
}

/* Managed services refuse CONFIG. A warning of /readyz could then never be cleared, so only the log has one. */
static void on_lag(redisAsyncContext *ac, void *reply, void *data)
{
    const redisReply *r = reply;
    struct store     *s = data;
    bool              is_known;

    (void)ac;
    if (!r)
        return;
    is_known = r->type == REDIS_REPLY_ARRAY && r->elements == 2 && r->element[1]->type == REDIS_REPLY_STRING;
    if (!is_known && !s->is_lag_unknown)
        log_event(EVENT_STORE_NOT_GUARDED, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port),
                  LOG_TEXT("reason", "it refuses CONFIG GET, so its min-replicas-max-lag is unknown"),
                  LOG_TEXT("remedy", "ACL SETUSER its-name +config|get; or check yourself that it has " SET_GUARD));
    s->is_lag_unknown = !is_known;
    set_guarded(s, !is_known || strtol(r->element[1]->str, NULL, 10) <= LAG_MAX_S);
}

static const struct {
    const char *reason, *remedy;
} risks[] = {
    [RISK_NO_SYNC] = {"it answers before a write is on its disk or on a replica",
                      "set appendonly yes, appendfsync always and no-appendfsync-on-rewrite no" OR_RELAX},
    [RISK_NO_CONFIG] = {"it refuses CONFIG GET, so whether it has appendfsync always is unknown",
                        "ACL SETUSER its-name +config|get" OR_RELAX},
    [RISK_NO_WAIT] = {"it refuses WAIT, so nothing waits for a replica", "ACL SETUSER its-name +wait" OR_RELAX},
};

static void set_risk(struct store *s, enum risk risk)
{
    if (risk != RISK_NONE && risk != s->risk)
        log_event(EVENT_STORE_NOT_SYNCED, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port),
                  LOG_TEXT("reason", risks[risk].reason), LOG_TEXT("remedy", risks[risk].remedy));
    s->risk = risk;
}

/* r: the names and values that CONFIG GET returns. */
static bool has_setting(const redisReply *r, const char *name, const char *value)
{
    for (size_t i = 0; i + 1 < r->elements; i += 2)
        if (r->element[i]->str && strcmp(r->element[i]->str, name) == 0)
            return r->element[i + 1]->str && strcmp(r->element[i + 1]->str, value) == 0;
    return false;
}

static void on_sync_settings(redisAsyncContext *ac, void *reply, void *data)
{
    const redisReply *r = reply;

    (void)ac;
    if (!r)
        return;
    if (r->type != REDIS_REPLY_ARRAY || !r->elements)
        set_risk(data, RISK_NO_CONFIG);
    else if (has_setting(r, "appendonly", "yes") && has_setting(r, "appendfsync", "always") &&
             !has_setting(r, "no-appendfsync-on-rewrite", "yes"))
        set_risk(data, RISK_NONE);
    else
        set_risk(data, RISK_NO_SYNC);
}

static void check_sync(struct store *s)
{
    if (s->wait.has_min_replicas)
        set_risk(s, s->risk == RISK_NO_WAIT ? RISK_NO_WAIT : RISK_NONE);
    else if (s->config.is_relaxed || !s->is_durable || !s->is_guarded) /* the last two have their own warnings */
        set_risk(s, RISK_NONE);
    else if (s->link)
        redisAsyncCommand(link_context(s->link), on_sync_settings, s, "CONFIG GET *append*");
}

void guard_check(struct store *s, const char *info)
{
    if (!strstr(info, "\nrole:master") || !strstr(info, ",state=online,"))
        set_guarded(s, true);
    else if (!s->wait.has_min_replicas)
        set_guarded(s, false);
    else if (s->link)
        redisAsyncCommand(link_context(s->link), on_lag, s, "CONFIG GET min-replicas-max-lag");
    check_sync(s);
}

void guard_on_wait(struct store *s, bool is_forbidden) { set_risk(s, is_forbidden ? RISK_NO_WAIT : RISK_NONE); }

bool store_is_guarded(const struct store *s) { return s->is_guarded; }

bool store_is_synced(const struct store *s) { return s->risk == RISK_NONE || s->risk == RISK_NO_CONFIG; }

/* SPDX-License-Identifier: Apache-2.0 */
/* boot.c - before anything else on a connection: log in, look at the server,
 * load the function library, learn the epoch, replay the ring unless a replay has ended in this epoch.
 *
 *   AUTH, SELECT, INFO, guard.c --answer--> boot.lua --epoch--> replay --> up
 *                                           | ^
 *                                           '-'  FUNCTION LOAD, if the server lacks it
 */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/log.h"
#include "common/store/internal.h"
#include "common/str.h"

#define OLD_FORMAT "OLDFORMAT"
#define LACKS_RIGHTS "NOPERM this Redis user lacks rights that jobs need: ACL SETUSER its-name"

/* True when the reply is good; else the connection has been given up. */
static bool accepted(struct store *s, const redisReply *r)
{
    if (!r)
        return false; /* the connection ended; its down event tells */
    s->heard_ms = uv_now(s->loop);
    if (!s->link)
        return false; /* an earlier answer was bad already */
    if (r->type != REDIS_REPLY_ERROR)
        return true;
    store_lose(s, r->str);
    return false;
}

static void on_check(redisAsyncContext *ac, void *reply, void *data)
{
    (void)ac;
    (void)accepted(data, reply);
}

void boot_login(redisAsyncContext *ac, const struct redis_url *url, redisCallbackFn *check, void *ctx)
{
    if (*url->user)
        redisAsyncCommand(ac, check, ctx, "AUTH %s %s", url->user, url->password);
    else if (*url->password)
        redisAsyncCommand(ac, check, ctx, "AUTH %s", url->password);
    if (url->db)
        redisAsyncCommand(ac, check, ctx, "SELECT %d", url->db);
}

/* Copies the value of `name:` from INFO's text; "" when it is not there. */
static void info_field(const char *info, const char *name, char *out, size_t room)
{
    size_t      len = strlen(name), n;
    const char *p = info;

    *out = 0;
    while (p && (strncmp(p, name, len) != 0 || p[len] != ':')) {
        p = strchr(p, '\n');
        p = p ? p + 1 : NULL;
    }
    if (!p)
        return;
    p += len + 1;
    n = strcspn(p, "\r\n");
    if (n >= room)
        n = room - 1;
    memcpy(out, p, n);
    out[n] = 0;
}

static bool evicts(const char *info)
{
    char limit[24], policy[32];

    info_field(info, "maxmemory", limit, sizeof limit);
    info_field(info, "maxmemory_policy", policy, sizeof policy);
    return strcmp(limit, "0") != 0 && strcmp(policy, "noeviction") != 0;
}

/* A server that may throw records away, or cannot run the scripts, is none. */
static const char *unfit(const char *info)
{
    char version[24], loading[2];

    info_field(info, "redis_version", version, sizeof version);
    info_field(info, "loading", loading, sizeof loading);
    if (atoi(version) < 7)
        return "this Redis is older than 7.0";
    if (*loading == '1') /* it reports aof_enabled:0 meanwhile, and may be ready by the next command */
        return "LOADING Redis is loading the dataset in memory";
    if (evicts(info))
        return "this Redis has a maxmemory with a policy that evicts records; set maxmemory-policy noeviction";
    return NULL;
}

static bool follows_nobody(const char *info)
{
    char role[16];

    info_field(info, "role", role, sizeof role);
    return strcmp(role, "slave") != 0;
}

/* Without an append-only file a crash costs what changed since the last snapshot, if there are any. */
static bool writes_file(const char *info)
{
    char is_on[8];

    info_field(info, "aof_enabled", is_on, sizeof is_on);
    return strcmp(is_on, "0") != 0;
}

static void read_fullness(struct store *s, const char *info)
{
    char   used[24], limit[24];
    int    before = s->percent_full;

    info_field(info, "used_memory", used, sizeof used);
    info_field(info, "maxmemory", limit, sizeof limit);
    s->memory_max = strtoll(limit, NULL, 10);
    s->memory_used = strtoll(used, NULL, 10);
    s->percent_full = s->memory_max > 0 ? (int)MIN(100 * s->memory_used / s->memory_max, INT_MAX) : 0;
    if (before < STORE_NEARLY_FULL && s->percent_full >= STORE_NEARLY_FULL && !s->config.is_replica)
        log_event(EVENT_STORE_NEARLY_FULL, LOG_INT("percent", s->percent_full), LOG_TEXT("maxmemory", limit));
}

/* CONFIG SET changes these at any time. A Redis that now evicts stays in use, so that results can still be read. */
static void read_changed_settings(struct store *s, const char *info)
{
    bool did_evict = s->may_evict;

    s->is_durable = writes_file(info);
    s->may_evict = evicts(info);
    if (s->may_evict && !did_evict)
        log_event(EVENT_STORE_EVICTS, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port));
}

static void on_measured(redisAsyncContext *ac, void *reply, void *data)
{
    const redisReply *r = reply;

    (void)ac;
    if (!r || r->type != REDIS_REPLY_STRING)
        return;
    read_fullness(data, r->str);
    read_changed_settings(data, r->str);
}

void boot_measure(struct store *s)
{
    if (s->phase != PHASE_UP)
        return;
    store_expect(s);
    redisAsyncCommand(link_context(s->link), on_measured, s, "INFO memory persistence");
}

/* A replica that hears nothing tells what was true when it last did. */
static const char *unfit_replica(const char *info)
{
    char following[8];

    info_field(info, "master_link_status", following, sizeof following);
    return follows_nobody(info) || !strcmp(following, "up") ? NULL : "this replica has lost its primary";
}

static void on_booted(redisAsyncContext *ac, void *reply, void *data)
{
    struct store *s = data;
    redisReply   *r = reply;
    int64_t       epoch;

    (void)ac;
    if (!accepted(s, r))
        return;
    epoch = r->type == REDIS_REPLY_STRING ? strtoll(r->str, NULL, 10) : 0;
    if (epoch <= 0 || r->len >= (int)sizeof s->epoch_text) {
        store_lose(s, "it has no epoch");
        return;
    }
    strcpy(s->epoch_text, r->str);
    s->epoch = epoch;
    if (epoch == s->replayed_epoch) {
        store_set_up(s);
        return;
    }
    s->phase = PHASE_REPLAY;
    s->replaying = ring_replay(s);
    if (s->replayed_epoch)
        log_event(EVENT_STORE_EPOCH, LOG_INT("old", s->replayed_epoch), LOG_INT("new", epoch),
                  LOG_INT("replayed", s->replaying));
    if (!s->replaying)
        boot_replayed(s);
}

void boot_replayed(struct store *s)
{
    s->replayed_epoch = s->epoch;
    s->ring.replayed_ms = uv_now(s->loop);
    store_set_up(s);
}

/* Who follows nobody is the primary itself, or was promoted: then the epoch that it has was made by another process. */
static void on_maker(redisAsyncContext *ac, void *reply, void *data)
{
    struct store     *s = data;
    const redisReply *r = reply;

    (void)ac;
    if (accepted(s, r) && s->follows_nobody && (r->type != REDIS_REPLY_STRING || strcmp(r->str, s->run_id) != 0))
        store_lose(s, "it follows nobody, and is not the primary whose epoch it has");
}

static bool is_error(const redisReply *r, const char *start)
{
    return r && r->type == REDIS_REPLY_ERROR && starts_with(r->str, start);
}

/* Redis's own refusal names only the first command that is missing. */
static bool is_allowed(struct store *s, const redisReply *r)
{
    if (!s->link || !is_error(r, "NOPERM") || is_error(r, LACKS_RIGHTS))
        return true;
    s->is_refused = true;
    store_lose(s, LACKS_RIGHTS " +fcall +function|load");
    return false;
}

static void call_boot(struct store *s, bool fences);

static void on_loaded(redisAsyncContext *, void *reply, void *data)
{
    struct store *s = data;

    if (!s->link || !is_allowed(s, reply))
        return;
    s->is_refused |= is_error(reply, "OOM");
    if (is_error(reply, "OOM"))
        store_lose(s, "this Redis is full, and cannot load the functions of this release; raise its maxmemory");
    else if ((is_error(reply, "ERR Library") && strstr(((redisReply *)reply)->str, "exists")) ||
             accepted(s, reply)) /* another program may have been faster */
        call_boot(s, false);
}

/* Nothing that the program holds can be settled any more, so it ends as in a crash, which the fleet survives. */
static void stop_for_format(const struct store *s, const char *reason)
{
    log_event(EVENT_STORE_TOO_NEW, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port),
              LOG_TEXT("reason", reason));
    log_flush();
    _Exit(2);
}

/* The older gateways stop for good, so this one must be able to take their jobs. */
static void fence(struct store *s)
{
    if (s->guard.risk)
        store_lose(s, s->guard.risk);
    else if (s->percent_full >= 100)
        store_lose(s, "this Redis is full, so its data is not migrated; raise its maxmemory");
    else if (!s->events.can_serve(s->ctx))
        store_lose(s, "its data has an older format, and is migrated when RabbitMQ answers too");
    else
        call_boot(s, true);
}

static void on_boot_called(redisAsyncContext *ac, void *reply, void *data)
{
    struct store *s = data;

    if (!s->link)
        return;
    s->is_refused |= is_error(reply, OLD_FORMAT);
    if (is_error(reply, NO_FUNCTION))
        redisAsyncCommand(ac, on_loaded, s, "FUNCTION LOAD %s", library_text);
    else if (is_error(reply, "NEWFORMAT"))
        stop_for_format(s, ((redisReply *)reply)->str);
    else if (s->events.can_serve && is_error(reply, OLD_FORMAT))
        fence(s);
    else if (is_allowed(s, reply))
        on_booted(ac, reply, s);
}

static void on_fence_called(redisAsyncContext *ac, void *reply, void *data)
{
    const struct store *s = data;
    const redisReply   *r = reply;

    if (r && r->type == REDIS_REPLY_STRING)
        log_event(EVENT_STORE_MIGRATING, LOG_TEXT("host", s->url.host), LOG_INT("port", s->url.port));
    on_boot_called(ac, reply, data);
}

static void call_boot(struct store *s, bool fences)
{
    redisAsyncCommand(link_context(s->link), fences ? on_fence_called : on_boot_called, s, "FCALL boot_%s 0 %s %s %d",
                      library_id, s->run_id, s->epoch_text, fences);
}

static void ask_epoch(struct store *s)
{
    store_expect(s);
    if (!s->config.is_replica) {
        call_boot(s, false);
        return;
    }
    redisAsyncCommand(link_context(s->link), on_maker, s, "HGET run_id id");
    redisAsyncCommand(link_context(s->link), on_booted, s, "GET epoch");
}

static void on_info(redisAsyncContext *ac, void *reply, void *data)
{
    struct store *s = data;
    redisReply   *r = reply;
    const char   *reason;

    (void)ac;
    if (!accepted(s, r))
        return;
    reason = r->type == REDIS_REPLY_STRING ? unfit(r->str) : "INFO gave no text";
    if (!reason && s->config.is_replica)
        reason = unfit_replica(r->str);
    if (reason) {
        store_lose(s, reason);
        return;
    }
    info_field(r->str, "run_id", s->run_id, sizeof s->run_id);
    s->follows_nobody = follows_nobody(r->str);
    s->is_durable = writes_file(r->str);
    s->may_evict = false;
    read_fullness(s, r->str);
    wait_read_info(s, r->str);
    ask_epoch(s);
}

static void on_checked(redisAsyncContext *ac, void *reply, void *data)
{
    struct store     *s = data;
    const redisReply *r = reply;
    const char       *reason;

    (void)ac;
    if (!accepted(s, r))
        return;
    reason = r->type == REDIS_REPLY_STRING ? unfit_replica(r->str) : "INFO gave no text";
    if (!reason && follows_nobody(r->str) != s->follows_nobody)
        reason = "it was promoted, or follows another now";
    if (reason)
        store_lose(s, reason);
}

void boot_check(struct store *s)
{
    store_expect(s);
    redisAsyncCommand(link_context(s->link), on_checked, s, "INFO replication");
}

void boot_start(struct store *s)
{
    redisAsyncContext *ac = link_context(s->link);

    store_expect(s);
    boot_login(ac, &s->url, on_check, s);
    redisAsyncCommand(ac, on_info, s, "INFO"); /* Redis 6 takes one section at most: ask for all */
    guard_ask(s);
}

void boot_again(struct store *s)
{
    if (s->phase == PHASE_BOOT || !s->link)
        return;
    s->phase = PHASE_BOOT;
    merge_flush(s);
    ask_epoch(s);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* quota.c - see the header. */
#include "api/auth/quota.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "common/store/quota.h"
#include "common/ticker.h"

#define BATCH_MAX 256 /* in one question: Redis serves nobody else meanwhile */
#define LOOK_MS 250
#define RESENT_BYTES_PER_S (8 << 20) /* a refused body is sent again: a large one less often */
#define RETRY_MAX_S 60

struct asker {
    struct asker     *next;
    struct store_need need;
    struct denial    *first; /* borrowed; NULL */
    quota_fn         *fn;    /* NULL: ctx is a request that is to be counted */
    void             *ctx;
};

/* Those who ask the same of one key. It exists while a question is under way. */
struct line {
    struct line   *next;
    struct quotas *all;
    char          *owner; /* owned */
    struct quota   quota;
    bool           is_rate;
    struct asker  *first, **last;
    size_t         asked; /* so many of the first are in the question */
};

struct quotas {
    struct gateway *gw;
    struct line    *lines;
    struct ticker   ticker;
    bool            is_idle; /* the store has no entries to look at */
};

/* ---- answers ------------------------------------------------------------------------ */

static void add_fields(struct request *r, const struct denial *d)
{
    char text[96];
    int  len = snprintf(text, sizeof text, "\"%s\";q=%" PRId64, d->limit, d->most);

    if (d->window_s)
        snprintf(text + len, sizeof text - (size_t)len, ";w=%" PRId64, d->window_s);
    request_add_header(r, "RateLimit-Policy", text);
    snprintf(text, sizeof text, "\"%s\";r=%" PRId64 ";t=%" PRId64, d->limit, d->left, d->retry_s);
    request_add_header(r, "RateLimit", text);
}

void quota_refuse(struct request *r, const struct denial *no)
{
    char seconds[24];

    if (no->why.err == ERR_LIMIT) {
        snprintf(seconds, sizeof seconds, "%" PRId64, no->retry_s);
        request_add_header(r, "Retry-After", seconds);
        add_fields(r, no);
    }
    request_fail_why(r, &no->why);
}

/* answer: of the store, NULL without one. place: of the request in the question. */
static void tell_request(const struct quota *quota, struct request *r, const char *answer, int64_t place)
{
    struct denial d = {.limit = "rate", .most = quota->rate, .window_s = quota->window_s};
    char         *at;
    int64_t       allowed;

    if (!answer) {
        request_release(r);
        return;
    }
    allowed = strtoll(answer, &at, 10);
    d.left = strtoll(at, &at, 10) + (place < allowed ? allowed - place - 1 : 0);
    d.retry_s = d.left ? d.window_s : (strtoll(at, NULL, 10) - 1) / 1000 + 1;
    if (place < allowed) {
        add_fields(r, &d);
        request_release(r);
        return;
    }
    fault_set(&d.why, ERR_LIMIT, "this key may make %" PRId64 " requests a %s; send it again in %" PRId64 " s", d.most,
              d.window_s == 1 ? "second" : "minute", d.retry_s);
    quota_refuse(r, &d);
}

static void deny_waiting(const struct quota *quota, int64_t waiting, struct denial *d)
{
    d->limit = "waiting";
    d->most = quota->waiting;
    fault_set(&d->why, ERR_LIMIT,
              "%" PRId64 " jobs of this key wait, and %" PRId64 " may; more fit when some have begun", waiting,
              d->most);
}

static void deny_bytes(const struct quota *quota, int64_t kept, struct denial *d)
{
    d->limit = "bytes";
    d->most = quota->bytes;
    d->left = kept < d->most ? d->most - kept : 0;
    fault_set(&d->why, ERR_LIMIT,
              "this key keeps %" PRId64 " of %" PRId64 " bytes; delete results or uploads, or wait until they expire",
              kept, d->most);
}

static void tell_need(const struct quota *quota, const struct asker *a, const char *answer, size_t place)
{
    int64_t       seconds = 1 + a->need.bytes / RESENT_BYTES_PER_S, waiting, kept;
    struct denial d = {.retry_s = seconds < RETRY_MAX_S ? seconds : RETRY_MAX_S};
    char         *at, letter;

    if (!answer) {
        fault_set(&d.why, ERR_STORE_DOWN, "Redis does not answer; nothing was accepted");
        a->fn(a->ctx, &d);
        return;
    }
    waiting = strtoll(answer, &at, 10);
    kept = strtoll(at, &at, 10);
    letter = at[1 + place];
    if (letter == STORE_ADMITTED || letter == STORE_NO_REPEAT) {
        a->fn(a->ctx, letter == STORE_ADMITTED ? NULL : a->first);
        return;
    }
    if (letter == STORE_OVER_WAITING)
        deny_waiting(quota, waiting, &d);
    else
        deny_bytes(quota, kept, &d);
    if (a->first && !a->first->why.err)
        *a->first = d;
    a->fn(a->ctx, &d);
}

/* ---- questions ---------------------------------------------------------------------- */

static store_fn on_answer;

static void ask(struct line *l)
{
    const struct gateway    *gw = l->all->gw;
    const struct store_quota quota = {l->owner, l->quota.waiting, l->quota.bytes, gw->settings.blob_ttl_s * 1000};
    struct store_need        needs[BATCH_MAX];

    l->asked = 0;
    for (const struct asker *a = l->first; a && l->asked < BATCH_MAX; a = a->next, l->asked++) {
        needs[l->asked] = a->need;
        if (a->first && a->first->why.err)
            needs[l->asked].what = "repeat";
    }
    if (l->is_rate)
        store_quota_rate(gw->store, l->owner, l->quota.rate, l->quota.window_s * 1000, l->asked, on_answer, l);
    else
        store_quota_admit(gw->store, &quota, needs, l->asked, on_answer, l);
}

static void line_free(struct line *l)
{
    struct line **at = &l->all->lines;

    while (*at != l)
        at = &(*at)->next;
    *at = l->next;
    free(l->owner);
    free(l);
}

static void on_answer(void *ctx, const struct store_reply *reply)
{
    struct line *l = ctx;
    const char  *answer = reply->answer == STORE_OK ? reply->data : NULL;

    l->all->is_idle = l->all->is_idle && l->is_rate;
    for (size_t i = 0; i < l->asked; i++) {
        struct asker *a = l->first;

        if (l->is_rate)
            tell_request(&l->quota, a->ctx, answer, (int64_t)i);
        else
            tell_need(&l->quota, a, answer, i);
        l->first = a->next; /* only now: the callback may have added to the line */
        free(a);
    }
    if (l->first)
        ask(l);
    else
        line_free(l);
}

static void join(struct quotas *q, const struct caller *c, const struct asker *asker)
{
    struct asker *a = xmemdup(asker, sizeof *asker);
    struct line  *l = q->lines;
    bool          is_rate = !a->fn;

    while (l && (l->is_rate != is_rate || strcmp(l->owner, c->name) != 0 ||
                 memcmp(&l->quota, &c->quota, sizeof l->quota) != 0))
        l = l->next;
    if (l) {
        *l->last = a;
        l->last = &a->next;
        return;
    }
    l = xmalloc(sizeof *l);
    *l = (struct line){q->lines, q, xstrdup(c->name), c->quota, is_rate, a, &a->next, 0};
    q->lines = l;
    ask(l);
}

void quota_count_request(struct request *r)
{
    request_hold(r);
    join(request_gateway(r)->quotas, request_caller(r), &(struct asker){.ctx = r});
}

enum err quota_check_size(const struct caller *c, int64_t bytes, struct fault *why)
{
    if (!c->quota.bytes || bytes <= c->quota.bytes)
        return ERR_OK;
    return fault_set(why, ERR_TOO_LARGE,
                     "these are %" PRId64 " bytes or more, and this key may keep %" PRId64 " in all", bytes,
                     c->quota.bytes);
}

static void admit(struct gateway *gw, const struct caller *c, const struct asker *a)
{
    struct denial d = {0};

    if (quota_check_size(c, a->need.bytes, &d.why))
        a->fn(a->ctx, &d);
    else
        join(gw->quotas, c, a);
}

void quota_admit_job(struct gateway *gw, const struct caller *c, const struct msg *m, int64_t bytes,
                     struct denial *first, quota_fn *fn, void *ctx)
{
    if (c->quota.waiting || c->quota.bytes)
        admit(gw, c, &(struct asker){NULL, {"job", m->id, m->idempotency, bytes}, first, fn, ctx});
    else
        fn(ctx, NULL);
}

void quota_admit_upload(struct request *r, const char *id, int64_t bytes, quota_fn *fn, void *ctx)
{
    if (request_caller(r)->quota.bytes)
        admit(request_gateway(r), request_caller(r), &(struct asker){NULL, {"upload", id, "", bytes}, NULL, fn, ctx});
    else
        fn(ctx, NULL);
}

void quota_release(struct gateway *gw, const struct caller *c, const char *id)
{
    if (c->quota.waiting || c->quota.bytes)
        store_quota_release(gw->store, c->name, id);
}

void quota_release_blob(struct gateway *gw, const char *name)
{
    const char *owner = gw->auth && job_id_is_valid(name) ? owned_id_name(gw->auth, name) : "";

    if (*owner)
        store_quota_release(gw->store, owner, name);
}

/* ---- life --------------------------------------------------------------------------- */

static void on_looked(void *ctx, const struct store_reply *reply)
{
    struct quotas *q = ctx;

    ticker_done(&q->ticker);
    q->is_idle = reply->answer == STORE_OK && !strcmp(reply->data, "0");
}

/* Keeps the numbers fresh between two admissions, and has the entries of owners who have left removed. */
static void on_timer(void *ctx)
{
    struct quotas *q = ctx;

    if (q->is_idle || !store_is_up(q->gw->store))
        return;
    q->ticker.is_busy = true;
    store_quota_poll(q->gw->store, on_looked, q);
}

void quotas_start(struct gateway *gw)
{
    struct quotas *q;

    if (!gw->auth)
        return;
    q = gw->quotas = xcalloc(1, sizeof *q);
    q->gw = gw;
    ticker_init(&q->ticker, gw->loop, q);
    ticker_every(&q->ticker, LOOK_MS, LOOK_MS, on_timer);
}

void quotas_stop(struct gateway *gw)
{
    if (gw->quotas)
        ticker_close(&gw->quotas->ticker);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* spill.c - see the header. */
#include "api/input/spill.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "common/blob/reading.h"
#include "common/job/job.h"

struct spilled {
    struct spill       *spill;
    struct spilled     *next;
    char                name[BLOB_NAME_BYTES];
    struct blob_writer *writer; /* owned until it is sealed */
    char               *head;   /* owned: the bytes for the place in front, NULL without */
    size_t              head_len;
    bool                is_sealed;
    bool                is_shared; /* called by its bytes: not ours to remove once it is there */
    struct blob_info    info;
};

struct alias {
    char job[JOB_ID_BYTES], name[BLOB_NAME_BYTES];
};

/* An existing blob that the request names. */
struct named {
    struct spill *spill;
    struct named *next;
    char          name[BLOB_NAME_BYTES + 1]; /* one spare byte, so that an overlong name stays invalid */
    size_t        len;
    bool          is_asked;
    struct fault *why; /* owned; NULL: it was found */
    struct buf    start;
    int64_t       size;
};

struct spill {
    struct gateway      *gw;
    struct spill        *next, *before; /* of the gateway's */
    const struct caller *caller;        /* borrowed: for whom it looks into blobs; NULL: it sees all */
    struct buf           unproven;
    struct named        *named;   /* owned */
    size_t               lookups; /* in flight */
    struct spill        *line;    /* borrowed, or NULL: see spill_keep_order */
    struct spill        *last;    /* of a line: the latest spill that waits for its lookups */
    struct spill        *follower; /* in the line */
    bool                 is_following;
    spill_fn            *on_ready;
    void                *ready_ctx;
    struct alias        *aliases; /* owned */
    size_t               alias_count;
    struct spilled      *first, **end;
    size_t               count, sealing;
    enum err             err;
    struct fault         why; /* of the first lookup or seal that failed */
    spill_fn            *done;
    void                *ctx;
};

struct spill *spill_new(struct gateway *gw)
{
    struct spill *s = xcalloc(1, sizeof *s);

    s->gw = gw;
    s->end = &s->first;
    s->next = gw->spills;
    if (s->next)
        s->next->before = s;
    gw->spills = s;
    return s;
}

/* ---- writing --------------------------------------------------------------- */

static enum err check_room(const struct spill *s, struct fault *why)
{
    if (!s->gw->blobs)
        return fault_set(why, ERR_TOO_LARGE,
                         "the input is larger than %lld bytes, and this gateway keeps none of that size: it has no "
                         "MILLRACE_BLOB_DIR",
                         (long long)s->gw->settings.inline_max);
    if (s->gw->writers >= SPILL_WRITERS_MAX)
        return fault_set(why, ERR_BUSY, "%d large inputs are being received; that is as many as this gateway takes",
                         s->gw->writers);
    return ERR_OK;
}

enum err spill_create(struct spill *s, const char *name, int64_t size, size_t head, struct spilled **out,
                      struct fault *why)
{
    struct spilled *b;
    enum err        e = check_room(s, why);

    if (e)
        return e;
    b = xcalloc(1, sizeof *b);
    if (name)
        memcpy(b->name, name, strlen(name) + 1); /* shorter than BLOB_NAME_BYTES, as every name */
    else
        job_id_new(b->name);
    e = blob_begin(s->gw->blobs, b->name, size, head, &b->writer, why);
    if (e) {
        free(b);
        return e;
    }
    b->spill = s;
    b->head_len = head;
    b->head = head ? xcalloc(1, head) : NULL;
    *s->end = b;
    s->end = &b->next;
    s->count++;
    s->gw->writers++;
    *out = b;
    return ERR_OK;
}

enum err spill_append(struct spilled *b, const void *bytes, size_t len, struct fault *why)
{
    if (!b->writer)
        return fault_set(why, ERR_BUSY, "this gateway is stopping");
    return blob_append(b->writer, bytes, len, why);
}

static struct blob_writer *find_behind(const struct spill *s)
{
    for (const struct spilled *b = s->first; b; b = b->next)
        if (b->writer && blob_writer_is_behind(b->writer))
            return b->writer;
    return NULL;
}

bool spill_is_behind(const struct spill *s) { return find_behind(s); }

static void on_writer_ready(void *ctx, enum err e, const struct fault *why)
{
    struct spill *s = ctx;
    spill_fn     *fn = s->on_ready;

    if (!fn || (!e && spill_await(s, fn, s->ready_ctx)))
        return;
    s->on_ready = NULL;
    fn(s->ready_ctx, e, why);
}

bool spill_await(struct spill *s, spill_fn *fn, void *ctx)
{
    struct blob_writer *w = find_behind(s);

    if (!w)
        return false;
    s->on_ready = fn;
    s->ready_ctx = ctx;
    blob_await(w, on_writer_ready, s);
    return true;
}

void spill_cancel_await(struct spill *s) { s->on_ready = NULL; }

/* After an error too: the next append or the seal reports it. */
static void release_body(void *request, enum err e, const struct fault *why)
{
    (void)e, (void)why;
    request_release(request);
}

void spill_pace_body(struct spill *s, struct request *r)
{
    if (spill_await(s, release_body, r))
        request_hold(r);
}

static void release_head(void *request, enum err e, const struct fault *why)
{
    if (e)
        request_fail_why(request, why);
    else
        request_release(request);
}

void spill_hold_head(struct spill *s, struct request *r)
{
    if (spill_await(s, release_head, r))
        request_hold(r);
}

size_t spill_memory(const struct spill *s)
{
    size_t bytes = 0;

    for (const struct spilled *b = s->first; b; b = b->next)
        bytes += b->writer ? blob_writer_memory(b->writer) : 0;
    return bytes;
}

const char *spilled_name(const struct spilled *b) { return b->name; }

size_t spill_count(const struct spill *s) { return s->count; }

const struct blob_info *spill_info(const struct spill *s, size_t i, const char **name)
{
    const struct spilled *b = s->first;

    while (i--)
        b = b->next;
    *name = b->name;
    return &b->info;
}

void spill_set_head(struct spilled *b, const void *head) { memcpy(b->head, head, b->head_len); }

void spill_confine(struct spill *s, const struct caller *caller) { s->caller = caller; }

const char *spill_unproven(const struct spill *s) { return s->unproven.data; }

void spill_alias(struct spill *s, const char *job, const char *name)
{
    struct alias *a;

    s->aliases = xrealloc(s->aliases, (s->alias_count + 1) * sizeof *s->aliases);
    a = &s->aliases[s->alias_count++];
    snprintf(a->job, sizeof a->job, "%s", job);
    snprintf(a->name, sizeof a->name, "%s", name);
}

const char *spill_resolve(const struct spill *s, const char *id)
{
    for (size_t i = 0; i < s->alias_count; i++)
        if (!strcmp(s->aliases[i].job, id))
            return s->aliases[i].name;
    return NULL;
}

static struct named *want(struct spill *s, const char *name, size_t len)
{
    struct named *n = s->named;

    while (n && (strcmp(n->name, name) != 0 || n->len < len))
        n = n->next;
    if (n)
        return n;
    n = xmalloc(sizeof *n);
    *n = (struct named){.spill = s, .next = s->named, .len = len};
    snprintf(n->name, sizeof n->name, "%s", name);
    return s->named = n;
}

void spill_want(struct spill *s, const char *name, size_t len) { want(s, name, len); }

/* Also answers the followers that have only waited for this spill. A callback may free its spill. */
static void end_lookup(struct spill *s)
{
    s->lookups--;
    for (struct spill *next; s && !s->lookups && !s->is_following; s = next) {
        next = s->follower;
        s->follower = NULL;
        if (s->line && s->line->last == s)
            s->line->last = NULL;
        s->done(s->ctx, s->err, s->err ? &s->why : NULL);
        if (next)
            next->is_following = false;
    }
}

static void on_found(void *ctx, enum err e, const struct fault *why, const struct blob_found *found)
{
    struct named *n = ctx;

    if (blob_is_unreachable(e)) {
        n->spill->err = e;
        n->spill->why = *why;
    }
    if (e)
        n->why = xmemdup(why, sizeof *why);
    else
        n->size = found->info.size;
    if (!e && found->len)
        buf_append(&n->start, found->bytes, found->len);
    end_lookup(n->spill);
}

/* A blob that is named as input begins its time anew: it must not be swept before the job is on record. */
static void ask(struct spill *s, struct named *n)
{
    const char       *only = s->caller ? access_sole_sender(s->caller) : NULL;
    bool              is_confined = only && job_id_is_valid(n->name), is_program = blob_name_is_program(n->name);
    struct blob_query query = {.name = n->name, .is_renewing = true, .len = n->len};
    struct fault      why;

    n->is_asked = true;
    s->lookups++;
    query.sender = is_confined && is_program ? access_program_sender(s->caller) : NULL;
    if (is_confined && !is_program && !owned_id_is_of(only, n->name))
        on_found(n, fault_set(&why, ERR_NO_BLOB, "there is no blob %s", n->name), &why, NULL);
    else
        blob_look_up(s->gw->blobs, &query, on_found, n);
}

void spill_look_up(struct spill *s, spill_fn *done, void *ctx)
{
    s->done = done;
    s->ctx = ctx;
    s->lookups++;
    s->is_following = s->line && s->line->last;
    if (s->is_following)
        s->line->last->follower = s;
    if (s->line)
        s->line->last = s;
    for (struct named *n = s->named; n; n = n->next)
        if (!n->is_asked)
            ask(s, n);
    end_lookup(s);
}

static void forget_named(struct spill *s)
{
    for (struct named *n; (n = s->named);) {
        s->named = n->next;
        buf_free(&n->start);
        free(n->why);
        free(n);
    }
}

void spill_keep_order(struct spill *s, struct spill *line) { s->line = line; }

enum err spill_peek(struct spill *s, const char *name, void *bytes, size_t len, size_t *got, uint64_t *size,
                    struct fault *why)
{
    const struct named *n;

    if (!s->gw->blobs)
        return fault_set(why, ERR_NO_BLOB, "this gateway keeps no blobs: it has no MILLRACE_BLOB_DIR");
    if (s->caller && access_sole_sender(s->caller) && strlen(name) >= JOB_ID_BYTES && blob_name_is_valid(name))
        buf_printf(&s->unproven, "%.*s,", JOB_ID_BYTES - 1, name);
    n = want(s, name, len);
    if (!n->is_asked)
        return fault_set(why, ERR_INTERNAL, "the blob %s was not looked up", name);
    if (n->why)
        return fault_set(why, n->why->err, "%s", n->why->detail);
    *got = len < n->start.len ? len : n->start.len;
    if (*got)
        memcpy(bytes, n->start.data, *got);
    *size = (uint64_t)n->size;
    return ERR_OK;
}

/* ---- the end -------------------------------------------------------------------- */

static void on_sealed(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    struct spilled *b = ctx;
    struct spill   *s = b->spill;

    s->gw->writers--;
    b->is_sealed = !e && !b->is_shared;
    if (!e) {
        b->info = *info;
    } else if (!s->err) {
        s->err = e;
        s->why = *why;
    }
    if (--s->sealing)
        return;
    if (s->err)
        spill_drop(s);
    s->done(s->ctx, s->err, s->err ? &s->why : NULL);
}

void spill_seal(struct spill *s, const char *wanted_sha256, spill_fn *done, void *ctx)
{
    s->done = done;
    s->ctx = ctx;
    s->sealing = s->count;
    for (struct spilled *b = s->first; b; b = b->next) {
        struct blob_writer *w = b->writer;

        b->writer = NULL;
        blob_seal(w, b->head, NULL, wanted_sha256, on_sealed, b);
    }
}

void spill_seal_by_digest(struct spill *s, spill_fn *done, void *ctx)
{
    struct spilled     *b = s->first;
    struct blob_writer *w = b->writer;

    s->done = done;
    s->ctx = ctx;
    s->sealing = 1;
    b->writer = NULL;
    b->is_shared = true;
    blob_seal_by_digest(w, b->head, on_sealed, b);
}

void spill_keep(struct spill *s)
{
    for (struct spilled *b = s->first; b; b = b->next)
        b->is_sealed = false; /* whatever becomes of it is no longer for us to say */
}

static void abort_writer(struct spilled *b)
{
    if (!b->writer)
        return;
    blob_abort(b->writer);
    b->writer = NULL;
    b->spill->gw->writers--;
}

void spill_drop(struct spill *s)
{
    struct spilled *b;

    while ((b = s->first)) {
        s->first = b->next;
        abort_writer(b);
        if (b->is_sealed)
            blob_discard(s->gw->blobs, b->name);
        free(b->head);
        free(b);
    }
    s->end = &s->first;
    s->count = 0;
}

void spill_free(struct spill *s)
{
    if (!s)
        return;
    spill_drop(s);
    if (s->next)
        s->next->before = s->before;
    *(s->before ? &s->before->next : &s->gw->spills) = s->next;
    forget_named(s);
    buf_free(&s->unproven);
    free(s->aliases);
    free(s);
}

void spills_stop(struct gateway *gw)
{
    for (struct spill *s = gw->spills; s; s = s->next)
        for (struct spilled *b = s->first; b; b = b->next)
            abort_writer(b);
}

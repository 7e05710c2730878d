/* SPDX-License-Identifier: Apache-2.0 */
/* merge.c - sends consecutive calls of one script as one command (lua/lib/merged.lua), and likewise the calls of
 * different scripts that a worker makes each second (lua/fleet/report.lua).
 *
 * Redis then starts the script once, and writes what the jobs share once: indexes, counters, their group. No call is
 * delayed, since the commands of a loop round leave in one write anyway, and none overtakes another. Each call gets its
 * own answer, so it is held and repeated as if it had been sent alone. A replay is not merged: nobody would repeat the
 * calls that fail together.
 */
#include "common/store/internal.h"
#include "common/str.h"

#define CALLS_MAX 100 /* a few milliseconds of Redis, during which other clients wait */
#define BYTES_MAX (256u << 10)
#define REPORT_ARGS_MAX 4000 /* of one call: Lua's unpack has a limit */

/* Only workers call these scripts. */
static bool begins_report(const struct call *c)
{
    return c->script == SCRIPT_renew_all || c->script == SCRIPT_offer || c->script == SCRIPT_beat;
}

static bool fits_report(const struct call *c)
{
    return (begins_report(c) || c->script == SCRIPT_lanes || c->script == SCRIPT_accounts) &&
           c->argc <= REPORT_ARGS_MAX;
}

/* first: the first call of the command, which may be c. */
static bool is_mergeable(const struct call *first, const struct call *c)
{
    if (c->is_replay)
        return false;
    if (begins_report(first))
        return fits_report(c);
    return c->script == first->script && (c->script == SCRIPT_create || c->script == SCRIPT_accept);
}

static void on_reply(redisAsyncContext *ac, void *reply, void *data)
{
    (void)ac;
    call_answered(data, reply);
}

/* An error or `epoch` in place of the array is the answer to each call. Any of them may end the connection. */
static void on_merged_reply(redisAsyncContext *ac, void *reply, void *data)
{
    const struct call *first = data;
    struct store      *s = first->store;
    const redisReply  *r = reply;
    size_t             count = first->merged_count;

    (void)ac;
    for (size_t i = 0; i < count; i++) {
        if (!s->link || s->phase == PHASE_CLOSED)
            r = NULL;
        call_answered(s->sent.first, r && r->type == REDIS_REPLY_ARRAY && r->elements == count ? r->element[i] : r);
    }
}

static void write_merged(const struct merge *m)
{
    struct call *c = m->first;
    bool         is_report = begins_report(c);
    struct call  all = {.store = c->store, .script = is_report ? SCRIPT_report : c->script};

    buf_reserve(&all.bytes, m->bytes);
    all.bytes.len = CALL_HEAD;
    call_text(&all, "merged");
    for (size_t i = 0; i < m->count; i++, c = c->next) {
        call_int(&all, c->argc + is_report);
        if (is_report)
            call_text(&all, script_names[c->script]);
        buf_append(&all.bytes, c->bytes.data + CALL_HEAD, c->bytes.len - CALL_HEAD);
        all.argc += c->argc;
    }
    m->first->merged_count = m->count;
    call_write(&all, on_merged_reply, m->first);
    buf_free(&all.bytes);
}

static bool fits(const struct merge *m, const struct call *c)
{
    return is_mergeable(m->first, c) && m->count < CALLS_MAX && m->bytes + c->bytes.len <= BYTES_MAX;
}

void merge_add(struct call *c)
{
    struct store *s = c->store;

    if (s->merge.count && !fits(&s->merge, c))
        merge_flush(s);
    if (!s->merge.count && !is_mergeable(c, c)) {
        call_write(c, on_reply, c);
        return;
    }
    if (!s->merge.count++)
        s->merge.first = c;
    s->merge.bytes += c->bytes.len;
    link_write_soon(s->link);
}

void merge_flush(struct store *s)
{
    const struct merge m = s->merge;

    if (s->phase == PHASE_AWAY) /* hiredis is closing the connection and takes no command; merge_abort follows */
        return;
    s->merge = (struct merge){0};
    if (m.count == 1)
        call_write(m.first, on_reply, m.first);
    else if (m.count)
        write_merged(&m);
}

void merge_abort(struct store *s)
{
    size_t count = s->merge.count;

    s->merge = (struct merge){0};
    while (count--)
        call_answered(s->sent.first, NULL);
}

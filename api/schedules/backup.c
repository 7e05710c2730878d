/* SPDX-License-Identifier: Apache-2.0 */
/* backup.c - a job survives a loss of Redis' data in its message, but a schedule has none, so each gateway keeps a
 * copy. The store keeps the most recently changed copy, and a deletion is final (common/store/lua/job/schedule.lua). */
#include "api/schedules/backup.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/schedules/schedule.h"
#include "api/submit/submit.h"
#include "common/clock.h"
#include "common/member.h"

#define DELETED_MS 86400000 /* how long a deletion is remembered, as in the store */
#define ADOPT_MS 10000      /* between two dry runs for a schedule */

struct backup {
    struct gateway *gw;
    json_t         *all;       /* owned: id -> fields as JSON text, or time of deletion (monotonic ms) */
    int64_t         since;     /* the last change that was read */
    int64_t         epoch;     /* of the store that has this whole copy */
    int64_t         reread_ms; /* mono: when to read all schedules again; 0: never */
    int             in_flight; /* store calls */
};

static void forget_old_deletions(struct backup *b)
{
    const char *id;
    json_t     *value;
    void       *next;

    json_object_foreach_safe(b->all, next, id, value)
    {
        if (json_is_integer(value) && mono_ms() - json_integer_value(value) > DELETED_MS)
            json_object_del(b->all, id);
    }
}

void backup_note(struct backup *b, const char *id, const char *fields)
{
    if (!json_is_integer(json_object_get(b->all, id)))
        json_object_set_new(b->all, id, *fields ? json_string_nocheck(fields) : json_integer(mono_ms()));
}

struct adoption {
    struct store *store;
    char          id[JOB_ID_BYTES];
};

static void on_checked(void *ctx, const struct outcome *outcome)
{
    struct adoption *a = ctx;

    if (!outcome->err)
        store_schedule(a->store, &(struct store_schedule){.verb = "adopt", .id = a->id, .needs = outcome->needs}, NULL,
                       NULL);
    free(a);
}

/* Release 0.2.0 did not store what a schedule's job refers to; a dry run of the job finds out. A failed dry run is
 * repeated, which also renews the age of the blobs that it opens. */
static void adopt(struct gateway *gw, const struct store_item *item)
{
    json_t          *fields = json_loadb(item->data, item->len, 0, NULL);
    struct adoption  a = {.store = gw->store};
    struct schedule *s = NULL;
    struct job_spec  job;
    struct fault     why;

    snprintf(a.id, sizeof a.id, "%s", item->id);
    if (!schedule_load(fields, &s, &why) && !schedule_job(s, &job, &why)) {
        job.is_check = true;
        submit_for(gw, NULL, text_of(fields, "sender"), &job, on_checked, xmemdup(&a, sizeof a));
    }
    schedule_free(s);
    json_decref(fields);
}

/* fields: JSON, in whose values every quote is escaped. */
static bool lacks_needs(const char *fields) { return *fields && !strstr(fields, "\"needs\":"); }

static void on_changes(void *ctx, const struct store_reply *reply)
{
    struct backup *b = ctx;

    b->in_flight--;
    if (reply->answer != STORE_OK || reply->epoch != b->epoch || !reply->item_count)
        return;
    b->since = reply->position;
    for (size_t i = 0; i < reply->item_count; i++) {
        backup_note(b, reply->items[i].id, reply->items[i].data);
        if (lacks_needs(reply->items[i].data) && !b->gw->is_stopping) {
            adopt(b->gw, &reply->items[i]);
            b->reread_ms = mono_ms() + ADOPT_MS;
        }
    }
    forget_old_deletions(b);
}

static void on_restored(void *ctx, const struct store_reply *reply)
{
    struct backup *b = ctx;

    b->in_flight--;
    if (reply->answer != STORE_OK)
        b->epoch = 0; /* restore everything again */
}

static void restore(struct backup *b)
{
    const char *id;
    json_t     *value;

    b->epoch = store_epoch(b->gw->store);
    b->since = 0;
    json_object_foreach(b->all, id, value)
    {
        const char *fields = json_is_string(value) ? json_string_value(value) : "";

        b->in_flight++;
        store_schedule(b->gw->store, &(struct store_schedule){.verb = "restore", .id = id, .fields = fields},
                       on_restored, b);
    }
}

void backup_update(struct backup *b)
{
    if (b->in_flight)
        return;
    if (b->epoch != store_epoch(b->gw->store))
        restore(b);
    if (b->reread_ms && mono_ms() >= b->reread_ms) {
        b->reread_ms = 0;
        b->since = 0;
    }
    b->in_flight++;
    store_schedule(b->gw->store, &(struct store_schedule){.verb = "changes", .since = b->since}, on_changes, b);
}

void backup_start(struct gateway *gw)
{
    gw->backup = xmemdup(&(struct backup){.gw = gw, .all = json_object()}, sizeof *gw->backup);
}

void backup_stop(struct gateway *gw)
{
    json_decref(gw->backup->all);
    free(gw->backup);
}

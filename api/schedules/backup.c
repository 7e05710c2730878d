/* SPDX-License-Identifier: Apache-2.0 */
/* backup.c - this gateway's copy of all schedules, which it writes back when Redis may have lost data.
 *
 * A job survives such a loss in its message; a schedule has no message. Of several copies the store keeps the one that
 * was changed last, and a deletion is final (common/store/lua/job/schedule.lua).
 */
#include "api/schedules/backup.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/schedules/schedule.h"
#include "api/submit/submit.h"
#include "common/clock.h"

#define DELETED_MS 86400000 /* for which a deletion is remembered, as in the store */
#define READ_ALL_MS 10000   /* older gateways make, pause and delete schedules without noting a change */

struct backup {
    struct gateway *gw;
    json_t         *all;       /* owned: id -> its fields as one text, or when it was seen deleted (mono ms) */
    char            since[24]; /* the last change that was read */
    int64_t         epoch;     /* of the store that has all of this copy */
    int64_t         read_ms;   /* when all were last asked for (mono) */
    int             asked;     /* calls without an answer */
};

static void forget_old_deletions(struct backup *c)
{
    const char *id;
    json_t     *value;
    void       *next;

    json_object_foreach_safe(c->all, next, id, value)
    {
        if (json_is_integer(value) && mono_ms() - json_integer_value(value) > DELETED_MS)
            json_object_del(c->all, id);
    }
}

void backup_note(struct backup *c, const char *id, const char *fields)
{
    if (!json_is_integer(json_object_get(c->all, id)))
        json_object_set_new(c->all, id, *fields ? json_string_nocheck(fields) : json_integer(mono_ms()));
}

/* A stored schedule whose needs are being found out. */
struct adoption {
    struct store *store;
    char          id[JOB_ID_BYTES];
};

static void on_checked(void *ctx, const struct outcome *outcome)
{
    struct adoption *a = ctx;

    if (!outcome->err)
        store_schedule(a->store, (const char *const[]){"adopt", a->id, outcome->needs, NULL}, NULL, NULL);
    free(a);
}

/* Release 0.2.0 did not store what a schedule's job refers to. While the check fails it is repeated with each reading
 * of all schedules, which also renews the age of the blobs that it opens. */
static void adopt(struct gateway *gw, const struct store_item *item)
{
    json_t          *fields = json_loadb(item->data, item->len, 0, NULL);
    const char      *text = schedule_field(fields, "text");
    struct adoption  a = {.store = gw->store};
    struct schedule *s = NULL;
    struct job_spec  order;
    struct fault     why;

    snprintf(a.id, sizeof a.id, "%s", item->id);
    if (!schedule_read(text, strlen(text), &s, &why) && !schedule_order(s, &order, &why)) {
        order.is_check = true;
        submit_for(gw, NULL, schedule_field(fields, "sender"), &order, on_checked, xmemdup(&a, sizeof a));
    }
    schedule_free(s);
    json_decref(fields);
}

/* fields: JSON, in whose values every quote is escaped. */
static bool lacks_needs(const char *fields) { return *fields && !strstr(fields, "\"needs\":"); }

static void on_changes(void *ctx, const struct store_reply *reply)
{
    struct backup *c = ctx;

    c->asked--;
    if (reply->answer != STORE_OK || reply->epoch != c->epoch || reply->item_count < 2)
        return;
    snprintf(c->since, sizeof c->since, "%s", reply->items->id);
    for (size_t i = 1; i < reply->item_count; i++) {
        backup_note(c, reply->items[i].id, reply->items[i].data);
        if (lacks_needs(reply->items[i].data) && !c->gw->is_stopping)
            adopt(c->gw, &reply->items[i]);
    }
    forget_old_deletions(c);
}

static void on_restored(void *ctx, const struct store_reply *reply)
{
    struct backup *c = ctx;

    c->asked--;
    if (reply->answer != STORE_OK)
        c->epoch = 0; /* all of it once more */
}

static void restore(struct backup *c)
{
    const char *id;
    json_t     *value;

    c->epoch = store_epoch(c->gw->store);
    strcpy(c->since, "0");
    json_object_foreach(c->all, id, value)
    {
        const char *fields = json_is_string(value) ? json_string_value(value) : "";

        c->asked++;
        store_schedule(c->gw->store, (const char *const[]){"restore", id, fields, NULL}, on_restored, c);
    }
}

void backup_update(struct backup *c)
{
    if (c->asked)
        return;
    if (c->epoch != store_epoch(c->gw->store))
        restore(c);
    if (mono_ms() - c->read_ms > READ_ALL_MS) {
        c->read_ms = mono_ms();
        strcpy(c->since, "0");
    }
    c->asked++;
    store_schedule(c->gw->store, (const char *const[]){"changes", c->since, NULL}, on_changes, c);
}

void backup_start(struct gateway *gw)
{
    struct backup *c = gw->backup = xcalloc(1, sizeof *c);

    c->gw = gw;
    c->all = json_object();
}

void backup_stop(struct gateway *gw)
{
    struct backup *c = gw->backup;

    json_decref(c->all);
    free(c);
}

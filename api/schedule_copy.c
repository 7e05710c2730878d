/* SPDX-License-Identifier: Apache-2.0 */
/* schedule_copy.c - this gateway's copy of all schedules, which it writes back when Redis may have lost data.
 *
 * A job survives such a loss in its message; a schedule has no message. Of several copies the store keeps the one that
 * was changed last, and a deletion is final (common/store/lua/schedule.lua).
 */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "common/clock.h"

#define DELETED_MS 86400000 /* for which a deletion is remembered, as in the store */
#define READ_ALL_MS 10000   /* older gateways make, pause and delete schedules without noting a change */

struct schedule_copy {
    struct gateway *gw;
    json_t         *all;       /* owned: id -> its fields as one text, or when it was seen deleted (mono ms) */
    char            since[24]; /* the last change that was read */
    int64_t         epoch;     /* of the store that has all of this copy */
    int64_t         read_ms;   /* when all were last asked for (mono) */
    int             asked;     /* calls without an answer */
};

static void forget_old_deletions(struct schedule_copy *c)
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

void schedule_copy_note(struct schedule_copy *c, const char *id, const char *fields)
{
    if (!json_is_integer(json_object_get(c->all, id)))
        json_object_set_new(c->all, id, *fields ? json_string_nocheck(fields) : json_integer(mono_ms()));
}

static void on_changes(void *ctx, const struct store_reply *reply)
{
    struct schedule_copy *c = ctx;

    c->asked--;
    if (reply->answer != STORE_OK || reply->epoch != c->epoch || reply->item_count < 2)
        return;
    snprintf(c->since, sizeof c->since, "%s", reply->items->id);
    for (size_t i = 1; i < reply->item_count; i++)
        schedule_copy_note(c, reply->items[i].id, reply->items[i].data);
    forget_old_deletions(c);
}

static void on_restored(void *ctx, const struct store_reply *reply)
{
    struct schedule_copy *c = ctx;

    c->asked--;
    if (reply->answer != STORE_OK)
        c->epoch = 0; /* all of it once more */
}

static void restore(struct schedule_copy *c)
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

void schedule_copy_update(struct schedule_copy *c)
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

struct schedule_copy *schedule_copy_new(struct gateway *gw)
{
    struct schedule_copy *c = xcalloc(1, sizeof *c);

    c->gw = gw;
    c->all = json_object();
    return c;
}

void schedule_copy_free(struct schedule_copy *c)
{
    if (!c)
        return;
    json_decref(c->all);
    free(c);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* reads.c - states and results, for calls that do not wait of a replica first.
 *
 * A replica tells what was so a moment ago. It is believed where that cannot
 * mislead: of the same epoch as the store, about a job that it knows, and about
 * a result only when the job has ended. That it has failed may have been taken
 * back by a retry. All else is asked of the store, so that who was told an id
 * finds it, and who was told of an end finds the result. */
#include "api/reply/reads.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/reply/hold.h"

#define LATE_MS 200 /* a replica that owes an answer for so long keeps nobody else waiting */

struct reading {
    struct gateway *gw;
    struct request *request;
    char            id[JOB_ID_BYTES];
    bool            with_result;
    store_fn       *fn;
    void           *ctx;
};

static void ask_store(struct gateway *gw, const char *id, bool watch, bool with_result, store_fn *fn, void *ctx)
{
    if (with_result)
        store_result(store_held(gw->store), id, watch, fn, ctx);
    else
        store_get(store_held(gw->store), id, watch, fn, ctx);
}

static bool is_believed(const struct reading *reading, const struct store_reply *reply)
{
    return reply->answer == STORE_OK && reply->epoch == store_epoch(reading->gw->store) &&
           reply->record->state != JOB_FAILED && (!reading->with_result || job_has_ended(reply));
}

static void ask_primary(void *ctx, bool may_continue)
{
    struct reading *reading = ctx;

    if (may_continue)
        ask_store(reading->gw, reading->id, false, reading->with_result, reading->fn, reading->ctx);
    else
        reading->fn(reading->ctx, &(struct store_reply){.answer = STORE_DOWN});
    free(reading);
}

static void on_read(void *ctx, const struct store_reply *reply)
{
    struct reading *reading = ctx;
    struct gateway *gw = reading->gw;
    bool            is_given = is_believed(reading, reply);

    series_add(gw->replica_reads[is_given], 1);
    if (is_given) {
        reading->fn(reading->ctx, reply);
        free(reading);
    } else if (!store_is_holding(gw->store)) {
        ask_primary(reading, true);
    } else if (!holds_add(&(struct hold){.request = reading->request, .fn = ask_primary, .ctx = reading})) {
        ask_primary(reading, false);
    }
}

bool read_uses_replica(const struct request *r)
{
    const struct store *replica = request_gateway(r)->replica;

    return !request_query(r, "wait") && replica && store_is_up(replica) && !store_is_late(replica, LATE_MS);
}

void read_job(struct request *r, const char *id, bool watch, bool with_result, store_fn *fn, void *ctx)
{
    struct gateway *gw = request_gateway(r);
    struct reading *reading;

    if (!read_uses_replica(r)) {
        ask_store(gw, id, watch, with_result, fn, ctx);
        return;
    }
    reading = xcalloc(1, sizeof *reading);
    *reading = (struct reading){.gw = gw, .request = r, .with_result = with_result, .fn = fn, .ctx = ctx};
    memcpy(reading->id, id, sizeof reading->id);
    store_read(gw->replica, id, with_result, on_read, reading);
}

bool job_has_ended(const struct store_reply *reply) { return job_state_is_terminal(reply->record->state); }

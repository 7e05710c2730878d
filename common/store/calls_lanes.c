/* SPDX-License-Identifier: Apache-2.0 */
/* calls_lanes.c - store calls that assign lanes and report their use (lanes.lua). */
#include "common/store/internal.h"

static struct call *lanes_call(struct store *s, const char *what, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_lanes, fn, ctx);

    call_text(c, what);
    return c;
}

void store_lane_pick(struct store *s, const struct store_pick *pick, store_fn *fn, void *ctx)
{
    struct call *c = lanes_call(s, "pick", fn, ctx);

    call_text(c, pick->kind);
    call_text(c, pick->sender);
    call_text(c, pick->priority);
    call_int(c, pick->weight);
    call_int(c, pick->is_admin);
    call_int(c, pick->small_us);
    call_int(c, pick->coming);
    call_int(c, pick->unconfirmed);
    call_run(c);
}

void store_lanes_poll(struct store *s, const char *const *kinds, const int *durable, const uint32_t *waiting, int count,
                      store_fn *fn, void *ctx)
{
    struct call *c = lanes_call(s, "look", fn, ctx);

    for (int i = 0; i < count; i++) {
        call_text(c, kinds[i]);
        call_int(c, durable[i]);
        call_int(c, waiting[i]);
    }
    call_run(c);
}

void store_takeover_lane(struct store *s, const char *kind, store_fn *fn, void *ctx)
{
    struct call *c = lanes_call(s, "takeover", fn, ctx);

    call_text(c, kind);
    call_run(c);
}

void store_slot_limits(struct store *s, const char *limits)
{
    struct call *c = lanes_call(s, "limits", NULL, NULL);

    call_text(c, limits);
    call_run(c);
}

void store_lanes_report(struct store *s, const char *worker, int slots, const struct store_lane *lanes, size_t count,
                        store_fn *fn, void *ctx)
{
    struct call *c = lanes_call(s, "told", fn, ctx);

    call_text(c, worker);
    call_int(c, slots);
    for (size_t i = 0; i < count; i++) {
        call_text(c, lanes[i].kind);
        call_int(c, lanes[i].lane);
        call_int(c, lanes[i].ms);
        call_int(c, lanes[i].waiting);
    }
    call_run(c);
}

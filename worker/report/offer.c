/* SPDX-License-Identifier: Apache-2.0 */
/* offer.c - repeats the worker's offer, which the store forgets after 6 s. */
#include "worker/report/offer.h"

#include <stdlib.h>

#include "worker/environments.h"

#define OFFER_MS 1500

static void on_offered(void *ctx, const struct store_reply *reply)
{
    struct worker *w = ctx;

    if (reply->answer != STORE_OK || w->phase != PHASE_SERVING)
        return;
    free(w->lacks);
    w->lacks = xstrdup(reply->data);
}

void offer_tick(struct worker *w, int64_t now_ms)
{
    char *text;

    if (!w->environments || now_ms < w->offer_ms || w->phase >= PHASE_LEAVING || !w->store || !store_is_up(w->store))
        return;
    w->offer_ms = now_ms + OFFER_MS;
    text = w->phase == PHASE_SERVING ? json_dumps(environments_offer(w), JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    store_offer(w->store, w->id, text ? text : "", on_offered, w);
    free(text);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* pull.c - POST /pullCompleted?top=N: finished hash jobs, newest first, each handed out once.
 *
 * The answer is the only notice of what a pull has removed. So a pull that has waited, for the gateway or for Redis, is
 * not sent once its client has left. */
#include "api/results/pull.h"

#include <stdio.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/gateway.h"
#include "api/reply/errors.h"
#include "common/hex.h"

#define TOP_MAX 1000 /* in one answer; ask again for more */

static void on_pulled(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct buf      body = {0};

    if (reply->answer == STORE_LATER) {
        request_fail(r, ERR_BUSY, "Redis has just come back, and gateways repeat which results they had handed out");
        return;
    }
    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    buf_text(&body, "[");
    for (size_t i = 0; i < reply->item_count; i++) {
        const struct store_item *item = &reply->items[i];

        buf_printf(&body, "%s{\"id\":\"%s\",\"value\":\"", i ? "," : "", item->id);
        hex_put(&body, item->data, item->len);
        buf_text(&body, "\"}");
    }
    buf_text(&body, "]\n");
    request_answer(r, 200, "application/json", &body);
}

/* Plain decimal >= 1, of any length; cut to TOP_MAX. 0: malformed. */
static int64_t read_top(const char *text)
{
    int64_t top = 0;

    if (!text || !*text)
        return 0;
    for (; *text; text++) {
        if (*text < '0' || *text > '9')
            return 0;
        top = top * 10 + (*text - '0');
        if (top > TOP_MAX)
            top = TOP_MAX;
    }
    return top;
}

static bool is_wanted(void *request) { return !request_has_left(request); }

static void pull_end(struct request *r)
{
    const char   *given = request_header(r, "Idempotency-Key");
    int64_t       top = read_top(request_query(r, "top"));
    char          key[IDEMPOTENCY_BYTES];
    struct store *store = request_gateway(r)->store;

    if (!top)
        request_fail(r, ERR_PARAM, "top is required: how many results at most, a plain decimal from 1");
    else if (given && strlen(given) >= IDEMPOTENCY_BYTES)
        request_fail(r, ERR_REQUEST, "the Idempotency-Key takes at most 255 bytes");
    else if (request_was_given_up(r))
        request_fail(r, ERR_BUSY, "the client closed the connection while this pull waited; nothing was taken");
    else {
        snprintf(key, sizeof key, "%s", given ? given : "");
        access_own_key(request_caller(r), key);
        store = store_while_wanted(store, is_wanted);
        store_pull(*key ? store_held(store) : store_held_until_sent(store), "hash", top, key, on_pulled, r);
    }
}

const struct handler pull_handler = {NULL, NULL, pull_end, NULL};

/* SPDX-License-Identifier: Apache-2.0 */
/* hold.h - requests that wait for Redis during a short outage (MILLRACE_HOLD_SECONDS). */
#ifndef MILLRACE_REPLY_HOLD_H
#define MILLRACE_REPLY_HOLD_H

#include <stdbool.h>
#include <stdint.h>

struct gateway;
struct request;

/* The field `hold` of a route. */
enum hold_rule {
    HOLD_BY_ERRORS,      /* held if the route's errors include ERR_STORE_DOWN */
    HOLD_NEVER,          /* its callers have their own answer to an outage */
    HOLD_UNLESS_REPLICA, /* reads.c holds it, if the read replica cannot answer */
};

/* may_continue: Redis is back. Otherwise the time is over, the client has left or the gateway stops. */
typedef void hold_fn(void *ctx, bool may_continue);

struct hold {
    struct request *request; /* must stay unanswered until fn is called */
    hold_fn        *fn;
    void           *ctx;
    bool            has_large_body; /* fn counts the request in the gateway's released_bodies */
    const char     *sender;         /* borrowed; if not NULL, at most sender_max of its requests are held */
    int64_t         sender_max;
};

/* For the time in which store_is_holding. Copies hold, and calls its fn later. False: too many requests are held. */
bool holds_add(const struct hold *hold);

/* Whether requests were held at any time after since_ms (mono). */
bool holds_occurred_since(const struct gateway *gw, int64_t since_ms);

/* Whether a stopping gateway should wait: requests are held, or have just been released. */
bool holds_are_pending(const struct gateway *gw);

void holds_on_store_up(struct gateway *gw);
void holds_start(struct gateway *gw);
void holds_stop(struct gateway *gw); /* ends all holds, and refuses new ones */

#endif

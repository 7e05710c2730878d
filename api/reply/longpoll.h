/* SPDX-License-Identifier: Apache-2.0 */
/* longpoll.h - requests that may wait (?wait=S) until a job, a group or one of its jobs has ended. */
#ifndef MILLRACE_REPLY_LONGPOLL_H
#define MILLRACE_REPLY_LONGPOLL_H

#include "common/store/store.h"

struct gateway;
struct longpolls;
struct request;
struct waiter;

/* How one route waits. A request ends with one call of answer or answer_gone, or with an error if the store fails. */
struct longpoll {
    int  linger_ms;    /* pause after an event, because more may follow */
    bool wants_result; /* answer needs the result of a completed job */
    /* Reads from the store. watch: the store must also report the next event of this id. */
    void (*ask)(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx);
    bool (*is_over)(const struct store_reply *reply);                   /* there is nothing to wait for */
    void (*answer)(struct request *r, const struct store_reply *reply); /* with STORE_OK */
    void (*answer_gone)(struct request *r, const char *id);
};

/* Call longpoll_start from a handler's end, and use longpoll_gone as the handler's gone. */
void longpoll_start(struct request *r, const char *id, const struct longpoll *poll);
void longpoll_gone(struct request *r);

typedef void longpoll_news_fn(void *ctx, const struct store_end *end);

/* For a response that reads the store itself. After longpoll_listen, fn is called once without `end`: at the next event
 * of id, when events may have been missed, or when the gateway stops. Until then it gets the ends of longpolls_result.
 * The listener is owned; longpoll_listener_free accepts NULL. */
struct waiter *longpoll_listener_new(struct gateway *gw, const char *id, longpoll_news_fn *fn, void *ctx);
void           longpoll_listen(struct waiter *listener);
void           longpoll_listener_free(struct waiter *listener);

void longpolls_start(struct gateway *gw);
void longpolls_finish(struct gateway *gw); /* answers all waiting requests; may be repeated */
void longpolls_free(struct gateway *gw);

/* The store's event for a job or group. reply NULL: the waiters must read it. id NULL: all waiters read again. */
void longpolls_ended(struct longpolls *set, const char *id, const struct store_reply *reply);

/* The store's event `result`. Only listeners get it. */
void longpolls_result(struct longpolls *set, const char *group, const struct store_end *end);

#endif

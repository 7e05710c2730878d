/* SPDX-License-Identifier: Apache-2.0 */
/* longpoll.h - calls about one job or group that may wait for its end, or for that of a member (?wait=S). */
#ifndef MILLRACE_REPLY_LONGPOLL_H
#define MILLRACE_REPLY_LONGPOLL_H

#include "common/store/store.h"

struct gateway;
struct longpolls;
struct request;

/* A call about a job or a group that may wait for something to happen. ask asks the store, which is to tell
 * of the next event of this id where watch is set; is_over: whether there is nothing to wait for. Once, answer is
 * called with a reply that is OK, or answer_gone. To be started from a handler's end, with longpoll_gone as its gone.
 */
struct longpoll {
    int  linger_ms;    /* after an event: more may be about to come */
    bool wants_result; /* of a job that has completed */
    void (*ask)(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx);
    bool (*is_over)(const struct store_reply *reply);
    void (*answer)(struct request *r, const struct store_reply *reply);
    void (*answer_gone)(struct request *r, const char *id);
};
void              longpoll_start(struct request *r, const char *id, const struct longpoll *poll);
void              longpoll_gone(struct request *r);

void longpolls_start(struct gateway *gw);
void longpolls_finish(struct gateway *gw); /* answers all waiting requests; may be repeated */
void longpolls_free(struct gateway *gw);

/* Something happened: the job has ended, with this reply; NULL: who waits has to ask. id NULL: everyone looks again. */
void longpolls_ended(struct longpolls *set, const char *id, const struct store_reply *reply);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* audit_impl.h - one audit, for audit.c, which makes it, and audit_json.c, which tells it. */
#ifndef MILLRACE_AUDIT_IMPL_H
#define MILLRACE_AUDIT_IMPL_H

#include "api/gateway.h"
#include "api/repair/findings.h"
#include "common/ticker.h"

struct asker {
    struct asker   *next;
    struct request *request;
};

struct audits {
    struct gateway *gw;
    struct series  *ok, *wrong;        /* audits made, by what they found */
    struct asker   *running, *waiting; /* owned */
    struct ticker   ticker;
    bool            is_busy;

    /* of the one that runs */
    struct findings found;
    struct balance  balance; /* of the last look */
    int64_t         missing; /* least of all looks */
    json_t         *before;  /* owned: the counters of the last look, before the messages were counted .. */
    json_t         *books;   /* .. and behind that */
    bool            has_broker;
    int64_t         consumers[WORK_QUEUES_MAX];
    int64_t         bundles[WORK_QUEUES_MAX]; /* that are ready: each is the message of some jobs */
    json_t         *walk;                /* owned: what the walk through the books has told */
    int64_t         asked_ms;            /* mono: for its last step */
    int64_t         since_ms;            /* it is to begin then or later, by the store's clock */
    int64_t         epoch;
    int             round, restarts, recounts;
    int             part; /* work queue that is being looked at */
    size_t          at;   /* finding to look at next */
};

/* The counters of a kind. */
const json_t *audit_kind(const json_t *books, int kind);

/* Appends what the audit found; false: something is wrong. */
bool audit_to_json(const struct audits *a, struct buf *out);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* gateway.h - what the parts of millrace-api share, and who answers what. */
#ifndef MILLRACE_GATEWAY_H
#define MILLRACE_GATEWAY_H

#include <jansson.h>
#include <stdbool.h>
#include <uv.h>

#include "api/http/http.h"
#include "common/broker/broker.h"
#include "common/config.h"
#include "common/metrics.h"
#include "common/store/store.h"
#include "kinds/kind.h"

struct blob_store;
struct longpolls; /* longpoll.c: requests that wait for the end of a job, or in a group */
struct relay;     /* relay.c: outbox to broker */
struct depths;    /* stats.c: queue lengths as the broker tells them */
struct spill;     /* spill.c: what requests write into blobs */
struct audits;    /* audit.c: who waits for one */
struct outputs;   /* output.c: who reads the output of jobs */
struct keeper;    /* output_archive.c: where it goes when they have ended */
struct history;   /* history.c: how the fleet was */
struct followers; /* events.c: who reads /events */
struct bundler;   /* bundler.c: small jobs that travel together */
struct stranded;  /* requeue.c: messages in queues that nobody reads */
struct lanes;     /* lanes.h: the queues of each kind */
struct lane_router;     /* lane_router.h: whose jobs go to which of them */
struct room;      /* delayed.c: jobs that may not start yet */
struct sweep;     /* sweep.c: removes blobs that nobody needs */
struct callbacks; /* callbacks.c: tells URLs that a job has ended */
struct timetable; /* scheduler.c: makes the jobs of schedules */

struct gateway {
    uv_loop_t         *loop;
    struct settings    settings;
    struct limits      limits;                  /* of inputs, from the settings */
    struct commands   *commands, *environments; /* owned; NULL: none are listed */
    struct metrics    *metrics;
    struct store      *store;
    struct store      *replica; /* NULL without MILLRACE_REDIS_READ_URL */
    struct broker     *broker;
    struct blob_store *blobs; /* NULL without a directory for them */
    struct http       *http;
    struct http       *metrics_http; /* NULL without a port of its own */
    struct auth       *auth;         /* NULL without keys */
    struct auth       *senders;      /* of programs, beside them: program_auth.h; NULL */
    struct quotas     *quotas;       /* quota.h; NULL without keys */
    struct longpolls  *longpolls;
    struct relay      *relay;
    struct depths     *depths;
    struct capacity     *capacity;
    struct audits     *audits;
    struct losses     *losses;
    struct works      *works;
    struct timetable  *timetable;
    struct joiner     *joiner;

    struct schedule_copy *schedule_copy;

    struct callbacks  *callbacks; /* NULL without MILLRACE_CALLBACK_HOSTS */
    struct outputs    *outputs;
    struct keeper     *keeper;
    struct history    *history;
    struct followers  *followers;
    struct bundler    *bundler;
    struct stranded   *stranded;
    struct lanes      *lanes;
    struct lane_router      *lane_router;
    int                queue_count; /* in each lane: of the kinds, and of their bundles */
    struct room       *room;
    int                bundle_queues[KIND_COUNT]; /* as the broker numbers them; of kinds that have bundles */
    int                room_queue;                /* likewise */
    struct sweep      *sweep;                     /* NULL without blobs */
    struct spill      *spills;
    int                writers; /* of blobs, in all spills */
    int                aheads;  /* bodies that the pool reads */
    int64_t            announced_bytes; /* of bodies whose blobs are not begun yet, space.h */
    bool               is_stopping;
    int                streams_max; /* long answers at one time, as the limit of descriptors allows */
    int                extra_files; /* descriptors of results beyond one for each reader, pieces.h */
    int                submits;     /* under way, and uploads: an end waits for them */
    struct series     *accepted[KIND_COUNT];
    struct series     *held[KIND_COUNT];
    struct series     *replica_reads[2]; /* asked again, given; NULL without a replica */
    struct series     *confirm_seconds;
    char              *description; /* owned: /openapi.json, from its first call on */
};

#endif

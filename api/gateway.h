/* SPDX-License-Identifier: Apache-2.0 */
/* gateway.h - the state that all parts of millrace-api share. services.c starts and stops the parts. */
#ifndef MILLRACE_GATEWAY_H
#define MILLRACE_GATEWAY_H

#include <jansson.h>
#include <stdbool.h>
#include <uv.h>

#include "api/http/http.h"
#include "api/queues.h"
#include "api/store_clock.h"
#include "common/broker/broker.h"
#include "common/config.h"
#include "common/metrics.h"
#include "common/store/store_gateway.h"
#include "kinds/kind.h"

struct gateway {
    uv_loop_t          *loop;
    struct settings     settings;
    struct limits       limits;                  /* of inputs, from the settings */
    struct pools        pools;                   /* likewise */
    struct commands    *commands, *environments; /* owned; NULL: none are listed */
    struct auth        *auth;                    /* NULL without keys */
    struct auth        *senders;                 /* keys that may send programs (auth/program_auth.h), or NULL */
    const struct route *routes;                  /* of the main port */
    char               *description;             /* owned: /openapi.json, built on the first request for it */
    struct json_t      *scaling;                 /* owned: the last document of /scaling */
    int64_t             scaling_ms;              /* mono: when it was computed */
    bool                is_stopping;             /* since the signal */
    bool                is_closing;              /* its time is over: requests in progress start no further work */

    struct store      *store;
    struct store_clock clock;   /* queue/bundler.c sets it */
    struct store      *replica; /* NULL without MILLRACE_REDIS_READ_URL */
    struct broker     *broker;
    struct blob_store *blobs; /* NULL without MILLRACE_BLOB_DIR */
    struct http       *http;
    struct http       *metrics_http; /* NULL without a port of its own */

    /* The private state of each service, and where it is defined. */
    struct local_users *local_users; /* auth/local_users.c; NULL with keys or MILLRACE_INSECURE */
    struct quotas      *quotas;      /* auth/quota.c; NULL without keys */
    struct callbacks   *callbacks;   /* callbacks/callbacks.c; NULL without MILLRACE_CALLBACK_HOSTS */
    struct followers   *followers;   /* fleet/events.c */
    struct history     *history;     /* fleet/history.c */
    struct depths      *depths;      /* fleet/depths.c */
    struct peers       *peers;       /* fleet/peers.c */
    struct spill       *spills;      /* input/spill.c: a list */
    struct buckets     *buckets;     /* objects/buckets.c; NULL without MILLRACE_BUCKETS_FILE */
    struct broken_uploads *broken_uploads; /* objects/broken.c; likewise */
    struct bundler     *bundler;     /* queue/bundler.c */
    struct capacity    *capacity;    /* queue/capacity.c */
    struct delayed     *delayed;     /* queue/delayed.c */
    struct lane_router *lane_router; /* queue/lane_router.c */
    struct lanes       *lanes;       /* queue/lanes.c */
    struct relay       *relay;       /* queue/relay.c */
    struct spares      *spares;      /* queue/spares.c */
    struct audits      *audits;      /* repair/audit_impl.h */
    struct joiner      *joiner;      /* repair/join.c */
    struct losses      *losses;      /* repair/lost.c */
    struct pool_check  *pool_check;  /* repair/pool_check.c */
    struct strays      *strays;      /* repair/strays.c */
    struct sweep       *sweep;       /* repair/sweep.c; NULL without blobs */
    struct evictions   *evictions;   /* repair/evictions.c */
    struct surplus     *surplus;     /* repair/surplus.c */
    struct tasks       *tasks;       /* repair/tasks.c */
    struct holds       *holds;       /* reply/hold.c */
    struct longpolls   *longpolls;   /* reply/longpoll.c */
    struct outputs     *outputs;     /* results/output.c */
    struct archiver    *archiver;    /* results/output_archive.c */
    struct backup      *backup;      /* schedules/backup.c */
    struct scheduler   *scheduler;   /* schedules/scheduler.c */

    /* The broker's numbers for the queues of lane 0 (queues.h). Each further lane adds queue_count. */
    const char *queue_names[QUEUES_MAX];
    int         queue_count, work_queue_count;
    int         bundle_queues[KIND_COUNT]; /* only for kinds that have bundles */
    int         due_queue;                 /* delayed messages arrive here when their delay has passed */

    int     writers;         /* blobs that spills are writing */
    int     released_bodies; /* requests with a large body that were held, and are in progress now */
    int     result_lookups; /* store calls in flight for result= */
    int     aheads;          /* bodies that the thread pool is parsing (input/ahead.h) */
    int64_t announced_bytes; /* that bodies in flight may yet write to blobs (input/space.h) */
    int     streams_max;     /* streamed responses at a time, as the descriptor limit allows */
    _Atomic int extra_files; /* open result files beyond one for each reader (results/pieces.h) */
    int     submits;         /* submits, uploads and bulk operations in flight: shutdown waits for them */

    struct metrics *metrics;
    struct series  *accepted[KIND_COUNT];
    struct series  *held[KIND_COUNT];
    struct series  *replica_reads[2]; /* asked again, given; NULL without a replica */
    struct series  *confirm_seconds;
};

#endif

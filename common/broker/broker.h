/* SPDX-License-Identifier: Apache-2.0 */
/* broker.h - RabbitMQ, seen from an event loop that must never block.
 *
 * The library's own I/O can hang for ever, so only its codec is used, here and
 * nowhere else; two connections (publish, consume) live on the caller's loop.
 * Calls return at once; every callback comes from the loop, never from inside
 * a call but broker_stop. Reconnects, the topology (work, delay and dead
 * queues), heartbeats and windows are its own affair.
 *
 * Order of calls:
 *   1. broker_start, once           4. broker_ack / broker_nack per delivery
 *   2. broker_publish, any time     5. broker_stop
 *   3. on channel_ready: broker_consume
 */
#ifndef MILLRACE_BROKER_H
#define MILLRACE_BROKER_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

#include "common/err.h"
#include "common/job/msg.h"
#include "common/job/pool.h"
#include "common/net/tls.h"

struct broker; /* one per process */

/* Each kind has several work queues, its lanes. Lane 0 is millrace.KIND, which everybody knows; millrace.KIND.lane.1
 * and so on are declared when they are first used. Any of them holds any job of the kind. A queue is told by one
 * number, and so are its messages in what is counted: lane x kind_count + kind. The queue of a pool, and
 * that of a kind's bundles, counts as one more kind here. */
#define BROKER_LANES 32
#define BROKER_DUE "due" /* in the place of a kind: the queue to which messages come back that had to wait */

/* What stands for the number of messages in a queue. */
#define BROKER_NO_QUEUE INT64_C(-1)
#define BROKER_NOT_KNOWN INT64_C(-2) /* the queue is there, and its leader does not say */

enum broker_outcome {
    BROKER_CONFIRMED, /* the broker has it, safely, in at least one queue */
    BROKER_RETURNED,  /* unroutable (mandatory): no queue has it */
    BROKER_NACKED,    /* refused by the broker */
    BROKER_UNKNOWN,   /* deadline passed or connection lost: it may or may not be there */
    BROKER_DOWN,      /* not sent: no connection, or the broker has blocked it, or the queue confirms nothing */
};

/* Where a message goes. */
enum broker_target {
    BROKER_TO_WORK,     /* the queue of the message's kind, pool and lane */
    BROKER_TO_DELAY,    /* millrace.delay.<2^rung>, from there to the work queue */
    BROKER_TO_DUE,     /* the waiting room: millrace.due, after 2^rung seconds */
    BROKER_TO_DEAD,     /* millrace.dead; broker_bury alone says why */
    BROKER_TO_RUNNING,  /* the running queue of the message's kind, pool and lane (broker_declare_running) */
    BROKER_FROM_OUTBOX, /* as BROKER_TO_WORK, and nobody waits for it: so it may try a queue that confirms nothing */
};

/* One unacknowledged message. channel and generation name the channel that
 * delivered it: an ack after that channel's end has no effect and does no harm. */
struct delivery {
    struct msg  *msg; /* owned by the delivery */
    struct fault bad; /* err != ERR_OK: properties or headers that make no job */
    void        *raw; /* owned: those, as they came; NULL when they make one */
    size_t       raw_len;
    uint64_t     tag; /* delivery tag */
    uint64_t     generation;
    int          channel;
    int          kind;     /* index of the queue's kind; msg has the lane */
    bool         is_again; /* it may have been delivered before */
};

void delivery_free(struct delivery *d); /* accepts NULL; does not ack */

struct broker_events {
    /* May publish now: connected, and not blocked by the broker. */
    void (*publisher)(void *ctx, bool is_up);
    /* The consuming connection is up or was lost. */
    void (*consumer)(void *ctx, bool is_up);
    /* The channel is open and has no consumer yet; also after a loss. Its prefetch is 1, in the waiting room more. */
    void (*channel_ready)(void *ctx, int channel);
    /* The channel is gone (connection, consumer timeout): its delivery cannot be acked any more. */
    void (*channel_lost)(void *ctx, int channel);
    /* The broker confirmed the consumer on this queue. */
    void (*consuming)(void *ctx, int channel, int queue);
    /* The channel has no consumer: after broker_unconsume (by_broker false), or because the broker
     * cancelled it: its queue is gone (true); the topology has been declared again by then. */
    void (*idle)(void *ctx, int channel, bool by_broker);
    void (*delivery)(void *ctx, struct delivery *taken);
    /* Answer to broker_ask_depths: ready messages per queue, or one of the two above; 0 of lanes that are not open. */
    void (*depths)(void *ctx, const int64_t *ready);
};

struct broker_config {
    const char        *url;   /* amqp://user:pass@host:port/vhost or amqps://.., borrowed */
    struct tls_files   tls;   /* for amqps, where the URL names none; borrowed */
    const char        *name;  /* connection name shown by the broker, borrowed */
    const char *const *kinds; /* names; the queue of kind i is millrace.<kinds[i]> */
    int                kind_count;
    bool               is_quorum; /* queue type of the whole topology */
    int                heartbeat_s;
    int                channels; /* consuming channels, numbered from 0; 0: no consuming connection */
    bool               has_due_queue; /* the last of kinds is BROKER_DUE, and the last channel for it alone */
};

/* Starts the first connects. events and the strings in config
 * are borrowed until broker_stop. ERR_CONFIG when the URL, or a
 * file that it needs for TLS, cannot be read. */
enum err broker_start(uv_loop_t *loop, const struct broker_config *config, const struct broker_events *events,
                      void *ctx, struct broker **out, struct fault *why) MUST_CHECK;

/* Says goodbye to the broker, so that acks made before arrive (half a second at
 * most, also when it hangs), and frees b, its handles with the loop's next turn.
 * Publishes under way are answered from inside this call: BROKER_UNKNOWN, or
 * BROKER_DOWN when they had not been sent. Accepts NULL. */
void broker_stop(struct broker *b);

typedef void broker_publish_fn(void *ctx, enum broker_outcome outcome);

/* Publishes m: persistent, mandatory, with confirm; many may be outstanding. m
 * is borrowed (a reference is taken) and must not be changed any more. done is
 * called once, on the loop, never from inside this call, at the latest after
 * deadline_ms.
 * rung: for BROKER_TO_DELAY and BROKER_TO_DUE, else ignored. */
void broker_publish(struct broker *b, struct msg *m, enum broker_target to, int rung, int64_t deadline_ms,
                    broker_publish_fn *done, void *ctx);

/* Publishes d's message to millrace.dead, as broker_publish does: as it came, with its queue, the reason and the
 * time beside. d is borrowed. */
void broker_bury(struct broker *b, const struct delivery *d, const char *reason, int64_t deadline_ms,
                 broker_publish_fn *done, void *ctx);

/* Whether this queue is counted, and declared again where it is missing. Lane 0 always is, another lane also once it
 * was published to. */
void broker_open_lane(struct broker *b, int queue, bool is_open);

/* Puts a consumer on the idle channel. Another queue than that of lane 0 must be open, and counted. */
void broker_consume(struct broker *b, int channel, int queue);

/* Asks for one message on a channel that never consumes; several questions may be under way. Each has its answer, in
 * their order: a delivery, or the idle event if none waits. */
void broker_get(struct broker *b, int channel, int queue);

/* millrace.KIND.running.LANE has the messages of long jobs, which their workers hold. One that is ready, and older than
 * this, is dead-lettered to the lane. queue: the number of that lane's queue. Only for quorum queues. */
#define BROKER_RUNNING_TTL_MS 5000
void broker_declare_running(struct broker *b, int queue); /* and the lane; does nothing unless the publisher is up */
void broker_get_running(struct broker *b, int channel, int queue); /* as broker_get */

/* Cancels the channel's consumer. A delivery that was under way may still
 * come before the idle event. The broker may keep the consumer until its delivery is settled. */
void broker_unconsume(struct broker *b, int channel);

/* False once the channel that delivered d is gone, which can be just before the event channel_lost. */
bool broker_can_ack(const struct broker *b, const struct delivery *d);

/* Settles the delivery with the broker, if it can be acked; d is borrowed. */
void broker_ack(struct broker *b, const struct delivery *d);
void broker_nack(struct broker *b, const struct delivery *d, bool requeue);

/* Asks for the ready counts; answered by the depths event, or not at all while
 * the broker is away. */
void broker_ask_depths(struct broker *b);

/* Keeps the next two current while nothing is published; call it about once a second. */
void        broker_probe(struct broker *b);
const char *broker_alarm(const struct broker *b);     /* why it blocks publishers, as "low on memory"; or NULL */
bool        broker_is_silent(const struct broker *b); /* not connected, or a probe has had no answer */

/* For metrics and readiness. */
bool    broker_publisher_is_up(const struct broker *b);
bool    broker_queue_confirms(const struct broker *b, int queue); /* false: silent when it was last tried, lately */
bool    broker_consumer_is_up(const struct broker *b);
int64_t broker_confirms_outstanding(const struct broker *b);

#endif

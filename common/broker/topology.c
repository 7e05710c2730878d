/* SPDX-License-Identifier: Apache-2.0 */
/* topology.c - the queues of a fleet, declared by whoever connects.
 *
 *   millrace.<kind>       work, one per kind; rejected or over-delivered: to millrace.dead
 *   millrace.<kind>.lane.<n>  more of the same, for owners whose jobs shall not wait behind those of others; made when
 *                         first used. Where nobody has read one for a day, what it has goes to the one above
 *   millrace.<kind>.running.<n>  the messages of long jobs, held by their workers; made when first used. One that
 *                         nobody holds goes to lane n
 *   millrace.dead         what could not be run
 *   millrace.delay.<2^k>  k = 0..9: a queue with that many seconds of TTL behind a fanout
 *                         exchange of the same name. A message is published to the exchange
 *                         with its work queue as routing key, which it keeps when it expires:
 *                         so the default exchange takes it there.
 *
 *   millrace.due          messages that have waited; gateways alone read it, and they alone declare it and
 *   millrace.due.<2^k>    k = 0..9: where those wait for so many seconds
 *
 * Quorum queues dead-letter at least once (which wants reject-publish); a
 * classic delay queue in front of a quorum work queue would lose messages at a
 * restart, so a fleet has one type throughout.
 */
#include "common/broker/broker_impl.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/job/retry.h"

#define DEAD_QUEUE "millrace.dead"
#define DELIVERY_LIMIT 100000                  /* means the same in every version; losses are counted elsewhere */
#define DEAD_DELIVERY_LIMIT 1000000000         /* each look counts as one; without a limit RabbitMQ 4 drops at 20 */
#define CONSUMER_TIMEOUT_MS INT64_C(604800000) /* above the longest job; counts from RabbitMQ 3.12 on */
#define LANE_TTL_MS INT64_C(86400000)          /* no more is needed when all who knew of a lane are gone */
#define TABLE_MAX 8

struct table {
    amqp_table_entry_t entries[TABLE_MAX];
    int                count;
};

static void add_text(struct table *t, const char *key, const char *text)
{
    t->entries[t->count++] = entry_text(key, text);
}

static void add_int(struct table *t, const char *key, int64_t number)
{
    t->entries[t->count++] =
        (amqp_table_entry_t){.key = bytes_of(key), .value = {.kind = AMQP_FIELD_KIND_I64, .value.i64 = number}};
}

static void add_type(struct table *t, bool is_quorum) { add_text(t, "x-queue-type", is_quorum ? "quorum" : "classic"); }

static void declare_queue(struct conn *c, int channel, const char *name, const struct table *t)
{
    amqp_queue_declare_t declare = {
        .queue = bytes_of(name),
        .durable = 1,
        .arguments = {.num_entries = t->count, .entries = (amqp_table_entry_t *)t->entries}};

    frames_method(c, channel, AMQP_QUEUE_DECLARE_METHOD, &declare);
}

static void declare_dead(struct conn *c, int channel)
{
    struct table t = {.count = 0};

    add_type(&t, c->b->config.is_quorum);
    if (c->b->config.is_quorum)
        add_int(&t, "x-delivery-limit", DEAD_DELIVERY_LIMIT);
    declare_queue(c, channel, DEAD_QUEUE, &t);
}

void topology_declare_named(struct conn *c, int channel, const char *kind, int lane)
{
    bool         is_lane = lane > 0;
    struct table t = {.count = 0};
    char         name[QUEUE_NAME_BYTES], first[QUEUE_NAME_BYTES];

    topology_work_queue(kind, lane, name);
    topology_work_queue(kind, 0, first);

    add_type(&t, c->b->config.is_quorum);
    if (c->b->config.is_quorum || c->takes_timeouts)
        add_int(&t, "x-consumer-timeout", CONSUMER_TIMEOUT_MS);
    if (c->b->config.is_quorum) {
        add_int(&t, "x-delivery-limit", DELIVERY_LIMIT);
        add_text(&t, "x-dead-letter-strategy", "at-least-once");
        add_text(&t, "x-overflow", "reject-publish");
    }
    if (c->b->config.is_quorum || is_lane) {
        add_text(&t, "x-dead-letter-exchange", "");
        add_text(&t, "x-dead-letter-routing-key", is_lane ? first : DEAD_QUEUE);
    }
    if (is_lane)
        add_int(&t, "x-message-ttl", LANE_TTL_MS);
    declare_queue(c, channel, name, &t);
}

void topology_declare(struct conn *c, int channel, int queue)
{
    const struct broker_config *config = &c->b->config;

    topology_declare_named(c, channel, config->kinds[queue % config->kind_count], queue / config->kind_count);
}

void topology_declare_running(struct conn *c, int channel, int queue)
{
    const struct broker_config *config = &c->b->config;
    struct table                t = {.count = 0};
    char                        name[QUEUE_NAME_BYTES], lane[QUEUE_NAME_BYTES];

    topology_running_queue(config->kinds[queue % config->kind_count], queue / config->kind_count, name);
    topology_queue_name(c->b, queue, lane);
    add_type(&t, true);
    add_int(&t, "x-consumer-timeout", CONSUMER_TIMEOUT_MS);
    add_int(&t, "x-delivery-limit", DELIVERY_LIMIT);
    add_int(&t, "x-message-ttl", BROKER_RUNNING_TTL_MS);
    add_text(&t, "x-dead-letter-exchange", "");
    add_text(&t, "x-dead-letter-routing-key", lane);
    add_text(&t, "x-dead-letter-strategy", "at-least-once");
    add_text(&t, "x-overflow", "reject-publish");
    declare_queue(c, channel, name, &t);
}

/* key: what messages get as their routing key when their time is over; NULL: they keep theirs. */
static void declare_delay(struct conn *c, int channel, const char *name, int rung, const char *key)
{
    struct table t = {.count = 0};

    add_type(&t, c->b->config.is_quorum);
    add_int(&t, "x-message-ttl", retry_rung_seconds(rung) * 1000);
    add_text(&t, "x-dead-letter-exchange", "");
    if (key)
        add_text(&t, "x-dead-letter-routing-key", key);
    if (c->b->config.is_quorum) {
        add_text(&t, "x-dead-letter-strategy", "at-least-once");
        add_text(&t, "x-overflow", "reject-publish");
    }
    declare_queue(c, channel, name, &t);
}

void topology_ask(struct conn *c, int channel, int queue)
{
    char                 name[QUEUE_NAME_BYTES];
    amqp_queue_declare_t declare = {.passive = 1};

    if (queue >= c->b->config.kind_count) {
        topology_declare(c, channel, queue);
        return;
    }
    topology_queue_name(c->b, queue, name);
    declare.queue = bytes_of(name);
    frames_method(c, channel, AMQP_QUEUE_DECLARE_METHOD, &declare);
}

/* ---- which there are ---- */

int topology_queue_count(const struct broker *b) { return b->config.kind_count * BROKER_LANES; }

void queues_list(const struct broker *b, struct queues *out)
{
    int total = topology_queue_count(b);

    *out = (struct queues){.numbers = xcalloc((size_t)total, sizeof *out->numbers)};
    for (int queue = total - 1; queue >= 0; queue--)
        if (b->are_open[queue])
            out->numbers[out->count++] = queue;
}

void queues_free(struct queues *q)
{
    free(q->numbers);
    *q = (struct queues){0};
}

/* ---- the steps ---- */

/* The order of the steps: the dead queue, the work queues, those of the waiting room, then of each rung
 * its exchange, its queue and, unless that is known to be there, the binding. */
enum what { DEAD, WORK, ROOM, DELAY_EXCHANGE, DELAY_QUEUE, DELAY_BINDING };

static int steps_of_room(const struct conn *c) { return c->b->config.has_due_queue ? RUNG_COUNT : 0; }

static int steps_of_rung(const struct conn *c) { return c->control.is_bound ? 2 : 3; }

static enum what locate(const struct conn *c, int step, int *rung, char name[QUEUE_NAME_BYTES])
{
    int first_wait = 1 + c->control.queues.count, first_delay = first_wait + steps_of_room(c);

    *rung = 0;
    if (step == 0) {
        snprintf(name, QUEUE_NAME_BYTES, "%s", DEAD_QUEUE);
        return DEAD;
    }
    if (step < first_wait) {
        topology_queue_name(c->b, c->control.queues.numbers[step - 1], name);
        return WORK;
    }
    if (step < first_delay) {
        *rung = step - first_wait;
        topology_room(*rung, name);
        return ROOM;
    }
    *rung = (step - first_delay) / steps_of_rung(c);
    topology_delay(*rung, name);
    return (enum what)(DELAY_EXCHANGE + (step - first_delay) % steps_of_rung(c));
}

void topology_work_queue(const char *kind, int lane, char out[QUEUE_NAME_BYTES])
{
    int len = snprintf(out, QUEUE_NAME_BYTES, "millrace.%s", kind);

    if (lane)
        snprintf(out + len, QUEUE_NAME_BYTES - (size_t)len, ".lane.%d", lane);
}

void topology_running_queue(const char *kind, int lane, char out[QUEUE_NAME_BYTES])
{
    snprintf(out, QUEUE_NAME_BYTES, "millrace.%s.running.%d", kind, lane);
}

void topology_queue_name(const struct broker *b, int queue, char out[QUEUE_NAME_BYTES])
{
    topology_work_queue(b->config.kinds[queue % b->config.kind_count], queue / b->config.kind_count, out);
}

void topology_delay(int rung, char out[QUEUE_NAME_BYTES])
{
    snprintf(out, QUEUE_NAME_BYTES, "millrace.delay.%lld", (long long)retry_rung_seconds(rung));
}

void topology_room(int rung, char out[QUEUE_NAME_BYTES])
{
    snprintf(out, QUEUE_NAME_BYTES, "millrace." BROKER_DUE ".%lld", (long long)retry_rung_seconds(rung));
}

const char *topology_dead_queue(void) { return DEAD_QUEUE; }

int topology_steps(const struct conn *c)
{
    return 1 + c->control.queues.count + steps_of_room(c) + steps_of_rung(c) * RUNG_COUNT;
}

void topology_send(struct conn *c, int channel, int step)
{
    char      name[QUEUE_NAME_BYTES];
    int       rung;
    enum what what = locate(c, step, &rung, name);

    if (what == DEAD) {
        declare_dead(c, channel);
    } else if (what == WORK) {
        topology_declare(c, channel, c->control.queues.numbers[step - 1]);
    } else if (what == ROOM) {
        declare_delay(c, channel, name, rung, "millrace." BROKER_DUE);
    } else if (what == DELAY_EXCHANGE) {
        amqp_exchange_declare_t declare = {.exchange = bytes_of(name), .type = bytes_of("fanout"), .durable = 1};

        frames_method(c, channel, AMQP_EXCHANGE_DECLARE_METHOD, &declare);
    } else if (what == DELAY_QUEUE) {
        declare_delay(c, channel, name, rung, NULL);
    } else {
        amqp_queue_bind_t bind = {.queue = bytes_of(name), .exchange = bytes_of(name)};

        frames_method(c, channel, AMQP_QUEUE_BIND_METHOD, &bind);
    }
}

void topology_describe(const struct conn *c, int step, char out[QUEUE_NAME_BYTES + 16])
{
    char      name[QUEUE_NAME_BYTES];
    int       rung;
    enum what what = locate(c, step, &rung, name);

    snprintf(out, QUEUE_NAME_BYTES + 16, "%s=%s",
             what == DELAY_EXCHANGE  ? "exchange"
             : what == DELAY_BINDING ? "binding"
                                     : "queue",
             name);
}

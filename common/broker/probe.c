/* SPDX-License-Identifier: Apache-2.0 */
/* probe.c - finds an alarm or a silent broker while there is nothing to publish.
 *
 * RabbitMQ reports an alarm only to a connection that publishes. So a probe publishes an empty message in a
 * transaction, and rolls it back: no queue gets it, and it does not count as unroutable, which operators have alerts
 * for.
 */
#include "common/broker/broker_impl.h"

#include "common/clock.h"

#define SILENT_MS 1500

void broker_probe(struct broker *b)
{
    struct conn *c = &b->conns[CONN_PUBLISH];
    struct msg  *empty;

    if (!b->publisher.is_announced || b->probe.sent_ms)
        return;
    if (!b->probe.is_open) {
        frames_method(c, PROBE_CHANNEL, AMQP_CHANNEL_OPEN_METHOD, &(amqp_channel_open_t){0});
        frames_method(c, PROBE_CHANNEL, AMQP_TX_SELECT_METHOD, &(amqp_tx_select_t){0});
        b->probe.is_open = true;
    }
    empty = msg_new();
    (void)frames_publish(c, PROBE_CHANNEL, "", "", empty, NULL); /* it fits into any frame */
    msg_free(empty);
    frames_method(c, PROBE_CHANNEL, AMQP_TX_ROLLBACK_METHOD, &(amqp_tx_rollback_t){0});
    b->probe.sent_ms = mono_ms();
    loop_want_turn(b);
}

void probe_on_method(struct conn *c, const struct frame *f)
{
    if (f->method == AMQP_TX_ROLLBACK_OK_METHOD) {
        c->b->probe.sent_ms = 0;
    } else if (f->method == AMQP_CHANNEL_CLOSE_METHOD) {
        frames_method(c, PROBE_CHANNEL, AMQP_CHANNEL_CLOSE_OK_METHOD, &(amqp_channel_close_ok_t){0});
        probe_stop(c->b);
    }
}

void probe_stop(struct broker *b) { b->probe = (struct prober){0}; }

const char *broker_alarm(const struct broker *b)
{
    const struct conn *c = &b->conns[CONN_PUBLISH];

    return c->is_blocked ? c->alarm : NULL;
}

/* A busy broker answers a probe late, but sends confirms meanwhile. */
bool broker_is_silent(const struct broker *b)
{
    const struct conn *c = &b->conns[CONN_PUBLISH];
    int64_t            since_ms = mono_ms() - SILENT_MS;

    if (c->is_blocked)
        return false;
    return !b->publisher_is_up || (b->probe.sent_ms && b->probe.sent_ms < since_ms && c->heard_ms < since_ms);
}

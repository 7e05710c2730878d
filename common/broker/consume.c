/* SPDX-License-Identifier: Apache-2.0 */
/* consume.c - the consuming channels, each with at most one current consumer, and a prefetch of 1 unless it is the
 * waiting room's.
 *
 * A generation is one opening of one channel. Acks carry the one they mean, so
 * that those for a delivery of an earlier one are dropped.
 *
 *   CLOSED -> OPENING -> IDLE -> STARTING -> CONSUMING -> STOPPING -> IDLE
 *               \                                \ basic.cancel
 *                \-- its queue was missing -----> CANCELLED -- topology --> IDLE
 *   any -- channel.close, connection lost --> CLOSED
 *
 * When a node of a cluster dies, a quorum queue requeues the messages of that node's consumers, but not of cancelled
 * ones (RabbitMQ 3.10 to 4.2). So the cancel of a consumer that has a message is deferred until that is settled. The
 * channel is IDLE at once: with a prefetch of 1, such a consumer gets nothing more.
 */
#include "common/broker/broker_impl.h"

#include <stdlib.h>
#include <string.h>

#include "common/log.h"
#include "common/str.h"

#define REOPEN_MS 1000 /* pause when a channel was closed twice within this time */
#define STARVED_MS 3000
#define ROOM_PREFETCH 256 /* what comes back is sent on at once, or within a second */

static struct conn *conn_of(struct broker *b) { return &b->conns[CONN_CONSUME]; }

static int number_of(const struct broker *b, const struct chan *ch) { return (int)(ch - b->consumer.chans); }

static bool is_room(const struct broker *b, const struct chan *ch)
{
    return b->config.has_due_queue && number_of(b, ch) == b->config.channels - 1;
}

/* No tag is used twice: a quorum queue would count against the new consumer what the old one has not acked. */
static amqp_bytes_t consumer_tag(const struct broker *b, const struct chan *ch, uint64_t consumer, char out[TAG_BYTES])
{
    snprintf(out, TAG_BYTES, "slot-%d-%llu", number_of(b, ch), (unsigned long long)consumer);
    return bytes_of(out);
}

static bool is_current(const struct chan *ch, amqp_bytes_t tag)
{
    return span_is(tag.bytes, tag.len, ch->consumer_tag);
}

static void say(struct broker *b, enum note_type type, const struct chan *ch, bool flag)
{
    struct note *n = note_new(type, number_of(b, ch));

    n->queue = ch->queue;
    n->flag = flag;
    loop_say(b, n);
}

static void drop_content(struct chan *ch)
{
    delivery_free(ch->content);
    ch->content = NULL;
    ch->content_has_header = false;
}

/* ---- deferred cancels ---- */

static void defer_cancel(struct chan *ch)
{
    struct deferred_cancel one = {ch->deferred, ch->consumers, ch->held_tag};

    ch->deferred = xmemdup(&one, sizeof one);
    ch->consumer_tag[0] = '\0';
}

static void remove_deferred(struct deferred_cancel **at)
{
    struct deferred_cancel *one = *at;

    *at = one->next;
    free(one);
}

static void send_deferred(struct broker *b, struct chan *ch, uint64_t delivery_tag)
{
    struct deferred_cancel **at = &ch->deferred;
    amqp_basic_cancel_t      cancel = {.nowait = 1};
    char                     tag[TAG_BYTES];

    while (*at && (*at)->delivery_tag != delivery_tag)
        at = &(*at)->next;
    if (!*at)
        return;
    cancel.consumer_tag = consumer_tag(b, ch, (*at)->consumer, tag);
    frames_method(conn_of(b), number_of(b, ch) + 1, AMQP_BASIC_CANCEL_METHOD, &cancel);
    remove_deferred(at);
}

/* ---- life of a channel ---- */

static void open_chan(struct conn *c, struct chan *ch)
{
    amqp_channel_open_t open = {.out_of_band = amqp_empty_bytes};
    int                 channel = number_of(c->b, ch) + 1;
    amqp_basic_qos_t    qos = {.prefetch_count = is_room(c->b, ch) ? ROOM_PREFETCH : 1};

    ch->state = CHAN_OPENING;
    ch->generation = ++c->b->consumer.generation;
    ch->reopen_ms = INT64_MAX;
    frames_method(c, channel, AMQP_CHANNEL_OPEN_METHOD, &open);
    frames_method(c, channel, AMQP_BASIC_QOS_METHOD, &qos);
}

/* The channel has no consumer, and every queue exists as far as we know. */
static void become_idle(struct broker *b, struct chan *ch, bool by_broker)
{
    ch->state = CHAN_IDLE;
    if (ch->is_announced) {
        say(b, NOTE_IDLE, ch, by_broker);
    } else {
        ch->is_announced = true;
        say(b, NOTE_READY, ch, false);
    }
}

static void lose(struct broker *b, struct chan *ch)
{
    drop_content(ch);
    buf_free(&ch->asked);
    while (ch->deferred)
        remove_deferred(&ch->deferred);
    ch->state = CHAN_CLOSED;
    if (ch->is_announced)
        say(b, NOTE_LOST, ch, false);
    ch->is_announced = ch->is_cancelled = ch->owes_cancel = false;
}

/* It is opened again when the broker has answered. */
static void close_chan(struct broker *b, struct chan *ch)
{
    amqp_channel_close_t close = {.reply_code = AMQP_REPLY_SUCCESS};

    frames_method(conn_of(b), number_of(b, ch) + 1, AMQP_CHANNEL_CLOSE_METHOD, &close);
    lose(b, ch);
}

static void wait_for_topology(struct conn *c, struct chan *ch)
{
    ch->state = CHAN_CANCELLED;
    ch->topology = control_want_topology(c);
}

static void on_close(struct conn *c, struct chan *ch, const amqp_channel_close_t *close)
{
    amqp_channel_close_ok_t ok = {0};
    struct broker          *b = c->b;

    log_event(EVENT_BROKER_CHANNEL_CLOSED, LOG_INT("channel", number_of(b, ch)), LOG_INT("code", close->reply_code),
              LOG_BYTES("reason", close->reply_text.bytes, close->reply_text.len));
    frames_method(c, number_of(b, ch) + 1, AMQP_CHANNEL_CLOSE_OK_METHOD, &ok);
    lose(b, ch);
    if (close->reply_code == AMQP_NOT_FOUND)
        ch->topology = control_want_topology(c);
    ch->reopen_ms = b->now_ms - ch->closed_ms < REOPEN_MS ? b->now_ms + REOPEN_MS : b->now_ms;
    ch->closed_ms = b->now_ms;
}

static void send_cancel(struct broker *b, struct chan *ch)
{
    amqp_basic_cancel_t cancel = {.consumer_tag = bytes_of(ch->consumer_tag)};

    ch->owes_cancel = false;
    frames_method(conn_of(b), number_of(b, ch) + 1, AMQP_BASIC_CANCEL_METHOD, &cancel);
}

static void on_cancel(struct conn *c, struct chan *ch, const amqp_basic_cancel_t *cancel)
{
    if (!is_current(ch, cancel->consumer_tag))
        return;
    log_event(EVENT_BROKER_CONSUMER_CANCELLED, LOG_INT("channel", number_of(c->b, ch)),
              LOG_TEXT("kind", c->b->config.kinds[ch->queue % c->b->config.kind_count]));
    if (ch->state == CHAN_STOPPING)
        ch->is_cancelled = true; /* the answer to our own cancel still comes */
    else if (ch->state == CHAN_STARTING || ch->state == CHAN_CONSUMING)
        wait_for_topology(c, ch);
}

/* ---- deliveries ---- */

static void on_deliver(struct conn *c, struct chan *ch, uint64_t tag, bool is_again)
{
    struct delivery *d = xcalloc(1, sizeof *d);

    drop_content(ch);
    d->tag = tag;
    d->generation = ch->generation;
    d->channel = number_of(c->b, ch);
    d->kind = ch->queue % c->b->config.kind_count;
    d->is_again = is_again;
    ch->content = d;
    ch->held_tag = tag;
    ch->starved_ms = 0;
}

/* got: NULL, the queue was empty. */
static void on_got(struct conn *c, struct chan *ch, const amqp_basic_get_ok_t *got)
{
    memcpy(&ch->queue, ch->asked.data, sizeof ch->queue);
    ch->asked.len -= sizeof ch->queue;
    memmove(ch->asked.data, ch->asked.data + sizeof ch->queue, ch->asked.len);
    if (got)
        on_deliver(c, ch, got->delivery_tag, got->redelivered);
    else
        say(c->b, NOTE_IDLE, ch, false);
}

static void end_delivery(struct broker *b, struct chan *ch)
{
    struct note *n = note_new(NOTE_DELIVERY, number_of(b, ch));

    n->delivery = ch->content;
    ch->content = NULL;
    ch->content_has_header = false;
    loop_say(b, n);
}

static void on_header(struct conn *c, struct chan *ch, const struct frame *f)
{
    struct delivery *d = ch->content;
    uint64_t         size = wire_body_size(f->payload);

    d->msg = wire_decode(f->payload, &c->pool, c->b->config.kinds[d->kind], &d->bad);
    d->msg->lane = ch->queue / c->b->config.kind_count;
    if (size > BODY_MAX && d->bad.err == ERR_OK)
        (void)fault_set(&d->bad, ERR_UNDECODABLE, "the body of %llu bytes is larger than %u bytes",
                        (unsigned long long)size, BODY_MAX);
    if (d->bad.err)
        d->raw = xmemdup(f->payload.bytes, d->raw_len = f->payload.len);
    if (size)
        d->msg->body = xmalloc(size < BODY_MAX ? size : BODY_MAX);
    ch->content_has_header = true;
    ch->content_remaining = size;
    if (!size)
        end_delivery(c->b, ch);
}

static void on_body(struct conn *c, struct chan *ch, const struct frame *f)
{
    struct msg *m = ch->content->msg;
    size_t      room = BODY_MAX - m->body_len;
    size_t      len = f->payload.len < room ? f->payload.len : room;

    if (f->payload.len > ch->content_remaining) {
        conn_fail(c, "the peer sent a longer body than it had announced");
        return;
    }
    memcpy((char *)m->body + m->body_len, f->payload.bytes, len);
    m->body_len += len;
    ch->content_remaining -= f->payload.len;
    if (!ch->content_remaining)
        end_delivery(c->b, ch);
}

static struct chan *chan_of(struct conn *c, const struct frame *f)
{
    int number = f->channel - 1;

    return number >= 0 && number < c->b->config.channels ? &c->b->consumer.chans[number] : NULL;
}

void consume_on_content(struct conn *c, const struct frame *f)
{
    struct chan *ch = chan_of(c, f);

    if (!ch || !ch->content)
        return;
    if (f->type == AMQP_FRAME_HEADER && !ch->content_has_header)
        on_header(c, ch, f);
    else if (f->type == AMQP_FRAME_BODY && ch->content_has_header)
        on_body(c, ch, f);
    else
        conn_fail(c, "the peer sent frames out of order");
}

/* ---- the connection's view ---- */

void consume_start(struct conn *c)
{
    struct broker *b = c->b;

    loop_say_flag(b, NOTE_CONSUMER, true);
    for (int i = 0; i < b->config.channels; i++) {
        b->consumer.chans[i].topology = 0; /* it stands */
        open_chan(c, &b->consumer.chans[i]);
    }
}

void consume_stop(struct broker *b)
{
    for (int i = 0; i < b->config.channels; i++) {
        lose(b, &b->consumer.chans[i]);
        b->consumer.chans[i].reopen_ms = INT64_MAX; /* with the connection, not by itself */
    }
    if (conn_of(b)->is_up)
        loop_say_flag(b, NOTE_CONSUMER, false);
}

void consume_topology_stands(struct conn *c)
{
    for (int i = 0; i < c->b->config.channels; i++) {
        struct chan *ch = &c->b->consumer.chans[i];

        if (ch->state == CHAN_CANCELLED && ch->topology <= c->control.finished)
            become_idle(c->b, ch, true);
    }
}

void consume_on_method(struct conn *c, const struct frame *f)
{
    struct chan *ch = chan_of(c, f);

    if (!ch)
        return;
    if (ch->state == CHAN_CLOSED && f->method != AMQP_CHANNEL_CLOSE_METHOD) { /* by us */
        if (f->method == AMQP_CHANNEL_CLOSE_OK_METHOD)
            open_chan(c, ch);
    } else if (f->method == AMQP_BASIC_DELIVER_METHOD) {
        const amqp_basic_deliver_t *deliver = f->decoded;

        if (!is_current(ch, deliver->consumer_tag)) /* its queue took a message back, as in a partition */
            close_chan(c->b, ch);
        else
            on_deliver(c, ch, deliver->delivery_tag, deliver->redelivered);
    } else if ((f->method == AMQP_BASIC_GET_OK_METHOD || f->method == AMQP_BASIC_GET_EMPTY_METHOD) && ch->asked.len) {
        on_got(c, ch, f->method == AMQP_BASIC_GET_OK_METHOD ? f->decoded : NULL);
    } else if (f->method == AMQP_BASIC_QOS_OK_METHOD && ch->state == CHAN_OPENING) {
        if (ch->topology > c->control.finished)
            ch->state = CHAN_CANCELLED;
        else
            become_idle(c->b, ch, false);
    } else if (f->method == AMQP_BASIC_CONSUME_OK_METHOD && ch->state == CHAN_STARTING) {
        ch->state = CHAN_CONSUMING;
        say(c->b, NOTE_CONSUMING, ch, false);
    } else if (f->method == AMQP_BASIC_CONSUME_OK_METHOD && ch->owes_cancel) {
        send_cancel(c->b, ch);
    } else if (f->method == AMQP_BASIC_CANCEL_OK_METHOD && ch->state == CHAN_STOPPING) {
        if (ch->is_cancelled)
            wait_for_topology(c, ch);
        else
            become_idle(c->b, ch, false);
        ch->is_cancelled = false;
    } else if (f->method == AMQP_BASIC_CANCEL_METHOD) {
        on_cancel(c, ch, f->decoded); /* sent with nowait: no answer */
    } else if (f->method == AMQP_CHANNEL_CLOSE_METHOD) {
        on_close(c, ch, f->decoded);
    }
}

/* When a quorum queue is deleted and at once declared again, RabbitMQ 3.10 may neither cancel its consumers nor serve
 * them. So one that has nothing while messages wait gets a new channel. */
void consume_on_depths(struct conn *c, const int64_t *ready)
{
    struct broker *b = c->b;

    for (struct chan *ch = b->consumer.chans; ch < b->consumer.chans + b->config.channels; ch++) {
        if (ch->state != CHAN_CONSUMING || ch->held_tag || is_room(b, ch) || ready[ch->queue] <= 0) {
            ch->starved_ms = 0;
        } else if (!ch->starved_ms) {
            ch->starved_ms = b->now_ms;
        } else if (b->now_ms - ch->starved_ms >= STARVED_MS) {
            log_event(EVENT_BROKER_CONSUMER_STARVED, LOG_INT("channel", number_of(b, ch)),
                      LOG_TEXT("kind", b->config.kinds[ch->queue % b->config.kind_count]));
            close_chan(b, ch);
        }
    }
}

void consume_on_time(struct conn *c)
{
    for (int i = 0; i < c->b->config.channels && c->state == CONN_OPEN && c->is_up; i++)
        if (c->b->consumer.chans[i].state == CHAN_CLOSED && c->b->consumer.chans[i].reopen_ms <= c->b->now_ms)
            open_chan(c, &c->b->consumer.chans[i]);
}

int64_t consume_wake_ms(const struct broker *b)
{
    int64_t wake = INT64_MAX;

    for (int i = 0; i < b->config.channels; i++)
        if (b->consumer.chans[i].state == CHAN_CLOSED && b->consumer.chans[i].reopen_ms < wake)
            wake = b->consumer.chans[i].reopen_ms;
    return wake;
}

/* ---- what the caller wants ---- */

void consume_begin(struct broker *b, int channel, int queue)
{
    struct chan         *ch = &b->consumer.chans[channel];
    char                 name[QUEUE_NAME_BYTES];
    amqp_basic_consume_t consume = {0};

    if (ch->state != CHAN_IDLE)
        return; /* it was lost, and the caller will hear so in this turn */
    topology_queue_name(b, queue, name);
    ch->consumers++;
    ch->held_tag = 0;
    ch->starved_ms = 0;
    consume.consumer_tag = consumer_tag(b, ch, ch->consumers, ch->consumer_tag);
    consume.queue = bytes_of(name);
    ch->queue = queue;
    ch->state = CHAN_STARTING;
    frames_method(conn_of(b), channel + 1, AMQP_BASIC_CONSUME_METHOD, &consume);
}

void consume_get(struct broker *b, int channel, int queue, const char *name)
{
    struct chan     *ch = &b->consumer.chans[channel];
    amqp_basic_get_t get = {0};

    if (ch->state != CHAN_IDLE)
        return; /* it was lost, and the caller will hear so in this turn */
    get.queue = bytes_of(name);
    buf_append(&ch->asked, &queue, sizeof queue);
    frames_method(conn_of(b), channel + 1, AMQP_BASIC_GET_METHOD, &get);
}

/* A cancel that reaches a quorum queue of RabbitMQ 3.10 right behind the consume ends the whole connection. */
void consume_end(struct broker *b, int channel)
{
    struct chan *ch = &b->consumer.chans[channel];

    if (ch->state == CHAN_CONSUMING && ch->held_tag && !ch->content && b->config.is_quorum && !is_room(b, ch)) {
        defer_cancel(ch);
        become_idle(b, ch, false);
        return;
    }
    if (ch->state == CHAN_STARTING)
        ch->owes_cancel = true;
    else if (ch->state == CHAN_CONSUMING)
        send_cancel(b, ch);
    else
        return;
    ch->state = CHAN_STOPPING;
}

bool broker_can_ack(const struct broker *b, const struct delivery *d)
{
    const struct chan *ch = &b->consumer.chans[d->channel];

    return d->generation == ch->generation && ch->state != CHAN_CLOSED && ch->state != CHAN_OPENING;
}

static void settle(struct broker *b, const struct delivery *d, amqp_method_number_t method, void *decoded)
{
    struct chan *ch = &b->consumer.chans[d->channel];

    if (!broker_can_ack(b, d))
        return;
    if (d->tag == ch->held_tag)
        ch->held_tag = 0;
    send_deferred(b, ch, d->tag);
    frames_method(conn_of(b), d->channel + 1, method, decoded);
}

void consume_ack(struct broker *b, const struct delivery *d)
{
    settle(b, d, AMQP_BASIC_ACK_METHOD, &(amqp_basic_ack_t){.delivery_tag = d->tag});
}

void consume_nack(struct broker *b, const struct delivery *d, bool requeue)
{
    settle(b, d, AMQP_BASIC_NACK_METHOD, &(amqp_basic_nack_t){.delivery_tag = d->tag, .requeue = requeue});
}

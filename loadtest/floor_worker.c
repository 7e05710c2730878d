/* SPDX-License-Identifier: Apache-2.0 */
/* floor_worker.c - the worker of the bare fleet (floor_gateway.c). Its executor only echoes a byte.
 *
 *   read the delivered messages -> [claim] -> one round trip to the executor per message -> finish -> ack
 *
 * Usage: floor_worker AMQP_URL REDIS_SOCKET bundles|alone. Prints how many consumers it has; runs until it is killed.
 */
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "loadtest/amqp_link.h"
#include "loadtest/records.h"
#include "loadtest/tool.h"

#define BUNDLE_CONSUMERS 3 /* each with prefetch 1; as many as a worker with two slots has */
#define ALONE_CONSUMERS 14
#define JOBS_MAX 64

struct message {
    amqp_channel_t  channel;
    uint64_t        tag;
    size_t          count;
    struct bare_job jobs[JOBS_MAX];
};

static int start_executor(void)
{
    int  pair[2];
    char byte;

    if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair))
        tool_die("no socket for the executor");
    if (fork()) {
        close(pair[1]);
        return pair[0];
    }
    close(pair[0]);
    while (read(pair[1], &byte, 1) == 1 && write(pair[1], &byte, 1) == 1)
        continue;
    _exit(0);
}

static void compute(int executor)
{
    char byte = 0;

    if (write(executor, &byte, 1) != 1 || read(executor, &byte, 1) != 1)
        tool_die("the executor has ended");
}

/* A body of this size is one frame. */
static void read_message(amqp_connection_state_t broker, struct message *m)
{
    amqp_frame_t frame;

    if (!link_read(broker, &frame) || frame.payload.method.id != AMQP_BASIC_DELIVER_METHOD)
        tool_die("a consumer got something other than a delivery");
    m->channel = frame.channel;
    m->tag = ((amqp_basic_deliver_t *)frame.payload.method.decoded)->delivery_tag;
    while (frame.frame_type != AMQP_FRAME_BODY)
        if (!link_read(broker, &frame))
            tool_die("the connection to the broker ended");
    if (frame.payload.body_fragment.len > sizeof m->jobs)
        tool_die("a message has too many jobs");
    m->count = frame.payload.body_fragment.len / sizeof *m->jobs;
    memcpy(m->jobs, frame.payload.body_fragment.bytes, frame.payload.body_fragment.len);
}

/* Runs the step for all messages in one round trip to Redis. */
static void record(redisContext *store, enum record_step step, const struct message *messages, int count)
{
    int   replies = 0;
    void *reply;

    for (int i = 0; i < count; i++)
        replies += records_append(store, step, messages[i].jobs, messages[i].count);
    for (; replies > 0; replies--) {
        if (redisGetReply(store, &reply) != REDIS_OK || ((redisReply *)reply)->type == REDIS_REPLY_ERROR)
            tool_die("a Redis command failed");
        freeReplyObject(reply);
    }
}

static _Noreturn void work(amqp_connection_state_t broker, redisContext *store, int executor, bool is_alone)
{
    static struct message messages[ALONE_CONSUMERS];

    for (;;) {
        int count = 0;

        do
            read_message(broker, &messages[count++]);
        while (count < ALONE_CONSUMERS && link_has_more(broker));
        if (is_alone)
            record(store, RECORD_CLAIM, messages, count);
        for (int i = 0; i < count; i++)
            compute(executor);
        record(store, RECORD_FINISH, messages, count);
        for (int i = 0; i < count; i++)
            if (amqp_basic_ack(broker, messages[i].channel, messages[i].tag, 0) != AMQP_STATUS_OK)
                tool_die("cannot ack");
    }
}

int main(int argc, char **argv)
{
    amqp_connection_state_t broker;
    bool                    is_alone = argc == 4 && !strcmp(argv[3], "alone");
    int                     executor, consumers = is_alone ? ALONE_CONSUMERS : BUNDLE_CONSUMERS;

    if (argc != 4)
        tool_die("usage: floor_worker AMQP_URL REDIS_SOCKET bundles|alone");
    executor = start_executor();
    broker = link_open(argv[1]);
    for (int i = 0; i < consumers; i++)
        link_consume(broker, (amqp_channel_t)(LINK_CHANNEL + i), BARE_QUEUE);
    printf("%d\n", consumers);
    fflush(stdout);
    work(broker, records_open(argv[2]), executor, is_alone);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* floor_gateway.c - the gateway of the bare fleet: it passes a tiny job through the same libraries and servers as the
 * product, and does nothing else. It parses no body, checks nothing, and exits at the first error.
 *
 *   bundles:  POST -> publish, with others -> confirm -> accept -> 202
 *   alone:    POST -> create -> publish -> confirm -> accept -> 202
 *
 * Usage: floor_gateway AMQP_URL REDIS_SOCKET bundles|alone quorum|classic. Prints its port; runs until it is killed.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "loadtest/amqp_link.h"
#include "loadtest/listener.h"
#include "loadtest/records.h"
#include "loadtest/tool.h"

#define BUNDLE_MAX 64 /* one job for each connection of the load generator */
#define LINGER_MS 3
#define RUNS 3 /* calls of MHD_run between a response and reading the next request */

struct request {
    struct request *next;
    char            id[CLIENT_ID_BYTES];
    int             status; /* 0 until the response is ready */
    bool            is_started, is_slow_poll;
    char            body[256];
};

struct batch { /* requests that go to the broker or to Redis together */
    struct batch    *next;
    enum record_step step;
    int              replies; /* still expected from Redis */
    uint64_t         tag;     /* the delivery tag of its message */
    size_t           count;
    struct request  *requests[BUNDLE_MAX];
    struct bare_job  jobs[BUNDLE_MAX];
};

struct fifo {
    struct batch *first, **end;
};

static struct {
    amqp_connection_state_t broker;
    redisContext           *store;
    bool                    is_alone;
    struct request         *waiting, **waiting_end;
    size_t                  waiting_count, expected; /* expected: the requests in flight at the last response */
    struct fifo             unconfirmed, in_store;
    uint64_t                published, id_count;
    int                     runs; /* calls of MHD_run that are still due */
} gw = {.waiting_end = &gw.waiting, .unconfirmed.end = &gw.unconfirmed.first, .in_store.end = &gw.in_store.first};

static void fifo_push(struct fifo *f, struct batch *b)
{
    b->next = NULL;
    *f->end = b;
    f->end = &b->next;
}

static struct batch *fifo_pop(struct fifo *f)
{
    struct batch *b = f->first;

    f->first = b->next;
    if (!f->first)
        f->end = &f->first;
    return b;
}

static struct batch *batch_new(void)
{
    struct batch *b = malloc(sizeof *b);

    if (b)
        b->count = 0;
    else
        tool_die("out of memory");
    return b;
}

static struct batch *batch_add(struct batch *b, struct request *r)
{
    b->jobs[b->count] = (struct bare_job){0};
    memcpy(b->jobs[b->count].id, r->id, CLIENT_ID_BYTES);
    b->requests[b->count++] = r;
    return b;
}

/* ---- the servers ---------------------------------------------------------------- */

static void send_to_store(struct batch *b, enum record_step step)
{
    b->step = step;
    b->replies = records_append(gw.store, step, b->jobs, b->count);
    fifo_push(&gw.in_store, b);
}

static void publish(struct batch *b)
{
    b->tag = ++gw.published;
    fifo_push(&gw.unconfirmed, b);
    link_publish(gw.broker, BARE_QUEUE, (amqp_bytes_t){b->count * sizeof *b->jobs, b->jobs});
}

static void send_bundle(bool is_late)
{
    struct batch *b;

    if (!gw.waiting || gw.unconfirmed.first || gw.in_store.first || (gw.waiting_count < gw.expected && !is_late))
        return;
    for (b = batch_new(); gw.waiting && b->count < BUNDLE_MAX; gw.waiting = gw.waiting->next, gw.waiting_count--)
        batch_add(b, gw.waiting);
    if (!gw.waiting)
        gw.waiting_end = &gw.waiting;
    publish(b);
}

static void read_confirms(void)
{
    amqp_frame_t frame;

    do {
        if (!link_read(gw.broker, &frame) || frame.payload.method.id != AMQP_BASIC_ACK_METHOD)
            tool_die("the broker did not confirm");
        while (gw.unconfirmed.first &&
               gw.unconfirmed.first->tag <= ((amqp_basic_ack_t *)frame.payload.method.decoded)->delivery_tag)
            send_to_store(fifo_pop(&gw.unconfirmed), RECORD_ACCEPT);
    } while (link_has_more(gw.broker));
}

static void set_response(struct request *r, enum record_step step, const redisReply *reply)
{
    if (step == RECORD_ACCEPT)
        snprintf(r->body, sizeof r->body,
                 "{\"id\":\"%s\",\"kind\":\"matrix\",\"state\":\"pending\",\"links\":{\"self\":\"/jobs/%s\",\"result\":"
                 "\"/jobs/%s/result\"}}\n",
                 r->id, r->id, r->id);
    else if (step == RECORD_COUNT)
        snprintf(r->body, sizeof r->body, "{\"jobs\":{\"completed\":%lld}}\n", reply->integer);
    else
        snprintf(r->body, sizeof r->body, "%s", client_matrix_result);
    r->status = step == RECORD_ACCEPT ? MHD_HTTP_ACCEPTED : MHD_HTTP_OK;
    gw.runs = RUNS;
}

static void advance(struct batch *b, const redisReply *last)
{
    if (b->step == RECORD_CREATE) {
        publish(b);
    } else if (last->type == REDIS_REPLY_NIL) {
        if (b->requests[0]->is_slow_poll)
            nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL);
        send_to_store(b, RECORD_READ);
    } else {
        gw.expected = b->count + gw.waiting_count;
        for (size_t i = 0; i < b->count; i++)
            set_response(b->requests[i], b->step, last);
        free(b);
    }
}

static void read_replies(void)
{
    void *reply;

    if (redisBufferRead(gw.store) != REDIS_OK)
        tool_die("Redis: %s", gw.store->errstr);
    while (gw.in_store.first && redisGetReplyFromReader(gw.store, &reply) == REDIS_OK && reply) {
        if (((redisReply *)reply)->type == REDIS_REPLY_ERROR)
            tool_die("Redis: %s", ((redisReply *)reply)->str);
        if (--gw.in_store.first->replies == 0)
            advance(fifo_pop(&gw.in_store), reply);
        freeReplyObject(reply);
    }
}

/* ---- HTTP ------------------------------------------------------------------------ */

static void start_request(struct request *r, const char *path)
{
    r->is_started = true;
    if (!strcmp(path, "/stats")) {
        send_to_store(batch_add(batch_new(), r), RECORD_COUNT);
    } else if (!strncmp(path, "/jobs/", 6)) {
        snprintf(r->id, sizeof r->id, "%s", path + 6);
        r->is_slow_poll = !strstr(path, "/result"); /* waits for the last of many jobs, so it polls Redis every 5 ms */
        send_to_store(batch_add(batch_new(), r), RECORD_READ);
    } else {
        snprintf(r->id, sizeof r->id, "00000000-0000-7000-8000-%012llx",
                 (unsigned long long)gw.id_count++ & 0xffffffffffff);
        if (gw.is_alone) {
            send_to_store(batch_add(batch_new(), r), RECORD_CREATE);
            return;
        }
        *gw.waiting_end = r;
        gw.waiting_end = &r->next;
        gw.waiting_count++;
    }
}

/* libmicrohttpd calls this again in each run for a request that has no response yet. */
static enum MHD_Result on_access(void *ctx, struct MHD_Connection *connection, const char *path, const char *method,
                                 const char *version, const char *bytes, size_t *len, void **state)
{
    struct request      *r = *state;
    struct MHD_Response *response;
    enum MHD_Result      result;

    (void)ctx, (void)method, (void)version, (void)bytes;
    if (!r)
        return (*state = calloc(1, sizeof *r)) ? MHD_YES : MHD_NO;
    if (!*len && !r->is_started)
        start_request(r, path);
    *len = 0;
    if (!r->status)
        return MHD_YES;
    response = MHD_create_response_from_buffer(strlen(r->body), r->body, MHD_RESPMEM_MUST_COPY);
    MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, "application/json");
    result = MHD_queue_response(connection, (unsigned)r->status, response);
    MHD_destroy_response(response);
    free(r);
    return result;
}

static _Noreturn void serve(struct MHD_Daemon *daemon, int store_fd)
{
    struct pollfd fds[] = {{MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, POLLIN, 0},
                           {amqp_get_sockfd(gw.broker), POLLIN, 0},
                           {store_fd, POLLIN, 0}};

    for (;;) {
        bool is_late = !poll(fds, 3, gw.runs ? 0 : gw.waiting ? LINGER_MS : -1) && !gw.runs;

        if (fds[1].revents)
            read_confirms();
        if (fds[2].revents)
            read_replies();
        if (fds[0].revents || gw.runs)
            MHD_run(daemon);
        gw.runs -= gw.runs > 0;
        send_bundle(is_late);
        for (int is_done = 0; !is_done;)
            if (redisBufferWrite(gw.store, &is_done) != REDIS_OK)
                tool_die("Redis: %s", gw.store->errstr);
    }
}

int main(int argc, char **argv)
{
    int store_fd;

    if (argc != 5)
        tool_die("usage: floor_gateway AMQP_URL REDIS_SOCKET bundles|alone quorum|classic");
    gw.broker = link_open(argv[1]);
    gw.store = records_open(argv[2]);
    store_fd = gw.store->fd;
    gw.is_alone = !strcmp(argv[3], "alone");
    link_declare(gw.broker, BARE_QUEUE, BARE_QUEUE ".dead", !strcmp(argv[4], "quorum"));
    link_confirms(gw.broker);
    serve(listener_start(on_access, NULL), store_fd);
}

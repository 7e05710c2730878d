/* SPDX-License-Identifier: Apache-2.0 */
/* floor_gateway.c - the gateway of the bare fleet: the way of a tiny job through the same libraries and servers, and
 * nothing else. It reads no body, checks nothing, and ends at the first trouble.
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

#define BUNDLE_MAX 64 /* a job of each connection of the load */
#define PATIENCE_MS 3
#define RUNS 3 /* of libmicrohttpd, from an answer to the reading of the next request */

struct call {
    struct call *next;
    char         id[CLIENT_ID_BYTES];
    int          status; /* 0: it waits */
    bool         is_whole, is_patient;
    char         answer[256];
};

struct trip { /* of some calls to a server */
    struct trip     *next;
    enum record_step step;
    int              replies; /* that Redis owes it */
    uint64_t         tag;     /* of its message */
    size_t           count;
    struct call     *calls[BUNDLE_MAX];
    struct bare_job  jobs[BUNDLE_MAX];
};

struct line {
    struct trip *first, **end;
};

static struct {
    amqp_connection_state_t broker;
    redisContext           *store;
    bool                    is_alone;
    struct call            *waiting, **waiting_end;
    size_t                  waiting_count, expected; /* as many as there were at the last answer */
    struct line             unconfirmed, asked;
    uint64_t                published, made;
    int                     runs; /* that are due */
} gw = {.waiting_end = &gw.waiting, .unconfirmed.end = &gw.unconfirmed.first, .asked.end = &gw.asked.first};

static void line_add(struct line *l, struct trip *t)
{
    t->next = NULL;
    *l->end = t;
    l->end = &t->next;
}

static struct trip *line_take(struct line *l)
{
    struct trip *t = l->first;

    l->first = t->next;
    if (!l->first)
        l->end = &l->first;
    return t;
}

static struct trip *trip_new(void)
{
    struct trip *t = malloc(sizeof *t);

    if (t)
        t->count = 0;
    else
        tool_die("out of memory");
    return t;
}

static struct trip *trip_with(struct trip *t, struct call *c)
{
    t->jobs[t->count] = (struct bare_job){0};
    memcpy(t->jobs[t->count].id, c->id, CLIENT_ID_BYTES);
    t->calls[t->count++] = c;
    return t;
}

/* ---- the servers ---------------------------------------------------------------- */

static void ask(struct trip *t, enum record_step step)
{
    t->step = step;
    t->replies = records_ask(gw.store, step, t->jobs, t->count);
    line_add(&gw.asked, t);
}

static void publish(struct trip *t)
{
    t->tag = ++gw.published;
    line_add(&gw.unconfirmed, t);
    link_publish(gw.broker, BARE_QUEUE, (amqp_bytes_t){t->count * sizeof *t->jobs, t->jobs});
}

static void send_bundle(bool is_late)
{
    struct trip *t;

    if (!gw.waiting || gw.unconfirmed.first || gw.asked.first || (gw.waiting_count < gw.expected && !is_late))
        return;
    for (t = trip_new(); gw.waiting && t->count < BUNDLE_MAX; gw.waiting = gw.waiting->next, gw.waiting_count--)
        trip_with(t, gw.waiting);
    if (!gw.waiting)
        gw.waiting_end = &gw.waiting;
    publish(t);
}

static void take_confirms(void)
{
    amqp_frame_t frame;

    do {
        if (!link_read(gw.broker, &frame) || frame.payload.method.id != AMQP_BASIC_ACK_METHOD)
            tool_die("the broker did not confirm");
        while (gw.unconfirmed.first &&
               gw.unconfirmed.first->tag <= ((amqp_basic_ack_t *)frame.payload.method.decoded)->delivery_tag)
            ask(line_take(&gw.unconfirmed), RECORD_ACCEPT);
    } while (link_has_more(gw.broker));
}

static void answer(struct call *c, enum record_step step, const redisReply *reply)
{
    if (step == RECORD_ACCEPT)
        snprintf(c->answer, sizeof c->answer,
                 "{\"id\":\"%s\",\"kind\":\"matrix\",\"state\":\"pending\",\"links\":{\"self\":\"/jobs/%s\",\"result\":"
                 "\"/jobs/%s/result\"}}\n",
                 c->id, c->id, c->id);
    else if (step == RECORD_COUNT)
        snprintf(c->answer, sizeof c->answer, "{\"jobs\":{\"completed\":%lld}}\n", reply->integer);
    else
        snprintf(c->answer, sizeof c->answer, "%s", client_matrix_result);
    c->status = step == RECORD_ACCEPT ? MHD_HTTP_ACCEPTED : MHD_HTTP_OK;
    gw.runs = RUNS;
}

static void go_on(struct trip *t, const redisReply *last)
{
    if (t->step == RECORD_CREATE) {
        publish(t);
    } else if (last->type == REDIS_REPLY_NIL) {
        if (t->calls[0]->is_patient)
            nanosleep(&(struct timespec){.tv_nsec = 5000000}, NULL);
        ask(t, RECORD_READ);
    } else {
        gw.expected = t->count + gw.waiting_count;
        for (size_t i = 0; i < t->count; i++)
            answer(t->calls[i], t->step, last);
        free(t);
    }
}

static void take_replies(void)
{
    void *reply;

    if (redisBufferRead(gw.store) != REDIS_OK)
        tool_die("Redis: %s", gw.store->errstr);
    while (gw.asked.first && redisGetReplyFromReader(gw.store, &reply) == REDIS_OK && reply) {
        if (((redisReply *)reply)->type == REDIS_REPLY_ERROR)
            tool_die("Redis: %s", ((redisReply *)reply)->str);
        if (--gw.asked.first->replies == 0)
            go_on(line_take(&gw.asked), reply);
        freeReplyObject(reply);
    }
}

/* ---- the clients ----------------------------------------------------------------- */

static void begin(struct call *c, const char *path)
{
    c->is_whole = true;
    if (!strcmp(path, "/stats")) {
        ask(trip_with(trip_new(), c), RECORD_COUNT);
    } else if (!strncmp(path, "/jobs/", 6)) {
        snprintf(c->id, sizeof c->id, "%s", path + 6);
        c->is_patient = !strstr(path, "/result"); /* for the last of many */
        ask(trip_with(trip_new(), c), RECORD_READ);
    } else {
        snprintf(c->id, sizeof c->id, "00000000-0000-7000-8000-%012llx",
                 (unsigned long long)gw.made++ & 0xffffffffffff);
        if (gw.is_alone) {
            ask(trip_with(trip_new(), c), RECORD_CREATE);
            return;
        }
        *gw.waiting_end = c;
        gw.waiting_end = &c->next;
        gw.waiting_count++;
    }
}

/* A call that waits is asked again in each run. */
static enum MHD_Result on_access(void *ctx, struct MHD_Connection *connection, const char *path, const char *method,
                                 const char *version, const char *bytes, size_t *len, void **state)
{
    struct call         *c = *state;
    struct MHD_Response *response;
    enum MHD_Result      result;

    (void)ctx, (void)method, (void)version, (void)bytes;
    if (!c)
        return (*state = calloc(1, sizeof *c)) ? MHD_YES : MHD_NO;
    if (!*len && !c->is_whole)
        begin(c, path);
    *len = 0;
    if (!c->status)
        return MHD_YES;
    response = MHD_create_response_from_buffer(strlen(c->answer), c->answer, MHD_RESPMEM_MUST_COPY);
    MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, "application/json");
    result = MHD_queue_response(connection, (unsigned)c->status, response);
    MHD_destroy_response(response);
    free(c);
    return result;
}

static _Noreturn void serve(struct MHD_Daemon *daemon, int store_fd)
{
    struct pollfd heard[] = {{MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, POLLIN, 0},
                             {amqp_get_sockfd(gw.broker), POLLIN, 0},
                             {store_fd, POLLIN, 0}};

    for (;;) {
        bool is_late = !poll(heard, 3, gw.runs ? 0 : gw.waiting ? PATIENCE_MS : -1) && !gw.runs;

        if (heard[1].revents)
            take_confirms();
        if (heard[2].revents)
            take_replies();
        if (heard[0].revents || gw.runs)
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

/* SPDX-License-Identifier: Apache-2.0 */
/* evictor.c - scans the connections, oldest first, on a timer that runs only while the listener is full. */
#include "common/net/evictor.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "common/buf.h"
#include "common/ticker.h"

#define IDLE_MS 1000
#define PERIOD_MS 10
#define EVICTIONS 16 /* in one scan */
#define SHARE 16     /* a scan costs a system call per connection: both of the above grow by one for so many */

struct evictor_entry {
    TAILQ_ENTRY(evictor_entry) link;
    int         fd;
    const void *context;
};

TAILQ_HEAD(entry_list, evictor_entry);

struct evictor {
    struct evictor_config config;
    struct ticker         ticker;
    int                   count;
    struct entry_list     entries;
};

static bool is_idle(const struct evictor *e, const struct evictor_entry *entry)
{
    struct tcp_info info = {0};
    socklen_t       len = sizeof info;
    int             unread = 0;

    if (e->config.is_in_use && e->config.is_in_use(entry->context))
        return false;
    return getsockopt(entry->fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 && info.tcpi_last_data_recv >= IDLE_MS &&
           info.tcpi_last_data_sent >= IDLE_MS && ioctl(entry->fd, FIONREAD, &unread) == 0 && !unread;
}

static void evict(const struct evictor *e)
{
    int left = EVICTIONS + e->count / SHARE;

    for (const struct evictor_entry *each = TAILQ_FIRST(&e->entries); each && left; each = TAILQ_NEXT(each, link))
        if (is_idle(e, each) && shutdown(each->fd, SHUT_RDWR) == 0)
            left--;
}

/* The last tick runs the server too: libmicrohttpd listens again only in the run after the one that made room. */
static void on_tick(void *owner)
{
    struct evictor *e = owner;

    if (e->count >= e->config.connections_max)
        evict(e);
    else
        ticker_cancel(&e->ticker);
    e->config.run(e->config.server);
}

struct evictor *evictor_open(uv_loop_t *loop, const struct evictor_config *config)
{
    struct evictor *e = xcalloc(1, sizeof *e);

    e->config = *config;
    TAILQ_INIT(&e->entries);
    ticker_init(&e->ticker, loop, e);
    return e;
}

struct evictor_entry *evictor_add(struct evictor *e, int fd, const void *context)
{
    struct evictor_entry *entry = xmemdup(&(struct evictor_entry){.fd = fd, .context = context}, sizeof *entry);

    TAILQ_INSERT_TAIL(&e->entries, entry, link);
    if (++e->count >= e->config.connections_max && !ticker_is_scheduled(&e->ticker))
        ticker_every(&e->ticker, PERIOD_MS, PERIOD_MS + e->count / SHARE, on_tick);
    return entry;
}

void evictor_remove(struct evictor *e, struct evictor_entry *entry)
{
    TAILQ_REMOVE(&e->entries, entry, link);
    e->count--;
    free(entry);
}

void evictor_close(struct evictor *e)
{
    if (e)
        ticker_close(&e->ticker);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* queues.c - numbers the queues, once at the start. */
#include "api/queues.h"

#include <string.h>

#include "api/gateway.h"
#include "common/job/bundle.h"

/* Returns the buffer for the new queue's name. */
static char *add_queue(struct gateway *gw)
{
    static char names[QUEUES_MAX][KIND_BYTES];

    gw->queue_names[gw->queue_count] = names[gw->queue_count];
    return names[gw->queue_count++];
}

enum err queues_open(struct gateway *gw, struct fault *why)
{
    if (pools_read(gw->settings.pools, &gw->pools, why))
        return ERR_CONFIG;
    for (int i = 0; i < KIND_COUNT; i++)
        gw->queue_names[gw->queue_count++] = kinds[i]->name;
    for (int i = 0; i < gw->pools.count; i++)
        if (!pool_is_default(gw->pools.each[i].name))
            pool_queue(POOL_KIND, gw->pools.each[i].name, add_queue(gw));
    gw->work_queue_count = gw->queue_count;
    for (int i = 0; i < KIND_COUNT; i++) {
        if (!kinds[i]->work_us)
            continue;
        gw->bundle_queues[i] = gw->queue_count;
        bundle_queue(kinds[i]->name, add_queue(gw));
    }
    gw->due_queue = gw->queue_count++;
    gw->queue_names[gw->due_queue] = BROKER_DUE;
    return ERR_OK;
}

int queues_find(const struct gateway *gw, const char *kind, const char *pool)
{
    char name[KIND_BYTES];

    if (pool_is_default(pool))
        return kind_find(kind);
    pool_queue(kind, pool, name);
    for (int queue = 0; queue < gw->work_queue_count; queue++)
        if (strcmp(gw->queue_names[queue], name) == 0)
            return queue;
    return -1;
}

int queues_kind(int queue) { return queue < KIND_COUNT ? queue : KIND_ID_run; }

const char *queues_pool(const struct gateway *gw, int queue)
{
    if (queues_kind(queue) != KIND_ID_run)
        return NULL;
    return queue == KIND_ID_run ? POOL_DEFAULT : pool_of_queue(gw->queue_names[queue]);
}

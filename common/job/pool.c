/* SPDX-License-Identifier: Apache-2.0 */
/* pool.c - parses the list of pools, and names their queues. */
#include "common/job/pool.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/amount.h"

#define QUEUE_PREFIX POOL_KIND "-"
#define EXAMPLE "default:4x3G,large:16x8G,arm"

bool pool_name_is_valid(const char *name)
{
    size_t len = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789-");

    return *name >= 'a' && len && !name[len] && name[len - 1] != '-' && len < POOL_BYTES;
}

bool pool_is_default(const char *name) { return !*name || strcmp(name, POOL_DEFAULT) == 0; }

void pool_queue(const char *kind, const char *pool, char out[KIND_BYTES])
{
    if (pool_is_default(pool) || strcmp(kind, POOL_KIND) != 0)
        snprintf(out, KIND_BYTES, "%s", kind);
    else
        snprintf(out, KIND_BYTES, QUEUE_PREFIX "%s", pool);
}

const char *pool_of_queue(const char *queue)
{
    return strncmp(queue, QUEUE_PREFIX, strlen(QUEUE_PREFIX)) == 0 ? queue + strlen(QUEUE_PREFIX) : "";
}

const struct pool *pools_find(const struct pools *pools, const char *name)
{
    for (int i = 0; i < pools->count; i++)
        if (strcmp(pools->each[i].name, name) == 0)
            return &pools->each[i];
    return NULL;
}

static bool is_within(int64_t value, enum job_option option)
{
    return value >= job_options[option].least && value <= job_options[option].most;
}

static bool read_size(const char *text, struct pool *pool)
{
    char *end;

    pool->slots = strtoll(text, &end, 10);
    return *end == 'x' && is_within(pool->slots, JOB_OPTION_cores) &&
           amount_read(end + 1, UNIT_BYTES, &pool->slot_bytes) && is_within(pool->slot_bytes, JOB_OPTION_memory);
}

/* size: NULL if the pool has none. */
static enum err add_pool(struct pools *pools, const char *name, const char *size, struct fault *why)
{
    struct pool pool = {0};

    if (!pool_name_is_valid(name))
        return fault_set(why, ERR_CONFIG, "MILLRACE_POOLS has the name '%.40s'; a name is " POOL_NAME_WANTED, name);
    if (pools_find(pools, name))
        return fault_set(why, ERR_CONFIG, "MILLRACE_POOLS has the pool %s twice; remove one", name);
    if (pools->count == POOLS_MAX)
        return fault_set(why, ERR_CONFIG, "MILLRACE_POOLS takes up to %d pools, including " POOL_DEFAULT, POOLS_MAX);
    if (size && !read_size(size, &pool))
        return fault_set(why, ERR_CONFIG,
                         "MILLRACE_POOLS gives the pool %s the size '%.40s'; write the slots of one worker (1 to "
                         "1024), x, and the memory of one slot (16M or more), as in " EXAMPLE,
                         name, size);
    snprintf(pool.name, sizeof pool.name, "%s", name);
    pools->each[pools->count++] = pool;
    return ERR_OK;
}

/* A pool without a size is reached only by name. If that were the default, all jobs would go to a larger pool. */
static enum err check_default(struct pools *pools, struct fault *why)
{
    const struct pool *usual = pools_find(pools, POOL_DEFAULT);

    for (int i = 0; i < pools->count; i++)
        if (pools->each[i].slots && (!usual || !usual->slots))
            return fault_set(why, ERR_CONFIG,
                             "MILLRACE_POOLS gives the pool %s a size, so it also needs the size of the pool "
                             "default, whose workers are those without MILLRACE_POOL. For example: " EXAMPLE,
                             pools->each[i].name);
    return usual || !pools->count ? ERR_OK : add_pool(pools, POOL_DEFAULT, NULL, why);
}

enum err pools_read(const char *text, struct pools *out, struct fault *why)
{
    char    *copy = xstrdup(text), *rest = NULL;
    enum err e = ERR_OK;

    out->count = 0;
    for (char *entry = strtok_r(copy, ", ", &rest); entry && !e; entry = strtok_r(NULL, ", ", &rest)) {
        const char *name = strsep(&entry, ":");

        e = add_pool(out, name, entry, why);
    }
    free(copy);
    return e ? e : check_default(out, why);
}

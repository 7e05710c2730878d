/* SPDX-License-Identifier: Apache-2.0 */
/* memory.c - ends the largest job before its container runs out of memory.
 *
 * On a node with cgroup v2 the kernel would kill all processes of the container, the worker and the jobs of its other
 * slots among them. Without a limit there is nothing to do here: then the kernel ends one process alone.
 */
#include "worker/slot/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/sys/proctree.h"
#include "worker/slot/attempt.h"

#define FOLDER "/sys/fs/cgroup" /* a container sees its own group as the top */
#define LOOK_MS 50
#define SETTLE_MS 500               /* behind an end: its memory is given back by then */
#define ROOM_SHARE 16               /* so much of it is left free: what is taken between two looks .. */
#define ROOM_MAX (INT64_C(1) << 30) /* .. but no more than this */

/* The number behind name in a file of the group; -1: there is none, 0 for a word. */
static int64_t read_number(const char *file, const char *name)
{
    char    path[64], line[128];
    int64_t number = -1;
    FILE   *f;

    snprintf(path, sizeof path, FOLDER "/%s", file);
    f = fopen(path, "re");
    while (f && number < 0 && fgets(line, sizeof line, f))
        if (strncmp(line, name, strlen(name)) == 0)
            number = strtoll(line + strlen(name), NULL, 10);
    if (f)
        fclose(f);
    return number;
}

/* Without what the kernel takes back first: what files have in memory, and what it knows of them. */
static int64_t bytes_used(void)
{
    static const char *const parts[] = {"inactive_file ", "active_file ", "slab_reclaimable "};
    int64_t                  used = read_number("memory.current", "");

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        int64_t bytes = read_number("memory.stat", parts[i]);

        used -= bytes > 0 ? bytes : 0;
    }
    return used;
}

static struct slot *find_largest(struct worker *w, uint64_t *most)
{
    struct slot *largest = NULL;

    *most = 0;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        uint64_t bytes = s->step == STEP_RUN ? proctree_memory(slot_child(s, s->delivery->kind)->pid, 0) : 0;

        if (bytes > *most) {
            *most = bytes;
            largest = s;
        }
    }
    return largest;
}

static void on_look(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    int64_t        room = w->memory_limit / ROOM_SHARE < ROOM_MAX ? w->memory_limit / ROOM_SHARE : ROOM_MAX;
    struct slot   *largest;
    struct fault   why;
    uint64_t       bytes;

    if (!worker_busy(w) || read_number("memory.current", "") < w->memory_limit - room ||
        bytes_used() < w->memory_limit - room)
        return;
    largest = find_largest(w, &bytes);
    if (!largest || bytes < (uint64_t)room)
        return; /* it is not the jobs */
    fault_set(&why, ERR_MEMORY,
              "the job was ended at %" PRIu64 " MiB of memory: the container of its worker has %" PRId64
              " MiB, and they were nearly used up",
              bytes >> 20, w->memory_limit >> 20);
    attempt_give_up(largest, &why);
    uv_timer_start(timer, on_look, SETTLE_MS, LOOK_MS);
}

void memory_open(struct worker *w)
{
    w->memory_limit = read_number("memory.max", ""); /* "max": none */
    if (w->memory_limit <= 0)
        return;
    uv_timer_init(w->loop, &w->memory_timer);
    w->memory_timer.data = w;
    uv_timer_start(&w->memory_timer, on_look, LOOK_MS, LOOK_MS);
}

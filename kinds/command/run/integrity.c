/* SPDX-License-Identifier: Apache-2.0 */
/* integrity.c - decides when, and how closely, the cache entries of a job are checked. */
#include "kinds/command/run/integrity.h"

#include <errno.h>
#include <unistd.h>

#include "common/clock.h"
#include "kinds/command/run/launch_impl.h"

#define RUNNING_MS 5000   /* between two checks while a program runs */
#define FEW_FOLDERS 64    /* take too little time to matter, even to a kept process */
#define FOLDERS_PER_MS 10 /* of the interval for more folders, whose checks then take about 2% of the time */

/* Returns the number of its folders. */
static int64_t check_entry(struct task *task, const struct cached *entry, enum inventory_depth depth)
{
    int64_t folders = entry->lock < 0 ? 0 : cache_check(entry, depth, &task->why);

    task->is_damaged |= folders < 0;
    return folders;
}

/* Goes on after a damaged entry, so that one more attempt replaces them all. */
enum err integrity_before(struct task *task, const struct cached cached[JOB_CACHED], bool is_for_copy)
{
    for (int i = 0; i < JOB_CACHED; i++)
        (void)check_entry(task, &cached[i], i == CACHE_PROGRAMS && is_for_copy ? INVENTORY_FULL : INVENTORY_REGULAR);
    return task->is_damaged ? ERR_IO : ERR_OK;
}

/* Without a sandbox, the program may have removed it itself. */
static void check_private_folder(const struct run *r)
{
    if (r->launch->sandbox->mode == SANDBOX_NONE || !access(r->folder.path, F_OK) || errno != ENOENT)
        return;
    fault_set(&r->task->why, ERR_IO, "the private folder %.200s was removed; " CACHE_REMEDY, r->folder.path);
    r->task->is_damaged = true;
}

/* A job has its own copy of the program. That entry counts all the same: it is at least as old, so a cleaner that
 * removes the copy removes both, and --collect compares with it. */
static enum err check_run(struct run *r, bool has_code)
{
    int64_t folders = 0;

    if (!r->launch->cached)
        return ERR_OK;
    check_private_folder(r);
    for (int i = 0; i < CACHE_DATA && has_code; i++)
        folders += check_entry(r->task, &r->launch->cached[i], INVENTORY_QUICK);
    for (int i = CACHE_DATA; i < JOB_CACHED; i++)
        (void)check_entry(r->task, &r->launch->cached[i], INVENTORY_QUICK);
    r->checked_ms = mono_ms();
    if (has_code)
        r->code_check_ms = r->checked_ms + (folders > FEW_FOLDERS ? folders / FOLDERS_PER_MS : 0);
    return r->task->is_damaged ? ERR_IO : ERR_OK;
}

enum err integrity_during(struct run *r)
{
    return mono_ms() - r->checked_ms < RUNNING_MS ? ERR_OK : check_run(r, true);
}

enum err integrity_after(struct run *r, enum err e)
{
    /* The jobs of a kept process may be shorter than a check of packages, which it has mostly imported already. */
    bool has_code = !r->task->process || e || r->progress.raised || mono_ms() >= r->code_check_ms;

    return r->task->is_damaged || check_run(r, has_code) ? ERR_IO : e;
}

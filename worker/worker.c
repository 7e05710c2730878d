/* SPDX-License-Identifier: Apache-2.0 */
/* worker.c - small operations on the shared state. */
#include "worker/worker.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/str.h"

double worker_random(struct worker *w) { return erand48(w->random_state); }

int worker_busy(const struct worker *w)
{
    int busy = 0;

    for (int i = 0; i < w->slot_count; i++)
        busy += w->slots[i].step != STEP_FREE;
    return busy;
}

bool worker_has_deadline(const struct worker *w) { return w->phase != PHASE_SERVING && w->phase_end_ms != INT64_MAX; }

struct child *slot_child(struct slot *s, int kind) { return &s->children[kind_programs[s->worker->kind_ids[kind]]]; }

void worker_touch(struct worker *w, int kind) { w->active_ms[kind] = mono_ms(); }

static void set_file(const char *path, bool is_present)
{
    int fd;

    if (!path[0] || (!is_present && (unlink(path) == 0 || errno == ENOENT)))
        return;
    fd = is_present ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644) : -1;
    if (fd < 0)
        log_event(EVENT_READY_FILE, LOG_TEXT("path", path), LOG_TEXT("reason", strerror(errno)));
    else
        close(fd);
}

void worker_set_served(struct worker *w, int count)
{
    w->served_count = count;
    set_file(w->settings->ready_file, count > 0);
}

void worker_restore_ready_file(const struct worker *w)
{
    if (w->served_count > 0 && w->settings->ready_file[0])
        (void)!mknod(w->settings->ready_file, S_IFREG | 0644, 0);
}

void worker_tell_supervisor(const struct worker *w, const char *reason)
{
    char *path = xprintf("%s.%s", w->settings->ready_file, reason);

    if (w->settings->ready_file[0])
        set_file(path, true);
    free(path);
}

/* Measuring kernels blocks the event loop. That is safe: millrace-exec has no job before its first executor is ready,
 * and the leases of other executors' jobs outlast the measurement. */
bool worker_see_kernel(struct worker *w, const char *name)
{
    if (w->has_seen_kernel)
        return false;
    w->has_seen_kernel = true;
    if (!kernel_is_doubtful(name)) {
        log_event(EVENT_KERNEL, LOG_TEXT("name", name), LOG_TEXT("reason", "known to suit this CPU"));
        return false;
    }
    kernel_choose(w->programs.path[PROGRAM_exec], name, kernel_class_of_cpu(), &w->kernel);
    log_event(w->kernel.is_warning ? EVENT_KERNEL_SLOW : EVENT_KERNEL, LOG_TEXT("name", name),
              LOG_TEXT("setting", w->kernel.setting), LOG_TEXT("reason", w->kernel.sentence));
    if (!w->kernel.setting[0])
        return false;
    w->child_configs[PROGRAM_exec].variable = w->kernel.setting;
    for (int i = 0; i < w->slot_count; i++)
        child_kill(&w->slots[i].children[PROGRAM_exec], KILL_RECYCLE);
    return true;
}

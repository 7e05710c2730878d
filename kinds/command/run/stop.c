/* SPDX-License-Identifier: Apache-2.0 */
/* stop.c - lets a program clean up after a cancel or at its time limit. The attempt has failed by then, so its result
 * and its exit status are ignored. */
#include <poll.h>
#include <stdcountof.h>
#include <unistd.h>

#include "common/clock.h"
#include "kinds/command/run/guard/tree.h"
#include "kinds/command/run/launch_impl.h"

#define CHECK_MS 10
#define READ_BYTES (64 * 1024)

void stop_allow(const struct run *r, bool is_allowed)
{
    if (r->task->can_stop)
        atomic_store(r->task->can_stop, is_allowed);
}

int64_t stop_overdue_s(const struct run *r) { return r->task->overdue_s ? atomic_load(r->task->overdue_s) : 0; }

static void serve(struct run *r, struct pollfd *out)
{
    struct pollfd fds[] = {
        *out, {r->guard.errors, POLLIN, 0}, {r->guard.progress, POLLIN, 0}, {r->proxy.fd, POLLIN, 0}};
    char bytes[READ_BYTES];

    if (poll(fds, countof(fds), CHECK_MS) < 1)
        return;
    if (fds[0].revents && read(out->fd, bytes, sizeof bytes) < 1)
        out->fd = -1;
    if (fds[1].revents)
        (void)launch_read_errors(r);
    if (fds[2].revents)
        (void)launch_read_progress(r);
    if (fds[3].revents)
        syscall_proxy_serve(&r->proxy, fds[3].revents);
}

void stop_program(struct run *r)
{
    struct pollfd         out = {.fd = r->guard.out, .events = POLLIN};
    struct buf            pids = guard_list_program(&r->guard, r->launch->sandbox, r->warm);
    struct fault          why = r->task->why;
    struct program_report report = r->task->report;
    int64_t               end_ms = mono_ms() + PROGRAM_GRACE_MS;
    bool                  is_alive = true;

    tree_terminate(&pids);
    while (is_alive && mono_ms() < end_ms && !memory_check(r)) {
        buf_free(&pids);
        pids = guard_list_program(&r->guard, r->launch->sandbox, r->warm);
        is_alive = tree_has_live(&pids);
        serve(r, &out);
    }
    buf_free(&pids);
    r->task->why = why; /* also if it has exceeded its memory meanwhile */
    r->task->report = report;
}

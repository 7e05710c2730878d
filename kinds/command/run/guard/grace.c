/* SPDX-License-Identifier: Apache-2.0 */
/* grace.c - SIGTERM, and the wait after it. The executor is usually dead by then, so the guard takes the output: make
 * and bash print before they clean up, and would die of SIGPIPE. */
#include "kinds/command/run/guard/grace.h"

#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "kinds/command/run/guard/tree.h"

#define CHECK_MS 10
#define READ_BYTES (64 * 1024)

/* Lists them first, to spare the commands that a handler starts. The signal to the group misses no new fork. */
static void terminate_all(pid_t group)
{
    struct buf pids = {0}, targets = {0};
    int        pid;

    tree_list_below(&pids, getpid());
    buf_append(&targets, &(int){-group}, sizeof pid);
    for (size_t at = 0; at < pids.len; at += sizeof pid) {
        memcpy(&pid, pids.data + at, sizeof pid);
        if (getpgid(pid) != group)
            buf_append(&targets, &pid, sizeof pid);
    }
    tree_terminate(&targets);
    buf_free(&targets);
    buf_free(&pids);
}

static void discard_output(struct pollfd pipes[GRACE_PIPES])
{
    char bytes[READ_BYTES];

    if (poll(pipes, GRACE_PIPES, CHECK_MS) < 1)
        return;
    for (int i = 0; i < GRACE_PIPES; i++)
        if (pipes[i].revents && read(pipes[i].fd, bytes, sizeof bytes) < 1)
            pipes[i].fd = -1;
}

void grace_end_run(const struct in_place *p, pid_t program, int lifeline, const int readers[GRACE_PIPES])
{
    struct pollfd pipes[GRACE_PIPES], cut = {.fd = lifeline};
    int64_t       end_ms = mono_ms() + IN_PLACE_GRACE_MS;

    for (int i = 0; i < GRACE_PIPES; i++)
        pipes[i] = (struct pollfd){.fd = readers[i], .events = POLLIN};
    if (permit_left_ms(p) > 0) /* otherwise a handler might remove the files of the next attempt */
        terminate_all(program);
    while (mono_ms() < end_ms && permit_left_ms(p) > 0) {
        pid_t reaped = waitpid(-1, NULL, WNOHANG);

        if (reaped < 0)
            return;
        if (!reaped && poll(&cut, 1, CHECK_MS) > 0) /* beside a second reader, a read could block */
            discard_output(pipes);
    }
    if (!waitid(P_PGID, (id_t)program, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT)) /* the number is still ours */
        kill(-program, SIGKILL);
}

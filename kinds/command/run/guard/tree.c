/* SPDX-License-Identifier: Apache-2.0 */
/* tree.c - all generations are killed at a time, parents first: who has been sent a SIGKILL forks no more, so its list
 * of children is whole when it is read. Who is missed, because its parent ended meanwhile, has become a child of ours
 * and is found by the next round: so nobody is left in the end, however fast they fork, and nobody is killed who is not
 * ours. */
#include "kinds/command/run/guard/tree.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/sys/proctree.h"

void tree_adopt(void)
{
    prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
    proctree_search_below_hidden(); /* with hidepid, an executor does not see its own guard */
}

static int pid_at(const struct buf *pids, size_t at)
{
    int pid;

    memcpy(&pid, pids->data + at, sizeof pid);
    return pid;
}

void tree_kill_below(pid_t parent)
{
    struct buf pids = {0};

    proctree_children(&pids, parent);
    for (size_t at = 0; at < pids.len; at += sizeof(int)) {
        kill(pid_at(&pids, at), SIGKILL);
        proctree_children(&pids, pid_at(&pids, at));
    }
    buf_free(&pids);
}

void tree_kill(void)
{
    static const struct timespec moment = {.tv_nsec = 1000 * 1000};

    if (waitid(P_ALL, 0, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT | __WALL) && errno == ECHILD)
        return; /* the usual case needs no walk through /proc */
    for (;;) {
        pid_t pid;

        tree_kill_below(getpid());
        do
            pid = waitpid(-1, NULL, WNOHANG);
        while (pid > 0);
        if (pid < 0 && errno == ECHILD)
            return;
        nanosleep(&moment, NULL); /* they are on their way out */
    }
}

void tree_list_below(struct buf *pids, pid_t parent)
{
    size_t at = pids->len;

    if (parent)
        proctree_children(pids, parent);
    for (; at < pids->len; at += sizeof(int))
        proctree_children(pids, pid_at(pids, at));
}

void tree_terminate(const struct buf *pids)
{
    for (size_t at = 0; at < pids->len; at += sizeof(int)) {
        kill(pid_at(pids, at), SIGTERM);
        kill(pid_at(pids, at), SIGCONT); /* a stopped process runs no handler */
    }
}

bool tree_has_live(const struct buf *pids)
{
    for (size_t at = 0; at < pids->len; at += sizeof(int))
        if (!proctree_is_ending(pid_at(pids, at)))
            return true;
    return false;
}

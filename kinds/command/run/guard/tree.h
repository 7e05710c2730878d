/* SPDX-License-Identifier: Apache-2.0 */
/* tree.h - the end of all processes that descend from this one. */
#ifndef MILLRACE_COMMAND_TREE_H
#define MILLRACE_COMMAND_TREE_H

#include <sys/types.h>

#include "common/buf.h"

/* Makes this process the one that orphaned descendants fall to (a child subreaper), in whatever session they are. */
void tree_adopt(void);

/* Kills all descendants and waits until the last one is reaped; only behind tree_adopt. */
void tree_kill(void);

/* One round of that for the descendants of any process, without waiting. It may miss one whose parent just ends. */
void tree_kill_below(pid_t parent);

/* Appends the ids of all descendants, as int, parents first. parent 0: none. */
void tree_list_below(struct buf *pids, pid_t parent);

void tree_terminate(const struct buf *pids); /* sends SIGTERM; a negative id names a process group */
bool tree_has_live(const struct buf *pids);  /* zombies do not count */

#endif

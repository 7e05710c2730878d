/* SPDX-License-Identifier: Apache-2.0 */
/* proctree.h - a process and all that descend from it, as /proc shows them at one moment. */
#ifndef MILLRACE_PROCTREE_H
#define MILLRACE_PROCTREE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/buf.h"

/* Appends the children of pid, each as an int; none where it has ended. */
void proctree_children(struct buf *pids, pid_t pid);

/* Bytes that top and its descendants take together and no file could give back: what they share counts once. A sum that
 * is surely below `enough` may be too high; it costs much less. */
uint64_t proctree_memory(pid_t top, uint64_t enough);

/* CPU time in ms of top, its descendants, and those of them that have ended and were waited for; bytes (may be NULL):
 * what they have in memory beside files, each by itself. False: top is gone. */
bool proctree_usage(pid_t top, int64_t *cpu_ms, int64_t *bytes);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* proctree.h - a process and its descendants, as /proc shows them at one moment. */
#ifndef MILLRACE_PROCTREE_H
#define MILLRACE_PROCTREE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/buf.h"

/* Appends the children of pid, each as an int; none if pid has exited. */
void proctree_children(struct buf *pids, pid_t pid);

/* Returns the memory of top and its descendants in bytes, without file-backed pages; shared pages count once. If a
 * cheap overestimate is already below `enough`, returns that estimate. */
uint64_t proctree_memory(pid_t top, uint64_t enough);

/* Sets the CPU time of top and its descendants, including reaped ones. bytes (may be NULL): the sum of their anonymous
 * resident memory. Returns false if top is gone. */
bool proctree_usage(pid_t top, int64_t *cpu_ms, int64_t *bytes);

#endif

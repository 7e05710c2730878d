/* SPDX-License-Identifier: Apache-2.0 */
/* proctree.h - a process and its descendants, as /proc shows them at one moment. */
#ifndef MILLRACE_PROCTREE_H
#define MILLRACE_PROCTREE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/buf.h"

/* Starts zeroed. Keep it between readings: it has the CPU clocks that show which processes have run. */
struct proctree {
    struct proctree_process *processes; /* owned; breadth first */
    size_t                   count, capacity;
    bool                     has_exact_clocks; /* false: every update reads all processes */
};

/* What a hidden process has read of its own tree, in memory that it shares with its parent. */
struct proctree_totals {
    _Atomic int64_t cpu_ms, bytes; /* proctree_cpu_ms, proctree_anonymous */
};

/* Whether the process exists, but /proc does not show it. The option hidepid does so if it is not dumpable. */
bool proctree_is_hidden(pid_t pid);

/* From now on, this process and its forks also find the visible children of a hidden process. That reads all of /proc
 * each time, which is too slow for an event loop. */
void proctree_search_below_hidden(void);

/* Appends the children of pid, each as an int; none if pid has exited. */
void proctree_children(struct buf *pids, pid_t pid);

/* Makes t the present tree of top; the functions below then describe it. */
void proctree_read(struct proctree *t, pid_t top);

/* The same for a worker: it skips the descendants of each child of top, unless one of them has run. */
void proctree_update(struct proctree *t, pid_t top);

/* Whether the last reading may be out of date; the caller must then take a new one. Opens no file. */
bool proctree_has_changed(struct proctree *t);
void proctree_free(struct proctree *t);

/* Returns the memory in bytes, without file-backed pages; shared pages count once. */
uint64_t proctree_memory(struct proctree *t);

/* A cheap upper bound of that: it includes mapped files, and shared pages for each process. */
uint64_t proctree_resident(struct proctree *t);

/* Returns the sum of the processes' anonymous resident memory, in bytes. */
int64_t proctree_anonymous(struct proctree *t);

/* Returns the most bytes of files and shared memory that one process has resident. */
uint64_t proctree_most_mapped(struct proctree *t);

struct proctree_member {
    pid_t    pid;
    uint64_t anonymous; /* resident bytes */
    uint64_t reserved;  /* bytes that count for RLIMIT_DATA, plus the stack */
};

/* index: below t->count. The top is 0, and its oldest child 1. */
struct proctree_member proctree_member(struct proctree *t, size_t index);

/* Whether a process has ended, is exiting, or has been sent SIGKILL. */
bool proctree_is_ending(pid_t pid);

/* Returns the CPU time, including that of reaped processes; -1 if top is gone. */
int64_t proctree_cpu_ms(const struct proctree *t);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* guard.h - a process between the executor and the program it runs, which sees to it that nothing stays behind.
 *
 *   executor --fork--> guard --fork, exec--> the program --> whatever it starts
 *      |                 |
 *      +---- lifeline ---+   closed, by guard_end or the executor's end: the guard kills all, removes the folder, ends
 *
 * An executor may be killed at any moment: at a time limit, a cancel, with its worker. The guard learns it by the end
 * of a pipe that nobody else holds. Orphans fall to it wherever they went, another session too, and it ends no sooner
 * than the last of them. One that somebody stopped goes on when the run is to end. Should the guard be
 * killed, the program dies with it, the orphans fall to the executor, and guard_end does the rest. Only where both are
 * killed in the same moment may a process that left its parent live on; the folder is removed by the next folder_sweep.
 */
#ifndef MILLRACE_COMMAND_GUARD_H
#define MILLRACE_COMMAND_GUARD_H

#include <sys/types.h>

#include "kinds/command/run/files/copy.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/guard/permit.h"
#include "kinds/command/run/guard/warm.h"
#include "kinds/command/run/sandbox/sandbox.h"
#include "kinds/command/run/sandbox/walls.h"
#include "kinds/task.h"

#define GUARD_JOBS_FD 4 /* the number of guard_order.jobs in the program */

/* A file of the input: a copy, which the program may do with what it likes. */
struct guard_file {
    const char *name;  /* in the folder's "in" */
    const void *bytes; /* or */
    int         fd;    /* from offset on; -1: bytes */
    uint64_t    offset, size;
};

/* What is to be run. Borrowed. */
struct guard_order {
    const struct folder     *folder;
    const struct guard_file *files;
    size_t                   file_count;
    struct copy_times        copy_times;
    bool                     is_stdin;  /* the first of them is its standard input, else /dev/null */
    bool                     is_stdout; /* its standard output has its own pipe, else it goes where its errors go */
    int                      jobs;      /* the socket of a kept process (kept.h); -1: none */
    char *const             *argv;
    char *const             *envp;
    struct walls             walls;    /* its keepers: worker and executor; the guard adds the rest */
    const struct sandbox    *sandbox;  /* NULL: it sees what we see, and starts in the folder */
    const struct warm       *warm;     /* a fork of this interpreter runs it in the sandbox; NULL: it is started anew */
    const struct in_place   *in_place; /* then it has neither sandbox nor walls; or NULL */
};

struct guard {
    pid_t pid;
    int   lifeline, report, out, errors, progress; /* owned; -1: closed, or out without is_stdout */
};

/* The guard reports when the program and all it started have ended. If the program did start, another report comes
 * before that, when the program itself has ended; what it has left then runs on until guard_finish. */
struct guard_report {
    struct fault fault;  /* it did not start; err ERR_OK: it did */
    int          status; /* of the program, as waitpid gives it */
    pid_t        top;    /* in the earlier report: what is left descends from this process; 0 in the last */

    int64_t resident_kib; /* in the last: the highest ru_maxrss of its processes */

    struct program_need need; /* if it did not start */
};

/* Starts both. ERR_IO. */
enum err guard_start(struct guard *g, const struct guard_order *order, struct fault *why) MUST_CHECK;

/* Reads the report once the descriptor is readable; false: the guard is dead. */
bool guard_read_report(struct guard *g, struct guard_report *report);

/* Answers the earlier report: has the guard kill what the program has left. */
void guard_finish(const struct guard *g);

/* Kills the program and all it started, so that their CPU time is counted. The folder stays until guard_end.
 * sandbox, warm: as in its order. */
void guard_kill_program(const struct guard *g, const struct sandbox *sandbox, const struct warm *warm);

/* Returns the ids of those processes, as int; owned. */
struct buf guard_list_program(const struct guard *g, const struct sandbox *sandbox, const struct warm *warm);

/* Ends whatever still runs, and waits for it; the folder is gone then. */
void guard_end(struct guard *g, struct folder *folder);

#endif

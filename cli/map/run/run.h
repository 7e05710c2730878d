/* SPDX-License-Identifier: Apache-2.0 */
/* run.h - the run itself: files out, results in, a window of them at a time.
 *
 * Each file that is to be done takes a slot and goes
 *
 *   submit -> in the fleet -> ended -> fetch -> batch -> done
 *                   \-> lost: submit again   \-> failed
 *
 * With a bucket as the output, a file is done when its job has completed.
 *
 * A file may have a job from an earlier client: one that failed, or one that was
 * in flight with another program or other limits. The slot inherits that job. If it
 * has completed, its result is taken; otherwise a new job replaces it. So the group
 * has one job for each file.
 *
 * It is all on one thread. Memory follows from the number of slots: files are
 * streamed from disk and to disk. Ends are learnt from the group's list by one
 * long poll; a job that is silent for long is asked for by itself.
 */
#ifndef MILLRACE_CLI_MAP_RUN_H
#define MILLRACE_CLI_MAP_RUN_H

#include <stdio.h>

#include "cli/client/http.h"
#include "cli/map/core/halt.h"
#include "cli/map/core/plan.h"
#include "cli/progress.h"
#include "cli/map/core/state.h"

#define WINDOW_MIN 64 /* files in flight without --jobs, at first and at least */

struct run_config {
    struct http     *http;
    struct plan     *plan;
    struct state    *state;
    struct progress *progress;
    FILE            *joblog; /* NULL: none */
    unsigned         jobs;   /* files in flight, at most; 0: as window.c finds */
    struct halt      halt;
    struct patience *patience;    /* that of http */
    const char      *name;        /* of a new group; NULL: as the last one, or after the output folder */
    int64_t          retain_s;    /* of a new group; -1: as the last one, or the gateway's default */
    const char      *description; /* of a new group */
    char *const     *variables;   /* "NAME=VALUE" of --set, and NULL after the last */
    bool             has_new_program; /* live jobs of earlier clients are cancelled */
};

enum run_end {
    RUN_ALL,         /* nothing is left to do */
    RUN_HALTED,      /* --halt */
    RUN_INTERRUPTED, /* one signal: what was under way ended */
    RUN_CANCELLED,   /* two: the group was cancelled */
    RUN_REFUSED,     /* the gateway takes no file at all; why says it */
    RUN_AWAY,        /* the gateway was away for longer than the patience */
    RUN_LOCAL,       /* the output folder cannot be written */
};

/* Does all files of the plan that are to be done. All else is borrowed. why is filled for the last three ends.
 * has_begun: whether the gateway took a job, as far as can be known. has_lost: whether a job has lost files. */
enum run_end map_run(const struct run_config *config, bool *has_begun, bool *has_lost, struct fault *why);

#endif

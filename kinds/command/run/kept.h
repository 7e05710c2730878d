/* SPDX-License-Identifier: Apache-2.0 */
/* kept.h - a sent program that serves one job after another: the job option `process`.
 *
 *   kept_start -> (kept_keeper.wait -> kept_reuse)* -> kept_keeper.end
 *
 * An executor has at most one, with its guard and folder. Jobs and results travel over a socket, as
 * docs/reference/kept-process.md describes. Any error ends the process. */
#ifndef MILLRACE_COMMAND_KEPT_H
#define MILLRACE_COMMAND_KEPT_H

#include "kinds/command/run/integrity.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/spec/sent.h"

/* All pointers are borrowed. */
struct kept_job {
    struct task             *task;
    const struct command    *environment;
    const struct sent       *sent;
    const struct guard_file *files; /* one for each of sent->files */
    const struct cached     *data;  /* one for each of sent->data */
};

/* Runs the job in the kept process. Sets *needs_new, and returns ERR_OK, if there is none for this job, or if it died
 * or exceeded its memory: earlier jobs may be the cause. No process is kept then. */
enum err kept_reuse(const struct kept_job *job, bool *needs_new) MUST_CHECK;

/* Runs the job in a new process, and keeps that. The locks of its cache entries are taken. Returns what a
 * task_run returns. */
enum err kept_start(const struct kept_job *job, const struct launch *launch,
                    struct cached cached[JOB_CACHED]) MUST_CHECK;

#endif

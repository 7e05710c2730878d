/* SPDX-License-Identifier: Apache-2.0 */
/* launch.h - runs one program under its restrictions: a command from the operator's list (run.c), or a program that a
 * client sent (sent.c). */
#ifndef MILLRACE_COMMAND_LAUNCH_H
#define MILLRACE_COMMAND_LAUNCH_H

#include "kinds/command/run/guard/guard.h"
#include "kinds/command/run/integrity.h"
#include "kinds/command/spec/fill.h"
#include "kinds/command/spec/list.h"
#include "kinds/task.h"

#define LAUNCH_RESULT "result" /* the name of {out} in the folder "out", unless {out} is that folder */

/* All pointers are borrowed. */
struct launch {
    const struct command    *command; /* how to run the program; its argv is ignored */
    const struct guard_file *files;   /* the input files */
    size_t                   file_count;
    const struct sandbox    *sandbox;       /* launch_run adds the folder; NULL: the program sees the host's files */
    const struct in_place   *in_place;      /* it runs in its client's folder, without a sandbox; else NULL */
    const struct cached     *cached;        /* the JOB_CACHED entries of a sent program, or NULL */
    bool                     is_checked;    /* integrity_before has checked them for a copy */
    const char              *path;          /* PATH of the program, unless the command sets one; NULL: ours */
    const char              *venv;          /* the virtual environment, as the program sees it; NULL: none */
    const struct command    *environment;   /* its warm interpreter may run the program; NULL: none */
    bool                     may_be_folder; /* the program may create a folder in place of the output file */
    bool                     makes_result_folder; /* {out} exists as a folder when the program starts */
    bool                     wants_tar;           /* even for a single output file */
    bool                     is_sent;             /* the report has its standard error */
    bool                     collects;            /* the result also has the files that it wrote */
    bool                     keeps;               /* a blob beside the result has them */
    const void              *ctx;
    /* Returns the program and its arguments, owned by the caller. */
    char **(*argv)(const struct launch *l, const struct args *args, const struct places *places);
};

/* Runs the program to its end. Returns what a task_run returns. */
enum err launch_run(struct task *task, const struct launch *launch) MUST_CHECK;

/* Frees what earlier runs have left open. Call it after each answer. Returns the ms until the next call, or -1. */
int launch_expire(void);

/* Writes the usage of this process and its programs to totals: now, at each memory check, and after each program. */
struct proctree_totals;
void memory_publish_usage_to(struct proctree_totals *totals);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* launch.h - one run of a program in its jail, whoever said what to run: the operator by his list (run.c), or a client
 * who has sent it (sent.c). */
#ifndef MILLRACE_COMMAND_LAUNCH_H
#define MILLRACE_COMMAND_LAUNCH_H

#include "kinds/command/run/guard.h"
#include "kinds/command/spec/fill.h"
#include "kinds/command/spec/list.h"
#include "kinds/task.h"

#define LAUNCH_RESULT "result" /* in the folder "out": what {out} stands for, unless it is the folder itself */

/* All of it is borrowed. */
struct launch {
    const struct command    *command; /* name, input, output and limits; its argv is not looked at */
    const struct guard_file *files;   /* of the input */
    size_t                   file_count;
    const struct room       *room;          /* its folder is filled in; NULL: the program sees what we see */
    const char              *path;          /* PATH of the program, unless the command has one; NULL: ours */
    const struct command    *environment;   /* whose warm interpreter may run it, in the room; NULL: none */
    bool                     may_be_folder; /* output is a file, but the program may make a folder in its place */
    bool                     wants_tar;     /* also of a single file */
    const void              *ctx;
    /* The program and its arguments; owned by the caller. */
    char **(*argv)(const struct launch *l, const struct args *args, const struct places *places);
    /* Puts more into the private folder; NULL: nothing. */
    enum err (*prepare)(const struct launch *l, const struct folder *folder, struct fault *why);
};

/* As a task_run. */
enum err launch_run(struct task *task, const struct launch *launch) MUST_CHECK;

#endif

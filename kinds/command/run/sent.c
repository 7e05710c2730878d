/* SPDX-License-Identifier: Apache-2.0 */
/* sent.c - runs a job of the kind `run`: a program that a client sent. The program starts in SANDBOX_WORK, into which
 * the guard copies its files. */
#include "kinds/command/spec/sent.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "kinds/command/run/kept.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/run/program_cache.h"

#define PATH_REST ":/usr/local/bin:/usr/bin:/bin"

struct job {
    struct sent           sent;
    struct guard_file    *files;        /* owned */
    struct cached_program program;      /* lock -1: no files were sent */
    bool                  makes_folder; /* an argument contains "{out}/", so {out} must exist as a folder */
};

static char **make_argv(const struct launch *l, const struct args *args, const struct places *places)
{
    (void)l;
    return sent_argv(args, places);
}

static enum err prepare(const struct launch *l, const struct folder *folder, struct fault *why)
{
    const struct job *j = l->ctx;

    if (mkdirat(folder->fd, SANDBOX_WORK, S_IRWXU) ||
        (j->makes_folder && mkdirat(folder->fd, FOLDER_OUT "/" LAUNCH_RESULT, S_IRWXU)))
        return fault_set(why, disk_err(), "the private folder: making a folder: %s", strerror(errno));
    return ERR_OK;
}

/* The result is owned. */
static struct guard_file *make_files(const struct task *task, const struct sent *sent)
{
    struct guard_file *files = xcalloc(sent->count + 1, sizeof *files);

    for (size_t i = 0; i < sent->count; i++) {
        const struct sent_file *f = &sent->files[i];
        bool                    is_blob = f->blob >= 0;

        files[i] = (struct guard_file){
            .name = f->name,
            .bytes = is_blob ? NULL : (const char *)task->input + f->offset,
            .fd = is_blob ? task->blob_fds[f->blob] : -1,
            .offset = f->offset,
            .size = f->size < 0 ? task->blob_bytes[f->blob] : (uint64_t)f->size,
        };
    }
    return files;
}

/* Describes the job as if it were an entry in the operator's list of commands. */
static struct command as_command(const struct task *task, const struct command *environment, const struct sent *sent,
                                 bool has_in, bool has_out)
{
    return (struct command){
        .name = (char *)args_rest(task->args, "arg"),
        .input = sent->is_folder || task->process ? INPUT_DIRECTORY
                 : has_in                         ? INPUT_FILE
                                                  : INPUT_STDIN,
        .output = has_out || task->process ? OUTPUT_FILE : OUTPUT_STDOUT,
        .environment = environment->environment,
        .memory_max = environment->memory_max,
        .has_network = environment->has_network,
    };
}

static enum err launch(struct task *task, struct job *j, const struct command *environment)
{
    struct command command = as_command(task, environment, &j->sent, sent_mentions(task->args, SENT_IN),
                                        sent_mentions(task->args, SENT_OUT));
    struct sandbox sandbox = {.mode = sandbox_mode_chosen(),
                              .program = j->program.lock >= 0 ? j->program.path : NULL,
                              .interpreter = environment->argv[0],
                              .folders = environment->folders};
    struct launch  launch = {
         .command = &command,
         .files = j->files,
         .file_count = task->process ? 0 : j->sent.count,
         .sandbox = &sandbox,
         .environment = environment,
         .may_be_folder = true,
         .wants_tar = sent_wants_tar(task->args),
         .ctx = j,
         .argv = make_argv,
         .prepare = prepare,
    };
    char    *path;
    enum err e;

    if (asprintf(&path, "%.*s" PATH_REST, (int)(strrchr(environment->argv[0], '/') - environment->argv[0]),
                 environment->argv[0]) < 0)
        abort();
    launch.path = path;
    if (task->process)
        e = kept_start(&(struct kept_job){task, environment, &j->sent, j->files}, &launch, &j->program);
    else
        e = launch_run(task, &launch);
    free(path);
    return e;
}

enum err run_run(struct task *task)
{
    struct input          in = {task->input, task->input_len, task->refs};
    struct job            j = {.program = {.lock = -1}, .makes_folder = sent_mentions(task->args, SENT_OUT "/")};
    const struct command *environment;
    bool                  needs_new = true;
    enum err              e = sent_environment(task->environments, task->args, &environment, &task->why);

    if (!e)
        e = sent_read(task->args, &in, &j.sent, &task->why);
    if (!e)
        j.files = make_files(task, &j.sent);
    if (!e && task->process)
        e = kept_reuse(&(struct kept_job){task, environment, &j.sent, j.files}, &needs_new);
    else if (!e)
        e = sent_check_quoting(task->args, &j.sent, &task->why);
    if (!e && needs_new && j.sent.program)
        e = program_cache_open(j.sent.program, task->blob_fds[j.sent.program_blob],
                               task->blob_bytes[j.sent.program_blob], &j.program, &task->why);
    if (!e && needs_new)
        e = launch(task, &j, environment);
    program_cache_close(&j.program);
    if (e == ERR_DISK_FULL)
        program_cache_evict(); /* for the next attempt */
    free(j.files);
    sent_free(&j.sent);
    return e;
}

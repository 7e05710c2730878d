/* SPDX-License-Identifier: Apache-2.0 */
/* sent.c - runs a job of the kind `run`: a program that a client sent. The program starts in SANDBOX_WORK, which has a
 * copy of its files. */
#include "kinds/command/run/in_place.h"
#include "kinds/command/spec/in_place.h"
#include "kinds/command/spec/sent.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/str.h"
#include "common/sys/paths.h"
#include "kinds/command/run/build.h"
#include "kinds/command/run/files/venv.h"
#include "kinds/command/run/kept.h"
#include "kinds/command/run/kept_copy.h"
#include "kinds/command/run/launch.h"
#include "kinds/command/run/locale.h"
#include "kinds/command/spec/build.h"
#include "kinds/command/spec/variables.h"

#define PROGRAM_CACHE_MAX (UINT64_C(1) << 30) /* bytes of tars, not counting the one being added */

struct job {
    struct sent        sent;
    struct guard_file *files;              /* owned */
    struct cached      cached[JOB_CACHED]; /* lock -1: none was sent */
    bool               has_copy;           /* a kept copy of its program */
};

/* The interpreter's own path would bypass the virtual environment. */
static char **make_argv(const struct launch *l, const struct args *args, const struct places *places)
{
    char **argv = sent_argv(args, places);

    if (l->venv && *argv[0] == '/' && paths_are_same_file(argv[0], l->sandbox->interpreter)) {
        free(argv[0]);
        argv[0] = xstrdup(strrchr(l->sandbox->interpreter, '/') + 1);
    }
    return argv;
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

/* Describes the job as if it were an entry in the operator's list of commands. Its `environment` is owned. */
static struct command as_command(const struct task *task, const struct command *environment, const struct sent *sent,
                                 bool has_in, bool has_out)
{
    return (struct command){
        .name = (char *)args_rest(task->args, "arg"),
        .input = sent->is_folder || task->process ? INPUT_DIRECTORY
                 : has_in                         ? INPUT_FILE
                                                  : INPUT_STDIN,
        .output = has_out || task->process ? OUTPUT_FILE : OUTPUT_STDOUT,
        .environment = variables_list(task->args, environment),
        .modules = environment->modules,
        .memory_max = environment->memory_max,
        .has_network = environment->has_network,
        .is_retry = {[EX_TEMPFAIL] = true},
    };
}

static const char *path_of(const struct cached *c) { return c->lock >= 0 ? c->path : NULL; }

/* The warm interpreter is outside the sandbox, so it must not load sent packages; and its own would hide them. */
static bool may_use_warm(const struct task *task, const struct job *j, const struct command *environment)
{
    return !j->sent.packages && !variables_need_new_interpreter(task->args, environment);
}

static enum err launch(struct task *task, struct job *j, const struct command *environment)
{
    struct data_view data = {j->cached + CACHE_DATA, j->sent.data.count, sandbox_mode_chosen(), .work = -1};

    struct command command = as_command(task, environment, &j->sent, sent_mentions(task->args, SENT_IN),
                                        sent_mentions(task->args, SENT_OUT));
    struct sandbox sandbox = {.mode = data.mode,
                              .data = data.entry_count ? &data : NULL,
                              .program = path_of(&j->cached[CACHE_PROGRAMS]),
                              .packages = path_of(&j->cached[CACHE_PACKAGES]),
                              .interpreter = environment->argv[0],
                              .folders = environment->folders,
                              .writable = environment->writable};
    struct launch  launch = {
         .command = &command,
         .files = j->files,
         .file_count = task->process ? 0 : j->sent.count,
         .sandbox = &sandbox,
         .cached = j->cached,
         .is_checked = !j->has_copy,
         .venv = sandbox.packages && sandbox_has_namespaces(&sandbox) ? SANDBOX_PACKAGES : sandbox.packages,
         .environment = may_use_warm(task, j, environment) ? environment : NULL,
         .may_be_folder = true,
         .makes_result_folder = sent_mentions(task->args, SENT_OUT "/"),
         .wants_tar = sent_wants_tar(task->args),
         .is_sent = true,
         .collects = sent_collects(task->args),
         .keeps = sent_keeps_files(task->args) && !task->process,
         .ctx = j,
         .argv = make_argv,
    };
    char    *path;
    enum err e;

    path = variables_search_path(environment);
    launch.path = path;
    e = locale_settle(task->args, &command.environment, &task->why);
    if (!e && task->process)
        e = kept_start(&(struct kept_job){task, environment, &j->sent, j->files, data.entries}, &launch, j->cached);
    else if (!e)
        e = launch_run(task, &launch);
    free(path);
    strings_free(command.environment);
    return e;
}

static enum err unpack_program(const void *ctx, int root, int64_t *made, struct fault *why)
{
    return unpack_archive(ctx, &(struct unpack_order){.root = root, .made = made}, why);
}

/* The worker sends the locked folder of an entry in place of the blob, if the cache has one. */
static bool is_cached(const struct archive *a)
{
    struct stat file;

    return !a->bytes && !fstat(a->fd, &file) && S_ISDIR(file.st_mode);
}

static enum err find_cached(struct task *task, struct job *j, enum cache_kind kind, const char *name)
{
    if (cache_find(kind, name, &j->cached[kind]))
        return ERR_OK;
    task->is_damaged = true;
    return fault_set(&task->why, ERR_IO, "the entry %s was removed from the worker's cache; " CACHE_REMEDY, name);
}

static enum err open_program(struct task *task, struct job *j)
{
    int                blob = j->sent.program_blob;
    struct archive     tar = {j->sent.program, task->blob_fds[blob], task->blob_bytes[blob]};
    struct cache_entry entry = {.kind = CACHE_PROGRAMS,
                                .name = tar.id,
                                .bytes = tar.bytes,
                                .others_max = PROGRAM_CACHE_MAX,
                                .fill = unpack_program,
                                .ctx = &tar};
    struct cached     *cached = &j->cached[CACHE_PROGRAMS];
    enum err           e =
        is_cached(&tar) ? find_cached(task, j, CACHE_PROGRAMS, tar.id) : cache_open(&entry, cached, &task->why);

    if (!e)
        (void)cache_free_space(cache_entry_bytes(cached)); /* for the job's own copy */
    return e;
}

static enum err open_packages(struct task *task, struct job *j, const struct command *environment)
{
    int            blob = j->sent.packages_blob;
    struct archive packages = {j->sent.packages, task->blob_fds[blob], task->blob_bytes[blob]};
    char           name[CACHE_NAME_BYTES];

    if (is_cached(&packages)) {
        cache_name_packages(packages.id, environment->argv[0], name);
        return find_cached(task, j, CACHE_PACKAGES, name);
    }
    return venv_open(&packages, environment, task->package_limits, &j->cached[CACHE_PACKAGES], &task->report,
                     &task->why);
}

static enum err start(struct task *task, struct job *j, const struct command *environment)
{
    enum err e = j->sent.packages ? open_packages(task, j, environment) : ERR_OK;

    if (!e && j->sent.program)
        e = open_program(task, j);
    j->has_copy = !e && kept_copy_fits(task, j->cached);
    if (!e)
        e = integrity_before(task, j->cached, !j->has_copy);
    if (e)
        return e;
    atomic_store_explicit(task->ready_ms, mono_ms(), memory_order_relaxed);
    return launch(task, j, environment);
}

static enum err run_in_sandbox(struct task *task)
{
    struct input          in = {task->input, task->input_len, task->refs};
    struct job            j = {0};
    const struct command *environment;
    bool                  needs_new = true;
    enum err              e = sent_environment(task->environments, task->args, &environment, &task->why);

    for (int i = 0; i < JOB_CACHED; i++)
        j.cached[i].lock = -1;
    if (!e)
        e = sent_read(task->args, &in, &j.sent, &task->why);
    for (int i = 0; i < j.sent.data.count && !e; i++) /* the worker sends the entry in place of the blob */
        e = cache_adopt(task->blob_fds[j.sent.data.items[i].blob], &j.cached[CACHE_DATA + i], &task->why);
    if (!e)
        j.files = make_files(task, &j.sent);
    if (!e && task->process)
        e = kept_reuse(&(struct kept_job){task, environment, &j.sent, j.files, j.cached + CACHE_DATA}, &needs_new);
    else if (!e)
        e = sent_check_quoting(task->args, &j.sent, &task->why);
    if (!e && needs_new)
        e = build_format(task->args) ? build_run(task, environment, j.files) : start(task, &j, environment);
    if (e == ERR_DISK_FULL)
        kept_copy_drop();
    if (e == ERR_DISK_FULL && (!j.sent.packages || *task->ready_ms))
        (void)cache_evict(); /* for the next attempt */
    for (int i = 0; i < JOB_CACHED; i++)
        cache_close(&j.cached[i]);
    free(j.files);
    sent_free(&j.sent);
    return e;
}

static enum err run_in_place(struct task *task)
{
    struct sent sent;
    enum err    e = sent_read(task->args, &(struct input){task->input, task->input_len, task->refs}, &sent, &task->why);

    if (!e) {
        struct guard_file *files = make_files(task, &sent);

        e = in_place_run(task, &sent, files);
        free(files);
    }
    sent_free(&sent);
    return e;
}

/* A worker without a sandbox accepts what it takes for a job in place, so a job with a permit never goes the other way.
 */
enum err run_run(struct task *task)
{
    return task->permit || in_place_is_asked(task->args) ? run_in_place(task) : run_in_sandbox(task);
}

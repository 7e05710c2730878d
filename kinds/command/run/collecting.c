/* SPDX-License-Identifier: Apache-2.0 */
/* collecting.c - the result of a job with collect=1: a tar of its ordinary result and of the files that it wrote
 * (common/job/collected.h).
 *
 * A tar has an entry's size before its bytes, so standard output is spooled until the program has ended. It starts in
 * memory, because the executor of a worker without blobs may write no file. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/job/collected.h"
#include "common/str.h"
#include "common/sys/io.h"
#include "kinds/command/run/files/filelist.h"
#include "kinds/command/run/files/written_tar.h"
#include "kinds/command/run/launch_impl.h"

#define SPOOL_FILE ".millrace-stdout"

static uint64_t result_max(const struct task *task)
{
    bool may_have_file = task->output_fd >= 0 || task->create_output;

    return !may_have_file && task->room_max < task->output_max ? task->room_max : task->output_max;
}

static enum err refuse_size(struct task *task)
{
    return fault_set(&task->why, ERR_RESULT_LARGE,
                     "the output and the files to collect have more than %llu bytes. Delete the files that you do not "
                     "need or write them to $TMPDIR, or have the operator %s",
                     (unsigned long long)result_max(task),
                     result_max(task) < task->output_max ? "set MILLRACE_BLOB_DIR" : "raise MILLRACE_RESULT_MAX");
}

/* ---- standard output ---- */

enum err collecting_spool(struct run *r, const char *bytes, size_t len)
{
    struct spool *s = &r->spool;

    s->len += len;
    if (s->len > result_max(r->task)) /* with a file {out}, it will not be needed */
        return r->command->output == OUTPUT_STDOUT ? refuse_size(r->task) : ERR_OK;
    if (s->len <= r->task->room_max) {
        buf_append(&s->head, bytes, len);
        return ERR_OK;
    }
    if (s->rest < 0) {
        s->rest = openat(r->folder.fd, SPOOL_FILE, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
        if (s->rest >= 0)
            (void)unlinkat(r->folder.fd, SPOOL_FILE, 0);
    }
    if (s->rest < 0 || io_write_at(s->rest, bytes, len, (int64_t)(s->len - len - s->head.len)) < len)
        return fault_set(&r->task->why, disk_err(), "writing standard output to the private folder: %s",
                         strerror(errno));
    return ERR_OK;
}

/* ---- the tar ---- */

static enum err put(void *ctx, const void *bytes, size_t len) { return collect_write(ctx, bytes, len); }

static enum err put_result(struct run *r, const struct spool *from)
{
    const struct filelist errors = {.what = "program", .why = &r->task->why};
    enum err              e = outlet_check_size(r->task, from->len);

    if (!e)
        e = tar_begin_file(COLLECTED_RESULT, from->len, false, 0, put, &r->collect);
    if (!e)
        e = collect_write(&r->collect, from->head.data, from->head.len);
    if (!e && from->rest >= 0)
        e = filelist_copy(&errors, from->rest, "the result", from->len - from->head.len, put, &r->collect);
    return e ? e : tar_end_file(from->len, put, &r->collect);
}

/* For an {out} that is no folder. One file is the result; several, such as {out}.aux and {out}.pdf, are collected. */
static enum err put_out_file(struct run *r, int out, bool *has_several)
{
    struct filelist files = {.what = "output folder", .closed = r->collect.closed, .why = &r->task->why};
    struct spool    file = {.rest = -1};
    bool            is_executable;
    enum err        e = collect_list(&files, out);

    *has_several = files.count > 1;
    if (!e && !*has_several)
        e = filelist_open(&files, out, files.list[0], &file.rest, &file.len, &is_executable);
    if (!e)
        e = put_result(r, *has_several ? &r->spool : &file);
    if (file.rest >= 0)
        close(file.rest);
    strings_free(files.list);
    return e;
}

enum err collecting_finish(struct run *r, int out)
{
    struct lost        removed = {0};
    struct written_tar tar = {put, &r->collect, &r->task->why, "", true, &r->lost, "", 0, &removed};
    bool               has_out_files = r->is_out_folder;
    enum err e = out < 0 || r->is_out_folder ? put_result(r, &r->spool) : put_out_file(r, out, &has_out_files);

    r->collect.type = COLLECTED_TYPE;
    lost_free(&r->lost); /* of the last checkpoint */
    if (!e)
        e = written_tar_add(&tar, r->folder.fd, SANDBOX_WORK, &r->origin);
    tar.prefix = COLLECTED_OUT;
    tar.lost_prefix = "{out}/";
    if (!e && has_out_files)
        e = written_tar_add(&tar, out, ".",
                            &(struct written_origin){.sent = r->origin.sent, .has_mounts = r->origin.has_mounts});
    if (!e)
        e = written_tar_add_text(&tar, COLLECTED_REMOVED, removed.names[0]);
    if (!e)
        e = written_tar_add_text(&tar, COLLECTED_UNSAVED, r->unsaved);
    lost_free(&removed);
    if (!e)
        e = tar_end(put, &r->collect);
    return e == ERR_RESULT_LARGE ? refuse_size(r->task) : e;
}

/* ---- checkpoints: a program that resumes will not write its earlier files again ---- */

#define SAVED ".millrace-" /* in a checkpoint, before the name of the folder */

/* Names one change that this checkpoint or an earlier one lacks. Stored checkpoints have it in the working
 * directory. */
#define UNSAVED_FILE SANDBOX_WORK "/.millrace-unsaved"

/* Removals and hidden files are only named. A script may rely on getting its sent files at each start, as in
 * `tar xf a && rm a`, and on not finding the .lock of an earlier attempt. */
enum err collecting_save(void *ctx, tar_put_fn *put_bytes, void *put_ctx, struct fault *why)
{
    struct run           *r = ctx;
    struct lost           removed = {0};
    struct written_tar    tar = {put_bytes, put_ctx, why, SAVED SANDBOX_WORK "/", false, &r->lost, "", 0, &removed};
    struct written_origin out = {.has_mounts = r->origin.has_mounts};
    enum err              e;

    lost_free(&r->lost); /* a pause names what the last checkpoint lacks */
    e = written_tar_add(&tar, r->folder.fd, SANDBOX_WORK, &r->origin);
    tar.prefix = SAVED FOLDER_OUT "/";
    tar.lost_prefix = "{out}/";
    if (!e)
        e = written_tar_add(&tar, r->folder.fd, FOLDER_OUT, &out);
    if (!e)
        e = written_tar_add_text(&tar, SAVED UNSAVED_FILE,
                                 *r->unsaved     ? r->unsaved
                                 : removed.count ? removed.names[0]
                                                 : r->lost.names[0]);
    lost_free(&removed);
    return e;
}

/* Without collect=1 each attempt starts with the sent files alone, so the checkpoint only notes that it lacks some. */
enum err collecting_save_name(void *ctx, tar_put_fn *put_bytes, void *put_ctx, struct fault *why)
{
    struct run        *r = ctx;
    struct written_tar tar = {.put = put_bytes, .ctx = put_ctx, .why = why};

    if (!*r->unsaved && !keeping_find(r))
        return ERR_OK;
    return written_tar_add_text(&tar, SAVED UNSAVED_FILE, *r->unsaved ? r->unsaved : r->written.names[0]);
}

static void take_unsaved(struct run *r)
{
    int fd = openat(r->folder.fd, UNSAVED_FILE, OPEN_FILE);

    if (fd < 0)
        return;
    r->unsaved[io_read_at(fd, r->unsaved, sizeof r->unsaved - 1, 0)] = '\0';
    close(fd);
    (void)unlinkat(r->folder.fd, UNSAVED_FILE, 0);
}

enum err collecting_restore(void *ctx, int state, struct fault *why)
{
    static const char *const saved[] = {SAVED SANDBOX_WORK, SAVED FOLDER_OUT};
    struct run              *r = ctx;

    for (size_t i = 0; i < sizeof saved / sizeof *saved; i++)
        if (renameat(state, saved[i], r->folder.fd, saved[i] + strlen(SAVED)) && errno != ENOENT)
            return fault_set(why, disk_err(), "restoring the files of an earlier attempt: %s", strerror(errno));
    take_unsaved(r);
    return ERR_OK;
}

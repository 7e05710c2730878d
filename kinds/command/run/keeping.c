/* SPDX-License-Identifier: Apache-2.0 */
/* keeping.c - keeps the files of a job without `collect` in a blob beside its result.
 *
 * The tar is that of collecting.c without the result, and takes the way of a checkpoint to the worker. Files that
 * cannot be kept whole do not fail the job: its record then names them as lost. */
#include <sys/param.h>
#include <unistd.h>

#include "common/job/collected.h"
#include "kinds/command/run/files/written_tar.h"
#include "kinds/command/run/launch_impl.h"

bool keeping_find(struct run *r)
{
    lost_free(&r->lost);
    lost_free(&r->written);
    lost_find_written(&r->written, &r->lost, r->folder.fd, SANDBOX_WORK, &r->origin);
    return r->written.count;
}

static enum err put(void *ctx, const void *bytes, size_t len) { return outlet_write(ctx, bytes, len); }

static enum err write_tar(struct run *r, struct outlet *outlet, struct lost *left_out)
{
    struct lost        removed = {0};
    struct written_tar tar = {put, outlet, &outlet->task->why, "", true, left_out, "", 0, &removed};
    enum err           e = written_tar_add(&tar, r->folder.fd, SANDBOX_WORK, &r->origin);

    if (!e)
        e = written_tar_add_text(&tar, COLLECTED_REMOVED, removed.names[0]);
    lost_free(&removed);
    return e ? e : tar_end(put, outlet);
}

static void save(struct run *r, const struct checkpoint_files *io, uint64_t bytes_max)
{
    struct task   file = {.output_fd = io->create(io->ctx), .output_max = bytes_max};
    struct lost   left_out = {0};
    struct outlet outlet;
    enum err      e;

    if (file.output_fd < 0)
        return;
    outlet_open(&outlet, &file);
    e = write_tar(r, &outlet, &left_out);
    if (e) {
        outlet_drop(&outlet);
        lost_free(&left_out);
    } else {
        outlet_close(&outlet, "");
        lost_free(&r->lost);
        r->lost = left_out;
    }
    close(file.output_fd);
    io->commit_files(io->ctx, file.output_len, e ? NULL : file.sum);
}

void keeping_finish(struct run *r)
{
    const struct checkpoint_files *io = r->task->checkpoint_files;
    uint64_t                       bytes_max = io ? MIN(io->bytes_max, COLLECTED_KEPT_MAX) : 0;

    if (!r->has_no_files)
        (void)keeping_find(r);
    if (*r->unsaved && !r->written.count)
        lost_add(&r->written, "", r->unsaved);
    if (io && r->written.count && r->written.bytes <= bytes_max && !*r->unsaved && !r->has_killed_writer)
        save(r, io, bytes_max);
}

/* SPDX-License-Identifier: Apache-2.0 */
/* state.c - a damaged checkpoint is ignored, and the program starts over. */
#include "kinds/command/run/files/state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kinds/command/run/files/filelist.h"
#include "kinds/command/run/files/unpack.h"
#include "kinds/raw.h"

struct digest {
    struct checksum *sum;
    const char      *expected;
};

static void add_to_sum(void *ctx, const void *bytes, size_t len)
{
    const struct digest *f = ctx;

    checksum_add(f->sum, bytes, len);
}

static bool has_expected_sum(void *ctx)
{
    const struct digest *f = ctx;
    char                 sum[CHECKSUM_BYTES];

    checksum_hex(f->sum, sum);
    return strcmp(sum, f->expected) == 0;
}

/* The program may have replaced the folder with a symlink, which must not be followed. */
static int open_folder(const struct state *s) { return openat(s->home->fd, FOLDER_STATE, OPEN_FOLDER); }

/* The fingerprint of an empty folder is "". */
static enum err list_files(int folder, struct filelist *f, char fingerprint[CHECKSUM_BYTES])
{
    enum err e;

    f->fingerprint = checksum_new();
    e = filelist_read(f, folder);
    fingerprint[0] = '\0';
    if (f->count)
        checksum_hex(f->fingerprint, fingerprint);
    checksum_free(f->fingerprint);
    return e;
}

static enum err reset_folder(const struct state *s, struct fault *why)
{
    int at = s->home->fd;

    if (renameat(at, FOLDER_STATE, at, FOLDER_STATE ".broken") == 0 && mkdirat(at, FOLDER_STATE, S_IRWXU) == 0)
        return ERR_OK;
    return fault_set(why, ERR_IO, "the state folder: %s", strerror(errno));
}

static enum err unpack_into(struct state *s, int folder, struct fault *why)
{
    const struct checkpoint_files *io = s->io;
    struct digest                  digest = {checksum_new(), io->restore_sum};
    struct unpack_check            check = {&digest, add_to_sum, has_expected_sum};
    struct filelist                f = {.what = "state folder", .is_in_use = true, .why = why};
    struct unpack_order            order = {.root = folder, .is_writable = true};
    enum err                       e = unpack(io->restore_fd, io->restore_bytes, &order, &check, why);

    if (!e && s->extra.restore)
        e = s->extra.restore(s->extra.ctx, folder, why);
    if (!e)
        e = list_files(folder, &f, s->fingerprint);
    else if (e == ERR_DIGEST || e == ERR_BODY)
        e = reset_folder(s, why);
    checksum_free(digest.sum);
    strings_free(f.list);
    return e;
}

enum err state_restore(struct state *s, struct checkpoint_files *io, const struct folder *home,
                       struct state_extra extra, struct fault *why)
{
    int      folder;
    enum err e;

    *s = (struct state){.extra = extra, .io = io, .home = home};
    if (!io || io->restore_fd < 0)
        return ERR_OK;
    folder = open_folder(s);
    if (folder < 0)
        return fault_set(why, ERR_IO, "the state folder: %s", strerror(errno));
    e = unpack_into(s, folder, why);
    close(folder);
    return e;
}

bool state_is_due(const struct state *s) { return s->io && atomic_load(s->io->is_requested); }

struct sink {
    struct outlet        *outlet;
    struct state_observer observer;
};

static enum err put(void *ctx, const void *bytes, size_t len)
{
    const struct sink *sink = ctx;

    if (sink->observer.on_write)
        sink->observer.on_write(sink->observer.ctx);
    return outlet_write(sink->outlet, bytes, len);
}

/* An outlet enforces the size limit and computes the checksum, as for a result. */
static enum err write_tar(const struct state *s, const struct filelist *f, int folder, struct fault *why)
{
    const struct checkpoint_files *io = s->io;
    struct task                    file = {.output_fd = io->create(io->ctx), .output_max = io->bytes_max};
    struct outlet                  outlet;
    struct sink                    sink = {&outlet, s->observer};
    enum err                       e;

    if (file.output_fd < 0) {
        io->commit(io->ctx, 0, NULL);
        return fault_set(why, ERR_DISK_FULL, "there is no space to save the program's state");
    }
    outlet_open(&outlet, &file);
    e = filelist_archive(f, folder, put, &sink);
    if (!e && s->extra.save) /* after the state, so that they have all that the state counts as done */
        e = s->extra.save(s->extra.ctx, put, &sink, why);
    if (!e)
        e = tar_end(put, &sink);
    if (!e && s->approval.check)
        e = s->approval.check(s->approval.ctx);
    if (e == ERR_RESULT_LARGE)
        fault_set(why, e, "the state folder%s exceeds the limit of %llu bytes",
                  s->extra.is_large ? " with the files to collect" : "", (unsigned long long)io->bytes_max);
    else if (e && file.why.err)
        *why = file.why;
    if (e)
        outlet_drop(&outlet);
    else
        outlet_close(&outlet, "");
    close(file.output_fd);
    io->commit(io->ctx, file.output_len, e ? NULL : file.sum);
    return e;
}

enum err state_save(struct state *s, struct fault *why)
{
    const struct checkpoint_files *io = s->io;
    struct filelist                f = {.what = "state folder", .is_in_use = true, .why = why};
    char                           fingerprint[CHECKSUM_BYTES] = "";
    int                            folder = io ? open_folder(s) : -1;
    enum err                       e = folder < 0 ? ERR_OK : list_files(folder, &f, fingerprint);

    if (io)
        atomic_store(io->is_requested, 0);
    if (!e && f.count && strcmp(fingerprint, s->fingerprint) != 0) {
        e = write_tar(s, &f, folder, why);
        s->is_new |= !e;
        if (!e)
            strcpy(s->fingerprint, fingerprint);
    } else if (io) {
        io->commit(io->ctx, 0, NULL);
    }
    if (folder >= 0)
        close(folder);
    strings_free(f.list);
    return e;
}

enum err state_save_last(struct state *s, struct fault *why)
{
    if (s->is_new)
        s->fingerprint[0] = '\0';
    return state_save(s, why);
}

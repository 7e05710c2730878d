/* SPDX-License-Identifier: Apache-2.0 */
/* state.c - see the header. What was left by an earlier attempt and is broken now counts as nothing: the program begins
 * at its beginning. */
#include "kinds/command/run/state.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kinds/command/run/filelist.h"
#include "kinds/command/run/unpack.h"
#include "kinds/command/spec/fill.h"
#include "kinds/raw.h"

/* ---- what was left there ------------------------------------------------------------- */

struct found {
    struct checksum *sum;
    const char      *wanted;
};

static void add_to_sum(void *ctx, const void *bytes, size_t len)
{
    const struct found *f = ctx;

    checksum_add(f->sum, bytes, len);
}

static bool is_as_kept(void *ctx)
{
    const struct found *f = ctx;
    char                sum[CHECKSUM_BYTES];

    checksum_hex(f->sum, sum);
    return strcmp(sum, f->wanted) == 0;
}

/* Whatever the program has put in its place: no link is followed. */
static int open_folder(const struct state *s)
{
    return openat(s->home->fd, FOLDER_STATE, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
}

/* Fills the list and the print; that of an empty folder is "". */
static enum err look(int folder, struct names *n, char print[CHECKSUM_BYTES])
{
    enum err e;

    n->print = checksum_new();
    e = names_read(n, folder);
    print[0] = '\0';
    if (n->count)
        checksum_hex(n->print, print);
    checksum_free(n->print);
    return e;
}

static enum err begin_anew(const struct state *s, struct fault *why)
{
    int at = s->home->fd;

    if (renameat(at, FOLDER_STATE, at, FOLDER_STATE ".broken") == 0 && mkdirat(at, FOLDER_STATE, S_IRWXU) == 0)
        return ERR_OK;
    return fault_set(why, ERR_IO, "the state folder: %s", strerror(errno));
}

static enum err unpack_into(struct state *s, int folder, struct fault *why)
{
    const struct keeper *k = s->keeper;
    struct found         found = {checksum_new(), k->from_sum};
    struct unpack_check  check = {&found, add_to_sum, is_as_kept};
    struct names         n = {.what = "state folder", .is_alive = true, .why = why};
    enum err             e = unpack(k->from, k->from_bytes, folder, true, &check, why);

    if (!e)
        e = look(folder, &n, s->print);
    else if (e == ERR_DIGEST || e == ERR_BODY)
        e = begin_anew(s, why);
    checksum_free(found.sum);
    strings_free(n.list);
    return e;
}

enum err state_restore(struct state *s, struct keeper *keeper, const struct folder *home, struct fault *why)
{
    int      folder;
    enum err e;

    *s = (struct state){.keeper = keeper, .home = home};
    if (!keeper || keeper->from < 0)
        return ERR_OK;
    folder = open_folder(s);
    if (folder < 0)
        return fault_set(why, ERR_IO, "the state folder: %s", strerror(errno));
    e = unpack_into(s, folder, why);
    close(folder);
    return e;
}

/* ---- what is to be left there ---------------------------------------------------------- */

bool state_is_due(const struct state *s) { return s->keeper && atomic_load(s->keeper->is_wished); }

static enum err put(void *ctx, const void *bytes, size_t len) { return outlet_write(ctx, bytes, len); }

/* A file gets it as if it were a result. */
static enum err write_tar(const struct keeper *k, const struct names *n, int folder, struct fault *why)
{
    struct task   file = {.output_fd = k->room(k->ctx), .output_max = k->bytes_max};
    struct outlet outlet;
    enum err      e;

    if (file.output_fd < 0) {
        k->kept(k->ctx, 0, NULL);
        return fault_set(why, ERR_DISK_FULL, "there is no place now where the state of a program can be kept");
    }
    outlet_open(&outlet, &file);
    e = names_archive(n, folder, put, &outlet);
    if (e == ERR_RESULT_LARGE)
        fault_set(why, e, "the state folder has more than %llu bytes, which is the most that is kept",
                  (unsigned long long)k->bytes_max);
    else if (e && file.why.err)
        *why = file.why;
    if (e)
        outlet_drop(&outlet);
    else
        outlet_close(&outlet, "");
    close(file.output_fd);
    k->kept(k->ctx, file.output_len, e ? NULL : file.sum);
    return e;
}

enum err state_keep(struct state *s, struct fault *why)
{
    const struct keeper *k = s->keeper;
    struct names         n = {.what = "state folder", .is_alive = true, .why = why};
    char                 print[CHECKSUM_BYTES] = "";
    int                  folder = k ? open_folder(s) : -1;
    enum err             e = folder < 0 ? ERR_OK : look(folder, &n, print);

    if (k)
        atomic_store(k->is_wished, 0);
    if (!e && n.count && strcmp(print, s->print) != 0) {
        e = write_tar(k, &n, folder, why);
        s->is_new |= !e;
        if (!e)
            strcpy(s->print, print);
    } else if (k) {
        k->kept(k->ctx, 0, NULL);
    }
    if (folder >= 0)
        close(folder);
    strings_free(n.list);
    return e;
}

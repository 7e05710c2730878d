/* SPDX-License-Identifier: Apache-2.0 */
/* pack-probe [-c] [-l PROGRAM_MAX DATA_MAX] PATH.. | -e MODULE.. - packs files as --with does, or the modules of
 * editable installs. Writes the program's tar and those of the data to stdout, and the notice or error to stderr. -c:
 * as with --collect. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/program/pack.h"
#include "cli/program/split.h"
#include "cli/program/tar_stream.h"

static enum err put_tars(struct file_list *list, struct split_limits limits, bool collects, struct buf *out,
                         struct buf *notice, struct fault *why)
{
    int      parts = split_files(list, limits);
    enum err e = parts < 0 ? fault_set(why, ERR_TOO_LARGE, "the data does not fit") : ERR_OK;

    pack_order_times(list, collects, notice);
    for (int part = PART_PROGRAM; part <= parts && !e; part++)
        e = tar_stream_all(list, part, out, why);
    return e;
}

int main(int argc, char **argv)
{
    struct split_limits limits = {UINT64_MAX, 0};
    struct file_list    list = {0};
    struct buf          tars = {0}, notice = {0};
    struct fault        why;
    bool                collects = argc > 1 && !strcmp(argv[1], "-c");
    const char *const  *paths = (const char *const *)argv + 1 + collects, *const *modules = NULL;
    enum err            e;

    argc -= collects;
    argv += collects;
    if (argc > 3 && !strcmp(argv[1], "-l")) {
        limits = (struct split_limits){strtoull(argv[2], NULL, 10), strtoull(argv[3], NULL, 10)};
        paths += 3;
    } else if (argc > 1 && !strcmp(argv[1], "-e")) {
        modules = paths + 1;
        paths += argc - 1;
    }
    e = pack_list(paths, modules, NULL, &list, &notice, &why);
    if (!e)
        e = put_tars(&list, limits, collects, &tars, &notice, &why);
    if (e || notice.len)
        fputs(e ? why.detail : notice.data, stderr);
    if (!e)
        fwrite(tars.data, 1, tars.len, stdout);
    file_list_free(&list);
    buf_free(&tars);
    buf_free(&notice);
    return e != ERR_OK;
}

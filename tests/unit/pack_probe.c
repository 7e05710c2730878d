/* SPDX-License-Identifier: Apache-2.0 */
/* pack-probe PATH.. - packs files as --with does. Writes the tar to stdout, and the notice or error to stderr. */
#include <stdio.h>

#include "cli/program/pack.h"

int main(int argc, char **argv)
{
    struct buf   tar = {0}, notice = {0};
    struct fault why;
    enum err     e = pack((const char *const *)argv + (argc > 0), NULL, NULL, &tar, &notice, &why);

    if (e || notice.len)
        fputs(e ? why.detail : notice.data, stderr);
    if (!e)
        fwrite(tar.data, 1, tar.len, stdout);
    buf_free(&tar);
    buf_free(&notice);
    return e != ERR_OK;
}

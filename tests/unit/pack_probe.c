/* SPDX-License-Identifier: Apache-2.0 */
/* pack-probe PATH.. | -e MODULE.. - packs files as --with does, or the modules of editable installs. Writes the tar to
 * stdout, and the notice or error to stderr. */
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "cli/program/pack.h"

int main(int argc, char **argv)
{
    struct buf         tar = {0}, notice = {0};
    struct fault       why;
    const char *const *words = (const char *const *)argv;
    bool               has_modules = argc > 1 && !strcmp(argv[1], "-e");
    enum err e = pack(words + (has_modules ? argc : 1), has_modules ? words + 2 : NULL, NULL, &tar, &notice, &why);

    if (e || notice.len)
        fputs(e ? why.detail : notice.data, stderr);
    if (!e)
        fwrite(tar.data, 1, tar.len, stdout);
    buf_free(&tar);
    buf_free(&notice);
    return e != ERR_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
/* unpack-probe FOLDER < TAR - unpacks an archive as a worker does. Exits with 1 if the tar reader rejects it, as a
 * gateway would, and with 2 for an error that only unpacking finds. */
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kinds/command/run/files/unpack.h"

static void add(void *ctx, const void *bytes, size_t len) { (void)ctx, (void)bytes, (void)len; }

static bool is_valid(void *ctx) { return !ctx; }

int main(int argc, char **argv)
{
    int          root = argc == 2 ? open(argv[1], O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    struct stat  s;
    struct fault why;
    enum err     e;

    if (root < 0 || fstat(STDIN_FILENO, &s))
        return 3;
    e = unpack(STDIN_FILENO, (uint64_t)s.st_size, &(struct unpack_order){.root = root},
               &(struct unpack_check){NULL, add, is_valid}, &why);
    if (!e)
        return 0;
    fputs(why.detail, stderr);
    return e == ERR_BODY ? 1 : 2;
}

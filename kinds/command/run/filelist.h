/* SPDX-License-Identifier: Apache-2.0 */
/* filelist.h - the files of a folder, and in the folders in it, as a tar archive that depends on nothing but their names
 * and bytes. */
#ifndef MILLRACE_COMMAND_FILELIST_H
#define MILLRACE_COMMAND_FILELIST_H

#include <stdbool.h>
#include <stddef.h>

#include "common/checksum.h"
#include "common/sys/tar.h"

struct names {
    const char *what;       /* which folder, for the sentence when something is wrong with it */
    bool        is_alive;   /* somebody writes to it: what goes away meanwhile is left out, and so is what is no file */
    struct checksum *print; /* gets what tells one content of the folder from another; NULL: nobody wants it */
    char           **list;  /* owned: relative paths of files by name, NULL behind the last */
    size_t           count, bytes;
    struct fault    *why; /* borrowed */
};

/* Fills the list. folder is borrowed. ERR_COMMAND where there is too much, or something that is neither a file nor a
 * folder. strings_free of the list is owed in either case. */
enum err names_read(struct names *n, int folder) MUST_CHECK;

/* Opens one of them. ERR_COMMAND. *fd is owned, and -1 where it has gone from a folder that is alive. */
enum err names_open(const struct names *n, int folder, const char *path, int *fd, uint64_t *size,
                    bool *is_executable) MUST_CHECK;

/* Gives that many bytes of it to put. ERR_IO: it has become shorter. */
enum err names_copy(const struct names *n, int fd, const char *path, uint64_t size, tar_put_fn *put,
                    void *ctx) MUST_CHECK;

/* Gives an archive of all of them to put. */
enum err names_archive(const struct names *n, int folder, tar_put_fn *put, void *ctx) MUST_CHECK;

#endif

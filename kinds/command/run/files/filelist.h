/* SPDX-License-Identifier: Apache-2.0 */
/* filelist.h - lists the files below a folder, and writes a tar that depends only on their names and contents. */
#ifndef MILLRACE_COMMAND_FILELIST_H
#define MILLRACE_COMMAND_FILELIST_H

#include <stdbool.h>
#include <stddef.h>

#include "common/checksum.h"
#include "common/sys/tar.h"

#define FILELIST_FILES_MAX 100000

struct filelist {
    const char      *what;        /* describes the folder in error messages */
    bool             is_in_use;   /* the folder is in use: skip special files and files that vanish */
    struct checksum *fingerprint; /* optional: receives each file's name, size, mtime and inode */
    mode_t          *closed;      /* optional: gains tar_closed of each opened file; archives then keep that */
    char           **list;        /* owned: sorted relative paths, NULL-terminated */
    size_t           count, bytes;
    struct fault    *why; /* borrowed */
};

/* Fills the list, which the caller frees with strings_free even after an error. ERR_COMMAND: a limit is exceeded, or an
 * entry is neither a file nor a folder. */
enum err filelist_read(struct filelist *f, int folder) MUST_CHECK;

/* Opens a listed file. ERR_COMMAND. *fd is owned; it is -1 if the file has vanished from a folder in use. */
enum err filelist_open(const struct filelist *f, int folder, const char *path, int *fd, uint64_t *size,
                       bool *is_executable) MUST_CHECK;

/* Passes `size` bytes of the file to put. ERR_IO: the file has shrunk. */
enum err filelist_copy(const struct filelist *f, int fd, const char *path, uint64_t size, tar_put_fn *put,
                       void *ctx) MUST_CHECK;

/* Passes all listed files to put, as entries of a tar. The caller adds tar_end. */
enum err filelist_archive(const struct filelist *f, int folder, tar_put_fn *put, void *ctx) MUST_CHECK;

#endif

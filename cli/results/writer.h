/* SPDX-License-Identifier: Apache-2.0 */
/* writer.h - writes one result, piece by piece, to standard output or to a file that appears when it is whole. */
#ifndef MILLRACE_CLI_WRITER_H
#define MILLRACE_CLI_WRITER_H

#include <jansson.h>
#include <sys/stat.h>

#include "cli/cli.h"

struct writer {
    const char *path, *tag; /* borrowed */
    char       *part;       /* owned: the temporary name; NULL: written directly */
    FILE       *file;
    int         error;
    bool        is_mid_line;
};

/* Keeps the job's result private at the path, if it is. Returns the umask to restore once the file is created. */
mode_t writer_protect(const char *path, const json_t *job);

/* path: NULL for standard output. tag: put before each line, or NULL. writer_close reports an error. */
void writer_open(struct writer *w, const char *path, const char *tag);

/* For struct sink. Returns false after an error. */
bool writer_take(void *writer, const char *bytes, size_t len);

/* so_far: if that is a failure, it is returned and the file does not appear. */
enum outcome writer_close(struct writer *w, enum outcome so_far);

#endif

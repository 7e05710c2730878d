/* SPDX-License-Identifier: Apache-2.0 */
/* written_tar.h - adds what a program has written (written.h) to a tar, for a result or a checkpoint. */
#ifndef MILLRACE_COMMAND_WRITTEN_TAR_H
#define MILLRACE_COMMAND_WRITTEN_TAR_H

#include "common/sys/tar.h"
#include "kinds/command/run/files/lost.h"

/* All pointers are borrowed. */
struct written_tar {
    tar_put_fn   *put;
    void         *ctx;
    struct fault *why;
    const char   *prefix;    /* of the paths in the tar */
    bool          is_result; /* times are exact, and COLLECTED_SENT precedes each entry with a sent file's path */
    struct lost  *lost;      /* receives what is hidden or unreadable, and links that lead out; or NULL */
    const char   *lost_prefix;
    size_t        count;   /* of the entries so far */
    struct lost  *removed; /* receives the sent files that are gone; or NULL */
};

/* Adds the entries below the folder `name` of `at`. ERR_COMMAND: there are too many. ERR_IO, and the errors of put. */
enum err written_tar_add(struct written_tar *t, int at, const char *name,
                         const struct written_origin *origin) MUST_CHECK;

/* Adds a file with this text, unless that is NULL or empty. The name gets no prefix. */
enum err written_tar_add_text(const struct written_tar *t, const char *name, const char *text) MUST_CHECK;

#endif

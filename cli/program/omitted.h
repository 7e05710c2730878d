/* SPDX-License-Identifier: Apache-2.0 */
/* omitted.h - what the packer left out of a program, and the one line that reports it. */
#ifndef MILLRACE_CLI_OMITTED_H
#define MILLRACE_CLI_OMITTED_H

#include <stdbool.h>
#include <stddef.h>

#include "common/buf.h"

enum omission_reason {
    OMITTED_NOT,
    OMITTED_SECRET,
    OMITTED_IGNORED,
    OMITTED_HIDDEN,
    OMITTED_GIT_FAILED,
    OMITTED_HIDDEN_LINK,
    OMITTED_FOLDER_LINK,
    OMITTED_SPECIAL,
    OMITTED_REASONS
};

struct omission {
    char                *name;  /* owned: the path in the archive; a folder ends with a slash */
    char                *shown; /* owned: what the notice calls it */
    enum omission_reason reason;
};

struct omitted {
    struct omission *list; /* owned */
    size_t           count;
};

void omitted_add(struct omitted *o, const char *name, const char *shown, enum omission_reason reason);

/* Appends the report without a newline, or nothing if no file was omitted. Skips names for which is_sent is true:
 * another --with path included them. */
void omitted_print(struct omitted *o, bool (*is_sent)(const void *ctx, const char *name), const void *ctx,
                   struct buf *line);

void omitted_free(struct omitted *o);

#endif

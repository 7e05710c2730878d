/* SPDX-License-Identifier: Apache-2.0 */
/* ignore.h - the rules of .gitignore files, as specified in gitignore(5).
 *
 * Paths are relative to the root of the repository or, outside a repository, to the folder being packed. */
#ifndef MILLRACE_CLI_IGNORE_H
#define MILLRACE_CLI_IGNORE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

struct ignore_rule {
    char *base;    /* owned: the folder of the .gitignore file, "" or "a/b/" */
    char *pattern; /* owned: without "!" and leading or trailing slash */
    bool  is_anchored, is_for_folders, is_negated;
};

struct ignore {
    struct ignore_rule *rules; /* owned; later rules override earlier ones */
    size_t              count;
};

/* Adds the patterns of a file, if it exists. base: see ignore_rule. ERR_IO: the file cannot be read. */
enum err ignore_read(struct ignore *i, const char *file, const char *base, struct fault *why) MUST_CHECK;

/* Adds one line of a .gitignore file. */
void ignore_add(struct ignore *i, const char *line, const char *base);

/* True if the path is ignored. Its parent folders are not checked. */
bool ignore_has(const struct ignore *i, const char *path, bool is_folder);

void ignore_free(struct ignore *i);

#endif

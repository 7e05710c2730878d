/* SPDX-License-Identifier: Apache-2.0 */
/* ignore.h - which files Git ignores, by the rules of gitignore(5), and which it tracks.
 *
 * The paths of rules are relative to the repository's root or, outside one, to the folder being packed. */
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

/* Length of the prefix of the absolute path that is the repository's root; `otherwise` outside a repository. */
size_t repository_root_length(const char *path, size_t otherwise);

/* The answers of `git ls-files`, which runs once for each repository that is asked about. Start with zeros. */
struct tracked {
    struct repository *repositories; /* owned */
    size_t             count;
};

enum tracking { TRACKING_NO, TRACKING_YES, TRACKING_GIT_FAILED };

/* Whether the innermost repository above the path tracks it, or a file below it. path: absolute, and only its last part
 * may be a link. */
enum tracking tracked_has(struct tracked *t, const char *path);

void tracked_free(struct tracked *t);

#endif

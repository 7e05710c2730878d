/* SPDX-License-Identifier: Apache-2.0 */
/* tracked.h - asks Git which files it tracks. */
#ifndef MILLRACE_CLI_TRACKED_H
#define MILLRACE_CLI_TRACKED_H

#include <stddef.h>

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

/* SPDX-License-Identifier: Apache-2.0 */
/* ignore.h - what the .gitignore files of a folder leave out, as gitignore(5) has it.
 *
 * Paths are relative to the top: the repository in which the folder lies, or the folder itself where there is none.
 */
#ifndef MILLRACE_CLI_IGNORE_H
#define MILLRACE_CLI_IGNORE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/err.h"

struct ignore_rule {
    char *base;    /* owned: of the folder that has the file, "" or "a/b/" */
    char *pattern; /* owned: without "!" and the slashes at its ends */
    bool  is_anchored, is_for_folders, is_taken_back;
};

struct ignore {
    struct ignore_rule *rules; /* owned; a later one goes before an earlier one */
    size_t              count;
};

/* Adds the patterns of a file, if it is there; base: as above. ERR_IO: it is there and cannot be read. */
enum err ignore_read(struct ignore *i, const char *file, const char *base, struct fault *why) MUST_CHECK;

/* Adds one line of such a file. */
void ignore_add(struct ignore *i, const char *line, const char *base);

/* Whether the path is left out; what lies in a folder that is needs no question. */
bool ignore_has(const struct ignore *i, const char *path, bool is_folder);

void ignore_free(struct ignore *i);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* replace.h - atomically replaces a file with a complete new one, also in a folder that other users can write. */
#ifndef MILLRACE_CLI_REPLACE_H
#define MILLRACE_CLI_REPLACE_H

#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

/* Follows the path in a message. */
#define FOREIGN_LINK "is another user's link to something that is not theirs; remove it, or use another place"

/* True for a link by which another user would make us write where they cannot: one that leads to nothing of theirs. */
bool replace_is_foreign_link(const char *path);

/* Returns a random name beside target. Owned. */
char *replace_draft_name(const char *target);

/* Returns the mode to create the draft with. It gives no user more rights than target does, also while the draft is
 * being written; replace_file restores the mode. */
mode_t replace_draft_mode(const char *target);

/* Creates a new file in place of whatever has that name, so never through a link. flags: for open. Returns the
 * descriptor, or -1 with errno. */
int replace_create(const char *draft, int flags, mode_t mode);

/* The same for writing with stdio. Returns NULL with errno. */
FILE *replace_create_stream(const char *draft, mode_t mode);

/* Returns the rights that a job's result must not give. readers: `private` of its record, or NULL. */
mode_t replace_closed_rights(const char *readers);

/* Takes these rights from target, if that is a regular file, so that replace_file does not pass them on. */
void replace_close_target(const char *target, mode_t closed);

/* Renames source to target. If target is a regular file, its mode and, where permitted, its owner are kept. Returns 0,
 * or an errno and leaves source in place. */
int replace_file(const char *source, const char *target);

#endif

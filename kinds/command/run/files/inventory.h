/* SPDX-License-Identifier: Apache-2.0 */
/* inventory.h - a file that lists a read-only tree, to find out later whether the tree is still complete.
 *
 * It has the size and mtime of each file, and the ctime of each folder. A removal changes the ctime of the folder, so
 * the files of a large tree need no check while all folders have theirs. A folder's mtime would not do, because
 * systemd-tmpfiles restores it. Contents are not read, and added files are ignored. */
#ifndef MILLRACE_COMMAND_INVENTORY_H
#define MILLRACE_COMMAND_INVENTORY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

/* Each finds every removal. A file that was overwritten or truncated is found at intervals that grow with the size of
 * the tree, and also: */
enum inventory_depth {
    INVENTORY_QUICK,   /* in a tree of up to 64 files */
    INVENTORY_REGULAR, /* up to 1,024 files */
    INVENTORY_FULL,    /* always */
};

/* Lists the folder `root` in the file `name` of the folder `at`. is_movable: root itself is left out, since a rename
 * changes its ctime. Returns the number of files, links and folders below root, or -1 with errno. */
int64_t inventory_write(int at, const char *name, const char *root, bool is_movable);

/* root is borrowed. Returns the number of listed folders, or -1 and why if the tree or its inventory is damaged. */
int64_t inventory_check(int at, const char *name, int root, enum inventory_depth depth, struct fault *why) MUST_CHECK;

#endif

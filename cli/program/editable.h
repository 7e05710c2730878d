/* SPDX-License-Identifier: Apache-2.0 */
/* editable.h - the rules for the modules of editable installs, which are sent with the program.
 *
 * docs/reference/files.md has them. The packer of virtual environments applies the same rules to the modules that
 * it puts into its archive (clients/python/millrace/packer/omitted.py). */
#ifndef MILLRACE_CLI_EDITABLE_H
#define MILLRACE_CLI_EDITABLE_H

#include <stdbool.h>

/* In the program: the folder for modules that have no other place, and the list of folders for sys.path. Each ends
 * with a NUL byte. The packages read the list when Python starts (packer/contents.py). */
#define EDITABLE_FOLDER ".millrace-editable"
#define EDITABLE_LIST EDITABLE_FOLDER "/folders"

/* Returns (owned) the absolute path, in which only the last part may be a link; or NULL with errno. */
char *editable_locate(const char *path);

/* Returns the part of an absolute path below the folder, "" for the folder itself, or NULL. folder may be NULL. */
const char *editable_below(const char *folder, const char *path);

/* True for a file that a build writes and an import needs. It is sent although .gitignore lists it. */
bool editable_is_built(const char *file);

/* True for a hidden file that tools leave in any folder. It is left out without a notice. */
bool editable_is_litter(const char *file);

/* True for a path in the tree of links that setuptools makes in the folder `build` for its strict mode. */
bool editable_is_in_link_tree(const char *path);

#endif

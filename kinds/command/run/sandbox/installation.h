/* SPDX-License-Identifier: Apache-2.0 */
/* installation.h - finds what a sandbox shows of an interpreter's installation.
 *
 * That is its prefix, and for a virtual environment also that of its base. Only the programs and libraries are shown of
 * a prefix that has a user's own files (homes.h), or that has nothing of the interpreter but a link. */
#ifndef MILLRACE_COMMAND_INSTALLATION_H
#define MILLRACE_COMMAND_INSTALLATION_H

/* Returns absolute paths, which may lead through links, or NULL for none; free them with strings_free.
 * Call it outside a user namespace. */
char **installation_paths(const char *interpreter);

#endif

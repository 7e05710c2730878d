/* SPDX-License-Identifier: Apache-2.0 */
/* package_list.h - reads a list of packages for the fleet to build: requirements, a project, a lock or a script. */
#ifndef MILLRACE_CLI_PACKAGE_LIST_H
#define MILLRACE_CLI_PACKAGE_LIST_H

#include <stdbool.h>

#include "cli/messages.h"
#include "common/buf.h"

struct package_list {
    const char *format; /* static: the value of the parameter `build` */
    struct buf  text;   /* the body of the request */
};

/* The file's name or a PEP 723 block decides the format; "-" is the standard input. Requirements lose their comments,
 * and include the files of -r and -c. Of a script only the PEP 723 block is kept. Refuses a URL with a password. Prints
 * any error, and warns of files beside the list that uv would read. The caller frees list->text, also after an error.
 */
enum outcome package_list_read(const char *path, struct package_list *list);

bool package_list_is_stdin(const char *path);

/* True for a pipe or an inherited descriptor, which a later command cannot read by the same path. */
bool package_list_is_stream(const char *path);

#endif

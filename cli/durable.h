/* SPDX-License-Identifier: Apache-2.0 */
/* durable.h - makes the files that a verb has written outlast a power cut, before it reports success. */
#ifndef MILLRACE_CLI_DURABLE_H
#define MILLRACE_CLI_DURABLE_H

#include "cli/messages.h"

/* Remembers a file or folder under its final name, with the folders above it. Follows links, and ignores devices and
 * pipes. NULL stands for stdout. */
void durable_add(const char *path);

/* Syncs what was added since the last call: a few files one by one, and many by one sync of each file system. Returns
 * EXIT_LOCAL, with a message, if that fails. */
enum outcome durable_sync(void);

#endif

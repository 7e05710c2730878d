/* SPDX-License-Identifier: Apache-2.0 */
/* pack.h - selects the local files that are sent with a program, and their names and times in its archives.
 *
 *   pack_list -> split_files -> pack_order_times -> tar_stream_read
 *
 * docs/reference/files.md has the rules. tests/unit/clients/test_packers.py checks this packer and the Python client's
 * (files.py) against the same cases. */
#ifndef MILLRACE_CLI_PACK_H
#define MILLRACE_CLI_PACK_H

#include "cli/program/file_list.h"

/* True if a value of --with is an address in a bucket, and no local path. */
bool pack_is_address(const char *path);

/* Adds paths and modules to the list, without addresses and the folders in skipped, and sorts it. The list may already
 * have objects. modules: the absolute paths of editable installs, in the order of sys.path. The arrays end with NULL,
 * and the last two may be NULL. If anything else was omitted, appends a line for the user to notice. ERR_IO, ERR_PARAM,
 * ERR_TOO_LARGE. */
enum err pack_list(const char *const *paths, const char *const *modules, const char *const *skipped,
                   struct file_list *list, struct buf *notice, struct fault *why) MUST_CHECK;

/* Sets each mtime, if the jobs collect their files, or the list needs times or has the file of a build tool. If an
 * order that may matter is lost, appends a line for the user to notice. */
void pack_order_times(struct file_list *list, bool collects, struct buf *notice);

#endif

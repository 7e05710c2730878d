/* SPDX-License-Identifier: Apache-2.0 */
/* split.h - decides which files are data if they do not all fit into a program, and in which archive each travels.
 *
 * docs/reference/files.md has the rule. tests/unit/clients/test_packers.py checks this module and the Python client's
 * (split.py) against the same cases. */
#ifndef MILLRACE_CLI_SPLIT_H
#define MILLRACE_CLI_SPLIT_H

#include "cli/program/file_list.h"

#define SPLIT_PARTS_MAX 6
#define SPLIT_ENTRIES_MAX 100000             /* in one tar; the gateway refuses more */
#define SPLIT_MEMORY_MAX (UINT64_C(1) << 30) /* of the files of a program, whose tar is built in memory */

/* The largest tars that the gateway takes, in bytes. */
struct split_limits {
    uint64_t program, data;
};

/* Sets the part of each file that is data. Returns the number of archives of data, or -1 if they exceed the limits. */
int split_files(struct file_list *list, struct split_limits limits);

#endif

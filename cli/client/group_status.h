/* SPDX-License-Identifier: Apache-2.0 */
/* group_status.h - says how far a group is, and why its jobs failed.
 *
 *   9,990 of 10,000 done. 10 failed: ZeroDivisionError: division by zero (--seed 20, --seed 40, --seed 60, ...)
 */
#ifndef MILLRACE_CLI_GROUP_STATUS_H
#define MILLRACE_CLI_GROUP_STATUS_H

#include "cli/client/jobs.h"

/* Appends a number with commas between its thousands. */
void put_thousands(struct buf *out, int64_t number);

/* Prints the status for people. It asks the gateway for the causes of the failures. */
enum outcome group_print(struct cli *cli, const json_t *group, FILE *to);

/* Prints that to standard output, or with --json the group. */
enum outcome group_show(struct cli *cli, const json_t *group);

/* Prints a line with the peaks of memory, if the group has any. */
void group_print_memory(const json_t *group, FILE *to);

/* Prints until when the fleet keeps the results, in local time. */
void group_print_expiry(const json_t *group, FILE *to);

/* True if no job is missing, all have completed, and no call has raised an exception. */
bool group_has_succeeded(const json_t *group);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* collect.h - fetches the results of a group and writes them in order. */
#ifndef MILLRACE_CLI_COLLECT_H
#define MILLRACE_CLI_COLLECT_H

#include "cli/results/output.h"

/* Writes the results so far, or with is_waiting all of them as they come. Progress, failures and a summary go to
 * standard error. EXIT_JOB: some job has given no result. title: the name or id for commands that are
 * suggested, as the user gave it; the name of a group that was given by its id may stand for a newer one. */
enum outcome collect_results(struct cli *cli, const json_t *group, const char *title,
                             const struct output_options *options, bool is_waiting);

#endif

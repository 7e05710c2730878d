/* SPDX-License-Identifier: Apache-2.0 */
/* many.h - verbs that do something with the jobs that are named, or with all that fit. */
#ifndef MILLRACE_CLI_MANY_H
#define MILLRACE_CLI_MANY_H

#include "cli/client/filter.h"
#include "cli/client/jobs.h"

enum { MANY_DRY_RUN = FILTER_COUNT };
#define MANY_ROWS                                                                                                      \
    FILTER_ROWS, [MANY_DRY_RUN] = {"dry-run", 'n', OPTION_FLAG, NULL, "only count the jobs that fit", 0, 0, NULL}

struct many {
    const char *method, *path;
    const char *done; /* "retried" */
};

/* Either for_each_operand with each (NULL: the verb takes no ids), or with options the same done with all jobs that
 * fit. */
enum outcome many_run(struct cli *cli, const struct many *what, enum outcome (*each)(struct cli *cli, const char *id));

#endif

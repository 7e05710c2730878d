/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.h - verbs that do something with the jobs that are named, or with all that fit. */
#ifndef MILLRACE_CLI_BULK_H
#define MILLRACE_CLI_BULK_H

#include "cli/client/filter.h"
#include "cli/client/jobs.h"

enum { BULK_DRY_RUN = FILTER_COUNT };
#define BULK_ROWS                                                                                                      \
    FILTER_ROWS, [BULK_DRY_RUN] = {"dry-run", 'n', OPTION_FLAG, NULL, "only count the jobs that fit", 0, 0, NULL}

struct bulk {
    const char *method, *path;
    const char *done; /* "retried" */
};

/* Either for_each_operand with each (NULL: the verb takes no ids), or with options the same done with all jobs that
 * fit. */
enum outcome bulk_run(struct cli *cli, const struct bulk *what, enum outcome (*each)(struct cli *cli, const char *id));

#endif

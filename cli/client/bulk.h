/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.h - retry, cancel and forget: by job id, or as a bulk operation on all jobs that match a filter. */
#ifndef MILLRACE_CLI_BULK_H
#define MILLRACE_CLI_BULK_H

#include "cli/client/filter.h"
#include "cli/client/groups.h"
#include "cli/client/jobs.h"

enum { BULK_DRY_RUN = FILTER_COUNT };
#define BULK_ROWS FILTER_ROWS, [BULK_DRY_RUN] = {"dry-run", 'n', OPTION_FLAG, NULL, "only count the jobs", 0, 0, NULL}

struct bulk {
    const char *method, *path;
    const char *done; /* for the report, such as "retried" */
};

/* With filter options, runs the bulk operation. With ids, does for_each_id (each NULL: the verb accepts no ids). */
enum outcome bulk_run(struct cli *cli, const struct bulk *what, job_fn *each, group_fn *each_group);

/* Runs the operation of t to its end, and frees t. *operation is owned; NULL after an error. */
enum outcome bulk_call(struct cli *cli, struct transfer *t, bool is_dry, json_t **operation);
void         bulk_print(const struct cli *cli, const json_t *operation, const char *done);

#endif

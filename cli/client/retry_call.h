/* SPDX-License-Identifier: Apache-2.0 */
/* retry_call.h - POST /jobs/retry with new parameters, which may differ from job to job. */
#ifndef MILLRACE_CLI_RETRY_CALL_H
#define MILLRACE_CLI_RETRY_CALL_H

#include "cli/client/bulk.h"

/* All is borrowed. The lists have NAME=VALUE, and end with NULL. */
struct retry_call {
    const char        *conditions; /* the filter, as a query that starts with '?' */
    bool               has_job;    /* `job` is among them */
    char *const       *code;       /* as from program_params */
    const char *const *limits;     /* may have placeholders for a job's values */
};

/* Runs the retry to its end, or with --dry-run counts. *operation is owned, also after an error, which is printed. With
 * placeholders it is the sum of an operation for each job, and no job changes unless all values are valid. */
enum outcome retry_call(struct cli *cli, const struct retry_call *call, json_t **operation);

#endif

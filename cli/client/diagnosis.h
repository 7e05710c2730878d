/* SPDX-License-Identifier: Apache-2.0 */
/* diagnosis.h - the lines that follow a status: failing hosts, jobs that never get to their end, why jobs wait.
 *
 * They are additions, so a call that fails prints nothing and changes no exit status. */
#ifndef MILLRACE_CLI_DIAGNOSIS_H
#define MILLRACE_CLI_DIAGNOSIS_H

#include "cli/client/jobs.h"

/* Names the hosts on which the group's failures gather, and its jobs that were handed back too often. */
void diagnose_group(struct cli *cli, const json_t *group, FILE *to);

/* The same for one job, as further rows of its record on standard output. */
void diagnose_job(struct cli *cli, const json_t *record);

/* Prints one of the group's waiting jobs for each reason to wait. */
void diagnose_waiting(struct cli *cli, const json_t *group);

/* Prints how long a group with live jobs will take, or why they wait. */
void diagnose_progress(struct cli *cli, const json_t *group, FILE *to);

/* If a worker passes the group's waiting jobs on because it lacks something, appends that and returns true. */
bool diagnose_unfit_worker(struct cli *cli, const json_t *group, struct buf *notice);

/* Returns the host of the job's last attempt (owned), or NULL. */
char *diagnose_host(struct cli *cli, const char *id);

#endif

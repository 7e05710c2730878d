/* SPDX-License-Identifier: Apache-2.0 */
/* single.h - delivers the result of one job with its files and remarks, for `run` and `result`. */
#ifndef MILLRACE_CLI_SINGLE_H
#define MILLRACE_CLI_SINGLE_H

#include "cli/results/files/unpack.h"

/* Checks the values of --collect and --out, which may be NULL. Reports any error. */
enum outcome single_check(const char *collect, const char *file);

/* Names the files that are gone if the job has failed. Both arguments may be NULL. */
void single_explain_failure(const json_t *record, const char *collect);

/* Like job_deliver. collect: the value of --collect, or NULL. */
enum outcome single_deliver(struct cli *cli, const json_t *record, const char *accept, const char *file,
                            const char *collect);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* short_ids.h - finds a job by the last digits of its id, as the web page shows them. */
#ifndef MILLRACE_CLI_SHORT_IDS_H
#define MILLRACE_CLI_SHORT_IDS_H

#include "cli/client/jobs.h"

/* If text is a short id, with or without the page's ellipsis, sets *id (owned) to the one job that the key may see and
 * that ends in it. *id is NULL if text is something else, or if no job matches.
 * Several jobs are an error. Reports its errors. */
enum outcome short_id_expand(struct cli *cli, const char *text, char **id);

/* Calls each with the id that text stands for, or else with text itself. */
enum outcome with_whole_id(struct cli *cli, const char *text, job_fn *each);

#endif

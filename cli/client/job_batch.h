/* SPDX-License-Identifier: Apache-2.0 */
/* job_batch.h - many jobs, some thousand in each call (docs/guide/http.md, "Many jobs in one call").
 *
 *   job_batch_init   job_batch_add or job_batch_array, any number of times   job_batch_end
 *
 * Ids, or with --json answers, are printed as they come. A call that fails is repeated as every other, also at another
 * gateway, and makes no job twice. What is refused is complained of, and the others go on.
 * Jobs that meet a limit of the key are sent again until they fit.
 */
#ifndef MILLRACE_CLI_JOB_BATCH_H
#define MILLRACE_CLI_JOB_BATCH_H

#include <jansson.h>

#include "cli/cli.h"
#include "common/buf.h"
#include "common/job/job.h"

struct job_batch {
    struct cli  *cli;
    const char  *key;    /* borrowed */
    struct buf   path;   /* up to the number of the first job */
    struct buf   lines;  /* that were not sent yet */
    int          count;  /* of these */
    int64_t      number; /* of their first */
    int          most;   /* jobs in the next call: few while a limit lets few in */
    enum outcome worst;
    char         own_key[JOB_ID_BYTES];
};

/* group: id of the one that all of them join, NULL: none. key: NULL for a new one. */
void job_batch_init(struct job_batch *b, struct cli *cli, const char *group, const char *key);

/* Each returns EXIT_OK where it is worth to go on. */
enum outcome job_batch_add(struct job_batch *b, const char *line, size_t len);             /* one job; without its line end */
enum outcome job_batch_array(struct job_batch *b, json_t *line, int64_t from, int64_t to); /* sets "array" in it */

/* Sends the rest. Returns the worst of all outcomes. */
enum outcome job_batch_end(struct job_batch *b);

/* "A-B"; false after a complaint. */
bool job_batch_range(const char *text, int64_t *from, int64_t *to);

#endif

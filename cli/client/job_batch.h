/* SPDX-License-Identifier: Apache-2.0 */
/* job_batch.h - submits thousands of jobs per request (docs/reference/api.md, "Many jobs in one call").
 *
 *   job_batch_init -> any number of job_batch_add or job_batch_array -> job_batch_end
 *
 * Prints the ids (with --json, the results) as they arrive. A failed request is retried, also at another gateway, and
 * creates no job twice. A refused job is reported and skipped. Jobs over the key's quota are resent until they fit. */
#ifndef MILLRACE_CLI_JOB_BATCH_H
#define MILLRACE_CLI_JOB_BATCH_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/ranges.h"
#include "common/buf.h"
#include "common/job/job.h"

struct job_batch {
    struct cli  *cli;
    const char  *key;      /* borrowed */
    struct buf   path;     /* the URL path, without the number of the first job */
    struct buf   lines;    /* jobs not yet sent */
    int          count;    /* jobs in lines */
    int64_t      number;   /* of the first job in lines */
    int          limit;    /* jobs in the next request; shrinks after a 429 */
    int64_t      accepted; /* jobs so far */
    bool         is_quiet; /* prints no ids */
    json_t      *missing;  /* borrowed array, or NULL: gets the numbers of jobs refused with no-object, unreported */
    enum outcome worst;
    char         own_key[JOB_ID_BYTES];
};

/* group: the id of the group that the jobs join, or NULL. key: the Idempotency-Key, or NULL for a random one. */
void job_batch_init(struct job_batch *b, struct cli *cli, const char *group, const char *key);

/* These return EXIT_OK if the caller should continue. line is one job; the last two set its field "array". */
enum outcome job_batch_add(struct job_batch *b, const char *line, size_t len); /* without a newline */
enum outcome job_batch_add_number(struct job_batch *b, json_t *line, int64_t number);
enum outcome job_batch_array(struct job_batch *b, json_t *line, const struct ranges *ranges);

/* Sends the jobs that were added so far. */
enum outcome job_batch_flush(struct job_batch *b);

/* Sends the remaining jobs. Returns the worst outcome of all requests. */
enum outcome job_batch_end(struct job_batch *b);

/* Adds "NAME=VALUE" to the params of a line; a name that is given again becomes a list. Prints an error and returns
 * false if it is malformed. */
bool job_batch_put_param(json_t *params, const char *text);

/* ranges_read, which prints its error. Call ranges_free in any case. */
bool job_batch_ranges(const char *text, struct ranges *ranges);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* records.h - the bare fleet's Redis commands. They write the same keys as the product does for a tiny job, but
 * without scripts or checks. Every failure ends the program. */
#ifndef MILLRACE_LOADTEST_RECORDS_H
#define MILLRACE_LOADTEST_RECORDS_H

#include <hiredis/hiredis.h>
#include <stddef.h>

#include "loadtest/client.h"

#define BARE_QUEUE "floor.jobs"

/* A message is an array of these. */
struct bare_job {
    char id[CLIENT_ID_BYTES];
    char rest[256 - CLIENT_ID_BYTES];
};

enum record_step {
    RECORD_CREATE, /* only for a job with its own message, like RECORD_CLAIM */
    RECORD_ACCEPT,
    RECORD_CLAIM,
    RECORD_FINISH,
    RECORD_READ,  /* the job's result, or nil if there is none yet */
    RECORD_COUNT, /* the number of completed jobs */
};

/* Connects, and selects a database that the product does not use. */
redisContext *records_open(const char *socket_path);

/* Appends the step's commands to the connection's output buffer. Returns the number of replies to expect. */
int records_append(redisContext *c, enum record_step step, const struct bare_job *jobs, size_t count);

#endif

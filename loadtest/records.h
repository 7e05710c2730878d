/* SPDX-License-Identifier: Apache-2.0 */
/* records.h - what the bare fleet writes to Redis: the keys that the product's format has of a tiny job, by plain
 * commands, without a script and without any check. Every failure ends the program. */
#ifndef MILLRACE_LOADTEST_RECORDS_H
#define MILLRACE_LOADTEST_RECORDS_H

#include <hiredis/hiredis.h>
#include <stddef.h>

#include "loadtest/client.h"

#define BARE_QUEUE "floor.jobs"

/* A job in a message, which is so many of them. */
struct bare_job {
    char id[CLIENT_ID_BYTES];
    char rest[256 - CLIENT_ID_BYTES];
};

enum record_step {
    RECORD_CREATE, /* only of a job that travels alone, as is the claim */
    RECORD_ACCEPT,
    RECORD_CLAIM,
    RECORD_FINISH,
    RECORD_READ,  /* its result, nil while there is none */
    RECORD_COUNT, /* the completed ones */
};

/* To a database that the product does not use. */
redisContext *records_open(const char *socket_path);

/* Appends the commands; returns how many replies will come. */
int records_ask(redisContext *c, enum record_step step, const struct bare_job *jobs, size_t count);

#endif

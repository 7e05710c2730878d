/* SPDX-License-Identifier: Apache-2.0 */
/* host_counts.h - counts ended jobs by program and host, and decides on which hosts failures gather. No I/O. */
#ifndef MILLRACE_JOBS_HOST_COUNTS_H
#define MILLRACE_JOBS_HOST_COUNTS_H

#include <jansson.h>

#include "common/buf.h"

struct host_counts {
    json_t    *programs; /* PROGRAM -> {succeeded, failed, has_healthy_host, hosts: HOST -> index of its row} */
    struct buf rows;
};

void host_counts_init(struct host_counts *c);
void host_counts_fini(struct host_counts *c);

/* Adds a job for each line "PROGRAM ID FAILED RAISED HOST". They must be sorted by submit, newest first. PROGRAM is a
 * word that comparable jobs share. RAISED counts calls that raised an exception; with any, FAILED is 1 too. */
void host_counts_add(struct host_counts *c, const char *lines, size_t len);

/* Appends a JSON array of FailingHost (api/openapi/schemas.c). */
void host_counts_put_failing(const struct host_counts *c, struct buf *out);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* reads.h - reads the record of a job, from the replica where possible. */
#ifndef MILLRACE_REPLY_READS_H
#define MILLRACE_REPLY_READS_H

#include "common/store/store.h"

struct request;

/* Reads the record of a job and, if with_result is set, its result. A request that does not wait tries the replica
 * first, and the primary if that reply is not sufficient. watch: as for store_get. */
void read_job(struct request *r, const char *id, bool watch, bool with_result, store_fn *fn, void *ctx);

/* Whether read_job would try the replica now. */
bool read_uses_replica(const struct request *r);

/* reply: a STORE_OK reply of read_job. */
bool job_has_ended(const struct store_reply *reply);

#endif

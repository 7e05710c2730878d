/* SPDX-License-Identifier: Apache-2.0 */
/* reads.h - states and results, for calls that do not wait of a replica first. */
#ifndef MILLRACE_REPLY_READS_H
#define MILLRACE_REPLY_READS_H

#include "api/gateway.h"

/* The record of a job, and its result where wanted: for a call that does not wait of the replica where that is
 * enough, else of the store. watch: as store_get has it. */
void read_job(struct request *r, const char *id, bool watch, bool with_result, store_fn *fn, void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* workers.h - GET /workers: each worker as it describes itself, and the job in each of its slots. */
#ifndef MILLRACE_FLEET_WORKERS_H
#define MILLRACE_FLEET_WORKERS_H

#include "api/gateway.h"

extern const struct handler workers_handler;

/* Appends a reply of store_workers that is OK, as GET /workers has it. */
void workers_to_json(const struct store_reply *reply, bool with_jobs, struct buf *out);

#endif

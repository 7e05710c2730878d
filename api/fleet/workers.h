/* SPDX-License-Identifier: Apache-2.0 */
/* workers.h - GET /workers: each worker's last beat, and the job in each of its slots. */
#ifndef MILLRACE_FLEET_WORKERS_H
#define MILLRACE_FLEET_WORKERS_H

#include <stdbool.h>

struct buf;
struct store_reply;

extern const struct handler workers_handler;

/* Appends a successful reply of store_workers as the body of GET /workers. */
void workers_to_json(const struct store_reply *reply, bool with_jobs, struct buf *out);

#endif

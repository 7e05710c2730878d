/* SPDX-License-Identifier: Apache-2.0 */
/* leave.h - ends the worker's loop after a signal, a drain or its idle time. */
#ifndef MILLRACE_WORKER_LEAVE_H
#define MILLRACE_WORKER_LEAVE_H

#include "worker/worker.h"

void leave_on_signal(struct worker *w, int64_t now_ms); /* SIGTERM or SIGINT */
void leave_tick(struct worker *w, int64_t now_ms);
void leave_if_done(struct worker *w); /* removes a stopping worker from the store when it holds nothing any more */

/* Writes the last line. A drained worker with MILLRACE_STAY_DRAINED then waits for a signal. */
void leave_log_end(const struct worker *w);

#endif

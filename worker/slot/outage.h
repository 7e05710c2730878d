/* SPDX-License-Identifier: Apache-2.0 */
/* outage.h - keeps a worker from giving up its own jobs for time that an outage has taken. */
#ifndef MILLRACE_OUTAGE_H
#define MILLRACE_OUTAGE_H

#include "worker/worker.h"

/* At each tick, before time limits are checked. */
void outage_tick(struct worker *w, int64_t now_ms);

#endif

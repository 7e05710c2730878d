/* SPDX-License-Identifier: Apache-2.0 */
/* offer.h - reports to the store what the worker offers to programs. */
#ifndef MILLRACE_OFFER_H
#define MILLRACE_OFFER_H

#include "worker/worker.h"

/* Reports if offer_ms is reached, and sets `lacks` from the answer. */
void offer_tick(struct worker *w, int64_t now_ms);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* dispatch.h - handles the broker's events, and gives held messages to free slots. */
#ifndef MILLRACE_DISPATCH_H
#define MILLRACE_DISPATCH_H

#include "worker/worker.h"

extern const struct broker_events dispatch_broker_events; /* ctx: the worker */

void dispatch_open(struct worker *w);
void dispatch_run(struct worker *w); /* acts if needs_dispatch is set; call it before the loop sleeps */

#endif

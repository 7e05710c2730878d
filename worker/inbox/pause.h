/* SPDX-License-Identifier: Apache-2.0 */
/* pause.h - paused kinds. */
#ifndef MILLRACE_PAUSE_H
#define MILLRACE_PAUSE_H

#include "worker/worker.h"

/* Whether jobs of this kind of ours are taken. */
void consumers_pause(struct worker *w, int kind, bool is_paused);
/* names: of all kinds that are paused, with blanks between. */
void consumers_heard_paused(struct worker *w, const char *names);

#endif

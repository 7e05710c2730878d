/* SPDX-License-Identifier: Apache-2.0 */
/* memory.h - ends the largest job before the container runs out of memory. */
#ifndef MILLRACE_MEMORY_H
#define MILLRACE_MEMORY_H

#include "worker/worker.h"

void memory_open(struct worker *w);

#endif

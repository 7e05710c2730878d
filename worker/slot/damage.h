/* SPDX-License-Identifier: Apache-2.0 */
/* damage.h - keeps jobs from paying for files that were removed from the worker's TMPDIR. */
#ifndef MILLRACE_WORKER_DAMAGE_H
#define MILLRACE_WORKER_DAMAGE_H

#include "worker/worker.h"

void damage_init(struct worker *w);

/* Makes TMPDIR again if it was ours and has been removed. Returns true if it did. */
bool damage_restore_tempdir(const struct worker *w);

/* Logs the damage that the slot's executor has reported. Returns true if the job is to be requeued without spending an
 * attempt, and false if that has happened too often. */
bool damage_excuses(struct slot *s);

#endif

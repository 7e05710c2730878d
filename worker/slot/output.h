/* SPDX-License-Identifier: Apache-2.0 */
/* output.h - appends what a job's program prints to the store, while the job runs. */
#ifndef MILLRACE_OUTPUT_H
#define MILLRACE_OUTPUT_H

#include "worker/worker.h"

void output_begin(struct slot *s, const struct child *c);
void output_tick(struct slot *s, int64_t now_ms);
void output_end(struct slot *s); /* before the attempt is settled; idempotent */
/* Returns the step to enter instead: STEP_OUTPUT, if the outcome must wait for the rest of the output. */
enum step output_before_step(struct slot *s, enum step step);
void      output_settle_now(struct slot *s); /* leaves STEP_OUTPUT, whatever the window */

#endif

/* SPDX-License-Identifier: Apache-2.0 */
/* multislot.h - reserves further slots for a job whose options cores or memory need several, or that must
 * run alone. */
#ifndef MILLRACE_MULTISLOT_H
#define MILLRACE_MULTISLOT_H

#include "worker/worker.h"

/* For a message whose executor is ready. Returns CLAIM once the job has all its slots, else AWAIT, RETURN or FIT. */
enum step multislot_reserve(struct slot *s);
enum step multislot_run_alone(struct slot *s);       /* after a claim's answer must_run_alone */
bool      multislot_offer(struct slot *s);           /* s becomes free; true if a waiting job reserves it */
void      multislot_on_reserved(struct worker *w);   /* that job continues if it has enough slots now */
void      multislot_release(struct slot *s);         /* the job of s has ended */
void      multislot_free_released(struct worker *w); /* never from inside a step */

int multislot_count_waiting(const struct worker *w); /* idle slots of a job that waits for more */

#endif

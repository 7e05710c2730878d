/* SPDX-License-Identifier: Apache-2.0 */
/* linger.h - when the small jobs of one queue leave.
 *
 * A message costs the servers far more than a tiny job in it. Many clients send their next job as soon as the last
 * is accepted; if the first who is back left alone, he would stay out of step, and each round would take two messages.
 * So after a crowd the next message waits until as many are here again, for CROWD_MS at most. Few wait for nobody.
 */
#ifndef MILLRACE_LINGER_H
#define MILLRACE_LINGER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CROWD_MS 4

struct crowd {
    size_t  unconfirmed; /* jobs that have left, and of which the broker has not said anything yet */
    size_t  unanswered;  /* those, and the ones that the store is asked to accept */
    size_t  expected;    /* that were here at the last answer; 0: few */
    int64_t until_ms;    /* nobody is waited for beyond this */
};

/* Whether those that wait leave now. If not, that changes with one of the calls below, with more jobs, or at until_ms.
 */
bool crowd_is_due(const struct crowd *c, size_t waiting, int64_t now_ms);

/* What happens to the jobs of one message, in this order; confirmed also if the broker refuses. */
void crowd_left(struct crowd *c, size_t count);
void crowd_confirmed(struct crowd *c, size_t count);
void crowd_answered(struct crowd *c, size_t count, size_t waiting, int64_t now_ms);

#endif

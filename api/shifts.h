/* SPDX-License-Identifier: Apache-2.0 */
/* shifts.h - when the small jobs of one queue leave, and how many together.
 *
 * Clients that send their next job when the last is accepted fall into step: all wait for the broker, then for the
 * store, then for the gateway, and two of the three idle. So they are kept in two shifts of about one size: one is with
 * the servers while the other is answered and read. More shifts would cost the broker more than they gain.
 */
#ifndef MILLRACE_SHIFTS_H
#define MILLRACE_SHIFTS_H

#include <stddef.h>

struct shifts {
    size_t unconfirmed; /* jobs that have left, and of which the broker has not said anything yet */
    size_t unanswered;  /* those, and the ones that the store is asked to accept */
    size_t crowd;       /* the most that were here at a time, lately */
};

/* How many of those that wait may leave now. Never 0 of some while none is unanswered. */
size_t shifts_due(const struct shifts *s, size_t waiting);

/* What happens to the jobs of one message, in this order; confirmed also if the broker refuses. */
void shifts_left(struct shifts *s, size_t count);
void shifts_confirmed(struct shifts *s, size_t count);
void shifts_answered(struct shifts *s, size_t count, size_t waiting);

#endif

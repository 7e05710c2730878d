/* SPDX-License-Identifier: Apache-2.0 */
/* store_clock.h - Redis' clock as a gateway sees it. The scripts compare deadlines, start times and due times with that
 * clock, so a gateway makes them by it too. All times are ms since 1970. */
#ifndef MILLRACE_STORE_CLOCK_H
#define MILLRACE_STORE_CLOCK_H

#include <stdint.h>

/* Starts zeroed. */
struct store_clock {
    int64_t ahead_ms; /* of this machine's clock; 0 while the two agree within about a second */
};

int64_t store_clock_now(const struct store_clock *c);

/* Takes the time in an answer that has just arrived, at most waited_ms after its call. Logs a new difference. */
void store_clock_set(struct store_clock *c, int64_t answered_ms, int64_t waited_ms);

#endif

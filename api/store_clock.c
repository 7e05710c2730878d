/* SPDX-License-Identifier: Apache-2.0 */
/* store_clock.c - the difference stays as it is until an answer disproves it. If it followed every answer, their
 * varying delays would change the order of jobs, which are sorted by their time of creation. */
#include "api/store_clock.h"

#include "common/clock.h"
#include "common/log.h"

#define TOLERANCE_MS 1000
#define WAITED_MAX_MS 2000 /* a slower answer says too little, and the clocks may have been set meanwhile */

int64_t store_clock_now(const struct store_clock *c) { return wall_ms() + c->ahead_ms; }

void store_clock_set(struct store_clock *c, int64_t answered_ms, int64_t waited_ms)
{
    int64_t least_ms = answered_ms - wall_ms(), most_ms = least_ms + waited_ms;

    if (waited_ms > WAITED_MAX_MS)
        return;
    if (least_ms <= TOLERANCE_MS / 2 && most_ms >= -TOLERANCE_MS / 2) {
        c->ahead_ms = 0;
    } else if (c->ahead_ms < least_ms - TOLERANCE_MS || c->ahead_ms > most_ms + TOLERANCE_MS) {
        c->ahead_ms = least_ms;
        log_event(EVENT_CLOCK_DIFFERS, LOG_INT("ahead_ms", -c->ahead_ms));
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
/* cron.h - parses cron expressions and finds their next due time in a time zone. */
#ifndef MILLRACE_CRON_H
#define MILLRACE_CRON_H

#include <stdbool.h>
#include <stdint.h>

#include "api/schedules/zone.h"

/* Bit n of a mask is set if the value n matches. */
struct cron {
    uint64_t minutes, hours, days, months, weekdays; /* days and months from 1, weekdays from 0 (Sunday) */
    bool     is_interval;                            /* such as hourly: also due in a repeated hour */
    bool     any_day, any_weekday;                   /* starts with a star; if neither does, either may match */
};

/* Parses MINUTE HOUR DAY MONTH WEEKDAY, with stars, lists, ranges, steps and English names; or @hourly, @daily,
 * @weekly, @monthly, @yearly. A step larger than its range selects the first value, as stored schedules may have one.
 * ERR_PARAM. */
enum err cron_read(const char *text, struct cron *out, struct fault *why) MUST_CHECK;

/* For a new schedule: like cron_read, but also rejects a step larger than its range, except in a list of days. */
enum err cron_check(const char *text, struct fault *why) MUST_CHECK;

/* Returns the first due time after after_s (s since 1970), or -1 if there is none. A time that daylight saving skips is
 * due at the end of the gap. In a repeated hour a fixed time is due once, and an interval continues. */
int64_t cron_next(const struct cron *c, const struct zone *z, int64_t after_s);

#endif

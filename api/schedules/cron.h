/* SPDX-License-Identifier: Apache-2.0 */
/* cron.h - when a schedule is due: the five fields of cron, read on the clocks of a time zone. */
#ifndef MILLRACE_CRON_H
#define MILLRACE_CRON_H

#include <stdbool.h>
#include <stdint.h>

#include "api/schedules/zone.h"

/* Bit n: this value is meant. */
struct cron {
    uint64_t minutes, hours, days, months, weekdays; /* days and months from 1, weekdays from 0, which is Sunday */
    bool     is_interval;                            /* such as hourly: also due in an hour that clocks repeat */
    bool     any_day, any_weekday;                   /* it begins with a star; if neither does, one has to fit */
};

/* MINUTE HOUR DAY MONTH WEEKDAY, with stars, lists, ranges, steps and English names; or @hourly, @daily, @weekly,
 * @monthly, @yearly. A step beyond its range selects the first value, because stored schedules may have one.
 * ERR_PARAM. */
enum err cron_read(const char *text, struct cron *out, struct fault *why) MUST_CHECK;

/* For a new schedule: refuses what cron_read() refuses, and a step beyond its range. ERR_PARAM. */
enum err cron_check(const char *text, struct fault *why) MUST_CHECK;

/* The first time behind after_s (s since 1970) at which it is due, or -1: it never is.
 *
 * When clocks are put forward, what was due in the hour that they leave out is due right behind it. When they are put
 * back, what is due at a given hour comes once, and an interval goes on. */
int64_t cron_next(const struct cron *c, const struct zone *z, int64_t after_s);

#endif

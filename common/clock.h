/* SPDX-License-Identifier: Apache-2.0 */
/* clock.h - the two clocks, told apart by name.
 *
 * mono_*: for waiting; never jumps, means nothing outside this boot.
 * wall_*: for records; UTC since 1970, may jump.
 */
#ifndef MILLRACE_CLOCK_H
#define MILLRACE_CLOCK_H

#include <stdint.h>

#define WALL_TEXT_BYTES 25 /* "2026-11-20T22:49:00.123Z" and NUL */

int64_t mono_us(void);
int64_t mono_ms(void);
int64_t wall_ms(void);

#define WALL_MAX_MS INT64_C(253402300799999) /* the last ms of the year 9999, where RFC 3339 ends */

/* Writes wall (ms since 1970) as RFC 3339 with milliseconds, in UTC. What lies
 * before 1970 or after WALL_MAX_MS is written as that limit. */
void wall_format(int64_t wall, char out[WALL_TEXT_BYTES]);

/* Reads RFC 3339, and what common programs print in its place: no seconds, a comma before the fraction, an offset as
 * +0200 or +02. Digits beyond the millisecond are dropped; what lies before 1970 or after WALL_MAX_MS becomes that
 * limit. -1: it is malformed, has no offset, or names a day that does not exist. */
int64_t wall_parse(const char *text);

/* What a refusal asks for. */
#define WALL_WANTED "a date that exists, with a time and Z or an offset, as in 2026-12-31T23:59:59Z"

/* The CPU time of the calling thread. */
int64_t thread_cpu_ms(void);

#endif

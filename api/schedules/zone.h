/* SPDX-License-Identifier: Apache-2.0 */
/* zone.h - time zones, by GLib, which is loaded when the first one but UTC is asked for.
 *
 * Local times are seconds as well: what a clock on the wall shows, read as if it were UTC.
 */
#ifndef MILLRACE_ZONE_H
#define MILLRACE_ZONE_H

#include <stdint.h>

#include "common/err.h"

struct zone;

/* name: of the IANA database, such as Europe/Berlin; an offset, such as +02:00; or a POSIX rule, because stored
 * schedules may have one. ERR_PARAM: there is none; ERR_INTERNAL: GLib is not there. */
enum err zone_find(const char *name, struct zone **out, struct fault *why) MUST_CHECK;
void     zone_free(struct zone *z); /* accepts NULL */

/* For a new schedule: refuses POSIX rules, in which UTC+2 is two hours behind UTC. ERR_PARAM. */
enum err zone_check(const char *name, struct fault *why) MUST_CHECK;

int64_t zone_to_local(const struct zone *z, int64_t utc_s);

/* Of a time that comes twice the first; of one that clocks leave out the first that they show behind it. */
int64_t zone_to_utc(const struct zone *z, int64_t local_s);

#endif
